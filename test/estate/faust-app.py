# A Faust application: it regroups the numbers by their last digit, and gives each its place in its group.
#
#   python faust-app.py BOOTSTRAP STATE_FOLDER

import sys

import faust

bootstrap, folder = sys.argv[1:]
app = faust.App(
    "faust",
    broker=[f"kafka://{address}" for address in bootstrap.split(",")],
    processing_guarantee="exactly_once",
    datadir=folder,
    topic_partitions=3,
    topic_replication_factor=3,
    web_enabled=False,
)
numbers = app.topic("numbers", key_type=str, key_serializer="raw")
places = app.topic("faust-places")
counts = app.Table("counts", default=int)


@app.agent(numbers)
async def place(stream):
    async for n in stream.group_by(lambda n: str(n % 10), name="digit"):
        counts[str(n % 10)] += 1
        await places.send(key=str(n % 10), value={"n": n, "place": counts[str(n % 10)]})


faust.Worker(app, loglevel="info").execute_from_commandline()
