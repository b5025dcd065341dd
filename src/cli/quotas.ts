// rivulet quotas: set, list, remove.

import { entityKey, type Quota, type QuotaEntity } from "../security/quota-table.ts";
import { Client } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { Failure, WrongUsage } from "./failure.ts";
import { tableLines } from "./format.ts";
import { nameValues } from "./name-value.ts";
import { printEach } from "./outcome.ts";
import { userNameOf } from "./users.ts";

/** As Kafka's tools print it. */
const theDefault = "<default>";

export async function setQuota(call: Invocation): Promise<number> {
  const given = Object.entries(nameValues(call.options.rates, "--rate"));
  if (given.length === 0) throw new WrongUsage("Name a rate: --rate producer_byte_rate=1000000");
  const rates = given.map(([name, value]): Rate => {
    if (value === "none") return [name, null];
    if (Number.isFinite(Number(value))) return [name, Number(value)];
    throw new WrongUsage(`${name} must be a number or none, got "${value}"`);
  });
  return await alter(call, rates);
}

export async function listQuotas(call: Invocation): Promise<number> {
  const quotas = await allQuotas(call);
  if (quotas.length > 0) return await printQuotas(call, quotas);
  if (!call.options.json) call.terminal.say("There are no quotas. See: rivulet quotas set --help");
  return 0;
}

export async function removeQuota(call: Invocation): Promise<number> {
  const key = entityKey(entityOf(call));
  const found = (await allQuotas(call)).find((quota) => entityKey(quota) === key);
  if (found === undefined) throw new Failure("There is no such quota: see rivulet quotas list");
  return await alter(
    call,
    Object.keys(found.rates).map((name) => [name, null]),
  );
}

type Rate = readonly [name: string, value: number | null];

async function alter(call: Invocation, rates: readonly Rate[]): Promise<number> {
  const body = { ...entityOf(call), rates: Object.fromEntries(rates) };
  const { json } = await new Client(call.options).ask("/v1/quotas", { method: "PATCH", body });
  return await printQuotas(call, [json as Quota]);
}

async function allQuotas({ options }: Invocation): Promise<readonly Quota[]> {
  const { json } = await new Client(options).ask("/v1/quotas");
  return (json as { readonly items: readonly Quota[] }).items;
}

function entityOf({ options: { quotaUser, quotaClient } }: Invocation): QuotaEntity {
  if (quotaUser === null && quotaClient === null)
    throw new WrongUsage("Say whose quota it is: --user NAME, --client ID or both");
  return { user: part(quotaUser && userNameOf(quotaUser)), clientId: part(quotaClient) };
}

const part = (name: string | null) => (name === theDefault ? null : (name ?? undefined));

async function printQuotas(call: Invocation, quotas: readonly Quota[]): Promise<number> {
  const rows = quotas.map(({ user = "-", clientId = "-", rates }) => [
    user ?? theDefault,
    clientId ?? theDefault,
    Object.entries(rates)
      .map((rate) => rate.join("="))
      .join(" ") || "none",
  ]);
  return await printEach(call, quotas, tableLines([["user", "client", "rates"], ...rows]));
}
