# A Quix Streams application: it regroups the numbers by their last digit, and gives each its place in its group.
#
#   python quix-app.py BOOTSTRAP STATE_FOLDER

import sys

from quixstreams import Application

bootstrap, folder = sys.argv[1:]
app = Application(
    broker_address=bootstrap,
    consumer_group="quix",
    auto_offset_reset="earliest",
    processing_guarantee="exactly-once",
    state_dir=folder,
    commit_interval=1,
)


def place(n, state):
    state.set("count", state.get("count", 0) + 1)
    return {"n": n, "place": state.get("count")}


numbers = app.dataframe(app.topic("numbers", value_deserializer="json"))
groups = numbers.group_by(lambda n: str(n % 10), name="digit")
groups.apply(place, stateful=True).to_topic(app.topic("quix-places"))
app.run()
