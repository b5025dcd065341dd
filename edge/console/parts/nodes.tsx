// The cluster as every page knows it: who is up, in the corner; and a banner when the page's own node is gone or cut off.

import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { cutOffRegion } from "../../client/region-view.ts";
import { href, withParams } from "../address.ts";
import { dateTime } from "../format.ts";
import { pause, useAnswer } from "../polling.ts";
import { prefix } from "../prefix.ts";
import { get, v1 } from "../request.ts";
import type { Cluster, Topic } from "../shapes.ts";
import { toggleTheme } from "../theme.ts";
import { Icon } from "./marks.tsx";
import { farewell, isAnonymous, may, session, userName } from "../session.ts";

/** As it was told last; null: not yet. */
export const cluster = signal<Cluster | null>(null);
/** When the node answered last; null: it answers. */
const silentSince = signal<number | null>(null);

/** "node 2 (iad)" */
export function nodeName(id: number): string {
  const region = cluster.value?.nodes.find(({ nodeId }) => nodeId === id)?.region ?? null;
  return region === null ? `node ${id}` : `node ${id} (${region})`;
}

export const isDown = (id: number): boolean =>
  cluster.value?.nodes.find(({ nodeId }) => nodeId === id)?.state === "down";

/** A partition that nobody tells of is counted as empty. */
export function UndercountNote({ topics }: { readonly topics: readonly Topic[] }) {
  const down = cluster.value?.nodes.filter(({ state }) => state === "down").length ?? 0;
  if (down === 0 || topics.every(({ replicationFactor }) => replicationFactor > 2 * down))
    return null;
  return <p class="cut">Counts may be too low: partitions can be offline while nodes are down.</p>;
}

export function NodeList() {
  const isShown = may("describe", "cluster");
  const { value } = useAnswer<Cluster>(isShown ? v1(["cluster"]) : null);
  useEffect(() => void (cluster.value = value), [value]);
  const isKnown = value !== null && silentSince.value === null && farewell.value === null;
  return (
    <div class="cluster">
      {session.value && !isAnonymous() && (
        <a class="me" href={href("access")}>
          {userName(session.value.principal)}
        </a>
      )}
      <ul aria-label="Nodes">
        {value?.nodes.slice(0, 9).map(({ nodeId, region, state }) => (
          <li key={nodeId}>
            <i class={`lamp ${isKnown ? state : ""}`} /> node {nodeId} <i>{region}</i>
            <em>
              {state === "down" ? "down" : nodeId === value.controller.leader && "controller"}
            </em>
          </li>
        ))}
      </ul>
      <p>
        {isKnown ? `node ${value.nodeId} answers` : isShown ? "Connecting" : "Logged in"}
        <button class="quiet" onClick={toggleTheme} aria-label="Light or dark">
          <Icon name="moon" />
        </button>
      </p>
    </div>
  );
}

export function ConnectionBanner() {
  useEffect(() => void watchNode(), []);
  const { nodeId: own, nodes = [] } = cluster.value ?? {};
  const links = () =>
    linksTo(nodes.filter(({ nodeId, state }) => nodeId !== own && state === "up"));
  if (farewell.value !== null)
    return (
      <p class="banner" role="alert">
        <b>{farewell.value}.</b>
        {links()}
      </p>
    );
  if (silentSince.value === null) return <CutOffBanner />;
  return (
    <p class="banner" role="alert">
      <b>The node does not answer.</b> This page is as of{" "}
      {dateTime(silentSince.value).slice(11, 19)} and goes on when the node is back.
      {links()}
    </p>
  );
}

function CutOffBanner() {
  const view = cluster.value;
  const region = view && cutOffRegion(view);
  if (!region) return null;
  return (
    <p class="banner" role="alert">
      <b>Region {region.name} is cut off.</b> This node hears no other region. Nodes that it shows
      as down may be working.
      {linksTo(view.nodes.filter(({ nodeId }) => !region.nodeIds.includes(nodeId)))}
    </p>
  );
}

/** This page at up to three of the nodes. */
function linksTo(nodes: Cluster["nodes"]) {
  const others = nodes.filter(({ http }) => /^https?:\/\//.test(http ?? ""));
  return others.slice(0, 3).map(({ nodeId, http }) => (
    <a key={nodeId} href={new URL(withParams({}).slice(prefix.length), http!).href}>
      Open on {nodeName(nodeId)}
    </a>
  ));
}

/** /livez waits for no other node, so a short timeout finds a node that hangs, too. */
async function watchNode(): Promise<never> {
  for (let heardAt = Date.now(); ; await pause(1_000)) {
    const answer = await get("/livez", AbortSignal.timeout(5_000)).catch(() => null);
    if (answer !== null) heardAt = Date.now();
    silentSince.value = answer === null ? heardAt : null;
  }
}
