import { expect, test } from "bun:test";
import { ShareSessions, type ShareSession } from "../../src/kafka/share-sessions.ts";

const full = { code: "share_session_limit_reached" };
const places = (count: number) =>
  Array.from({ length: count }, (_, partition) => ({ topicId: "t", partition }));

function node() {
  const sessions = new ShareSessions({ newHolder: () => "h", release: async () => undefined });
  let members = 0;
  /** On a connection of its own, and as another subject each time. */
  const open = (principal: string, partitions: number) => {
    const member = { owner: `${++members}`, principal, groupId: "g", memberId: "m" };
    const session = sessions.of({ ...member, epoch: 0, connection: new AbortController().signal });
    if ("ok" in session) return session;
    return sessions.change(session, { added: places(partitions), forgotten: [] }) ?? session;
  };
  const takeAll = (principal: string, partitions: number): ShareSession[] => {
    const taken = [];
    for (let one; !("ok" in (one = open(principal, partitions)));) taken.push(one);
    return taken;
  };
  return { sessions, open, takeAll };
}

test.each([
  ["sessions", 1, [5_000, 2_500]],
  ["partitions", 10_000, [25, 12]],
])("a principal that takes all the %s it can leaves room for others", async (_, each, counts) => {
  const { sessions, open, takeAll } = node();
  const first = takeAll("User:eve", each);
  expect(open("User:eve", each)).toMatchObject(full);
  const second = takeAll("User:ann", each);
  expect([first.length, second.length]).toEqual(counts);
  expect(open("User:bob", 1)).not.toHaveProperty("ok");
  // What somebody has stays hers, however much the others take.
  expect(sessions.change(first[0], { added: places(each), forgotten: [] })).toBeNull();
  await Promise.all([...first, ...second].map((one) => sessions.end(one)));
  expect(takeAll("User:eve", each).length).toBe(counts[0]);
});

test("where nobody logs in, the one principal may have all", () => {
  expect(node().takeAll("User:ANONYMOUS", 50)).toHaveLength(10_000);
});
