// A page that follows its own orders and nobody else's. This backend only mints tokens: no record passes through it.
import { createHash, randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { mintToken } from "@rivulet/client";

const { RIVULET_URL = "http://127.0.0.1:7480", AUDIENCE: audience, PORT = 8080 } = process.env;
const privateKey = readFileSync("shop-web.key", "utf8");
const client = readFileSync(new URL(import.meta.resolve("@rivulet/client")));

const page = (customer) => `<!doctype html><title>My orders</title><link rel="icon" href="data:,">
<h1>Orders of ${customer}</h1><button disabled>Order tea</button><ul></ul>
<script type="module">
  import { connect, renewing } from "/client.js";
  const token = renewing(() => fetch("/token").then((answer) => answer.text()));
  const rivulet = connect("${RIVULET_URL}", { token });
  const [button, list] = document.querySelectorAll("button, ul");
  button.onclick = () => rivulet.send("orders", { key: "${customer}", value: "tea" });
  button.disabled = false;
  for await (const order of rivulet.consume("orders", { from: "earliest" }))
    list.appendChild(document.createElement("li")).textContent = order.key + ": " + order.text();
</script>`;

async function answer({ url, headers }, response) {
  // In place of your login: each browser is a customer of its own.
  const login = /\blogin=([\w-]+)/.exec(headers.cookie)?.[1] ?? randomUUID();
  const customer = `c-${createHash("sha256").update(login).digest("hex").slice(0, 20)}`;
  response.setHeader("set-cookie", `login=${login}; HttpOnly; SameSite=Lax`);
  const send = (type, body) => response.setHeader("content-type", type).end(body);
  if (url === "/client.js") return send("text/javascript", client);
  if (url !== "/token") return send("text/html", page(customer));
  const may = [
    { do: "read", topic: "orders", key: customer },
    { do: "write", topic: "orders", key: customer },
  ];
  const wanted = { issuer: "shop-web", audience, subject: customer, may };
  return send("text/plain", await mintToken(privateKey, wanted));
}

createServer((request, response) => {
  answer(request, response).catch((error) => {
    console.error(error);
    response.writeHead(500).end();
  });
}).listen(PORT, "127.0.0.1", () => console.log(`http://127.0.0.1:${PORT}`));
