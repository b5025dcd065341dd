// A Worker that bills orders each minute. All copies share the orders with the other members of the group.
import { connect } from "@rivulet/client";

export default {
  async scheduled(event, env) {
    const billing = connect(env.RIVULET_URL).group("billing");
    await billing.consume("orders", (order) => bill(order.json(), env), { idleMs: 3_000 });
  },
};

// An order is done when this returns. If it throws, the order comes again.
async function bill(order, env) {
  const { ok } = await fetch(env.BILLING_URL, { method: "POST", body: JSON.stringify(order) });
  if (!ok) throw new Error(`Order ${order.id} was not billed`);
}
