// A name with `..` between slashes, in a path that a proxy may decode and resolve.
//
// Behind nginx, deleting the group `x/../../topics/orders` deleted the topic, and the node cannot tell. Whoever may make a group
// could lay that trap, so the command and the console change nothing by such a name.

/** Why the request is not to be sent; null: it may be. `path`: encoded, perhaps with its query. */
export function climbingFault(method: string, path: string): string | null {
  const [steps] = path.split("?");
  if (method === "GET" || !/(?:\/|%2F)\.\.(?:\/|%2F|$)/.test(steps)) return null;
  return `Cannot send ${method} ${steps}: a proxy could follow the .. in that name, and change something else. Use a Kafka client, or curl to a node itself`;
}
