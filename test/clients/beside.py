"""Two members of a group, one of each of Kafka's protocols, beside members that it does not know. Prints "WHO VALUE" for each
record, until its standard input ends.

Usage: beside.py BOOTSTRAP TOPIC GROUP
"""

import os
import sys
import threading

from confluent_kafka import Consumer

bootstrap, topic, group = sys.argv[1:4]
over = threading.Event()


def consume(protocol):
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": group,
            "group.protocol": protocol,
            "auto.offset.reset": "earliest",
        }
    )
    consumer.subscribe([topic])
    while not over.is_set():
        message = consumer.poll(0.1)
        if message is not None and message.error() is None:
            # In one write: print() mixes the words of two threads.
            os.write(1, protocol.encode() + b" " + message.value() + b"\n")
    consumer.close()


members = [threading.Thread(target=consume, args=[protocol]) for protocol in ("consumer", "classic")]
for member in members:
    member.start()
sys.stdin.read()
over.set()
for member in members:
    member.join()
