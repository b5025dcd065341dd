// The beginning of /docs: what people do first, each as a curl line that the page can run.
//
// Promise: the line and the request that Run sends come from one row; nothing is sent without a click; answers are shown as
// text, and only so much of them is kept.

export interface Example {
  readonly title: string;
  readonly about: string;
  /** operationId of its route. */
  readonly route: string;
  /** Neither path nor body has a single quote. With a body it is a POST. */
  readonly path: string;
  readonly body?: object;
}

const topic = "/v1/topics/docs-example";
const group = "/v1/groups/docs-example";

export const examples: readonly Example[] = [
  {
    title: "Write",
    about:
      "The first write creates the topic. The answer comes when the records are durable, with a receipt for each.",
    route: "writeRecords",
    path: `${topic}/records`,
    body: {
      records: [
        { key: "o-1", valueJson: { total: 12 } },
        { key: "o-2", valueJson: { total: 140 } },
      ],
    },
  },
  {
    title: "Read",
    about: "From the first record on. Send the answer's cursor as cursor= for the next page.",
    route: "readRecords",
    path: `${topic}/records?as=json`,
  },
  {
    title: "Search",
    about: "The ten newest records that match, filtered at the node.",
    route: "readRecords",
    path: `${topic}/records?before=latest&last=10&where=total>100`,
  },
  {
    title: "Tail",
    about: "Records as they are written, as server-sent events. Leave it running, and write again.",
    route: "tailTopic",
    path: `${topic}/tail?last=1`,
  },
  {
    title: "Join a group",
    about:
      "Members of a consumer group share a topic's partitions. A poll without a token joins, and brings the first records.",
    route: "pollGroup",
    path: `${group}/poll`,
    body: { topics: ["docs-example"], maxRecords: 1, waitMs: 2_000 },
  },
  {
    title: "Commit and go on",
    about:
      "The token of the last answer commits its records and brings the next ones. This page fills it in.",
    route: "pollGroup",
    path: `${group}/poll`,
    body: { topics: ["docs-example"], maxRecords: 1, token: "TOKEN" },
  },
  {
    title: "See who is behind",
    about: "Members, committed offsets, and the lag in records and in time.",
    route: "describeGroup",
    path: group,
  },
  {
    title: "Leave the group",
    about: "Commits, and hands the member's partitions to the others at once.",
    route: "leaveGroup",
    path: `${group}/leave`,
    body: { token: "TOKEN" },
  },
];

export function curlLine({ path, body }: Example, url: string): string {
  const command = `curl ${path.includes("/tail") ? "-N " : ""}'${url}${path}'`;
  return body === undefined ? command : `${command} \\\n  --json '${JSON.stringify(body)}'`;
}

/** The page's only script. Without it there are the lines, and no buttons. */
export const examplesScript = `
const examples = [...document.querySelectorAll("[data-path]")];
let token = "TOKEN";

for (const example of examples) {
  const button = example.querySelector("button");
  const answer = example.querySelector("[role=log]");
  // Only the browser is sure to know a proxy's scheme, name and prefix.
  const line = example.querySelector("pre");
  const url = new URL(".", location.origin + location.pathname).href.replaceAll("'", "%27");
  line.textContent = line.textContent.replace(/'.*?'/, () => "'" + url + example.dataset.path.slice(1) + "'");
  let running = null;
  button.hidden = false;
  button.addEventListener("click", async () => {
    if (running !== null) return running.abort();
    running = new AbortController();
    button.textContent = "Stop";
    answer.textContent = "";
    await run(example.dataset, answer, running.signal).catch((error) => {
      if (!running.signal.aborted) answer.append("The node does not answer: " + error.message);
    });
    running = null;
    button.textContent = "Run";
  });
}

async function run({ path, body }, answer, signal) {
  const headers = { "content-type": "application/json" };
  const post = body && { method: "POST", headers, body: body.replace("TOKEN", token) };
  const response = await fetch("." + path, { ...post, signal });
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    text = (text + read.value).slice(-50000);
    answer.textContent = "HTTP " + response.status + "\\n" + text;
    answer.scrollTop = answer.scrollHeight;
  }
  const next = body && /"token":"([\\w-]+)"/.exec(text)?.[1];
  if (!next) return;
  for (const example of examples) {
    const line = example.querySelector("pre");
    line.textContent = line.textContent.replace(token, next);
  }
  token = next;
}
`;
