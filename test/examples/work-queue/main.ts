// A work queue of functions: three workers lease the records of one partition, and none is lost when a function fails.

import { connect } from "rivulet/client";
import { lease, type LeasedRecord } from "rivulet/client/queues";
import { startBroker } from "rivulet/test";

await using broker = await startBroker();
const rivulet = connect(broker.url);
await rivulet.admin.createTopic("photos", { partitions: 1 });
await rivulet.admin.createTopic("photos.dead", { partitions: 1 });

// What fails three times is set aside, so that it holds up nothing and somebody can look at it.
const configs = {
  "share.delivery.count.limit": 3,
  "errors.deadletterqueue.topic.name": "photos.dead",
};
await rivulet.fetch("/v1/groups/thumbnails/configs", {
  method: "PATCH",
  headers: { "content-type": "application/json" },
  body: JSON.stringify(configs),
});

const photos = ["beach.jpg", "broken.jpg", "cat.jpg", "flaky.jpg", "forest.jpg", "harbour.jpg"];
await rivulet.send(
  "photos",
  photos.map((value) => ({ value })),
);
console.log(`${photos.length} photos wait for their thumbnails. Three workers lease them.\n`);

const tries = new Map(photos.map((photo) => [photo, [] as string[]]));
const note = (record: LeasedRecord, what: string) => tries.get(record.text()!)!.push(what);

/** When it returns, the record is acknowledged. When it throws, or its worker dies, the record comes again. */
async function makeThumbnail(record: LeasedRecord): Promise<void> {
  const photo = record.text()!;
  await Bun.sleep(20);
  if (photo === "broken.jpg") throw new Error("not an image");
  if (photo === "flaky.jpg" && record.deliveryCount === 1) throw new Error("storage is busy");
  note(record, "done");
}

// Workers join nothing and own no partition. There may be any number of them, wherever there is `fetch`.
const stop = new AbortController();
const work = () =>
  lease(
    connect(broker.url),
    {
      group: "thumbnails",
      topics: ["photos"],
      signal: stop.signal,
      retryDelayMs: ({ deliveryCount }) => 100 * deliveryCount,
      onError: (error, record) =>
        record === null ? console.error(error) : note(record, (error as Error).message),
    },
    makeThumbnail,
  );
const workers = Promise.all([work(), work(), work()]);

const patience = { timeoutMs: 60_000 };
const [dead] = await broker.waitFor("photos.dead", 1, patience);
await broker.waitForLag("thumbnails", 0, patience);
stop.abort();
await workers;

for (const [photo, outcomes] of tries)
  console.log(`  ${photo.padEnd(11)}  ${outcomes.join(" -> ")}`);
console.log(`\nSet aside in the topic photos.dead: ${dead.value}`);
