# librdkafka's part of the mixed workload (mixed-workload.ts): two writers and three readers, each a thread.
#
#   kafka-clients.py SERVERS PAUSE_MS
#
# Prints one JSON event a line (mixed-checker.ts). The writers end at the first line of input, all others at its end;
# a further line prints where each thread stands.

import faulthandler
import itertools
import json
import os
import sys
import threading
import time
import traceback
from concurrent import futures

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition

shared = {"bootstrap.servers": sys.argv[1], "log_level": 0, "reconnect.backoff.max.ms": 1000}
reading = {**shared, "auto.offset.reset": "earliest", "isolation.level": "read_committed"}
pause = int(sys.argv[2]) / 1000
stopped = threading.Event()
printing = threading.Lock()


def tell(kind, client, **fields):
    with printing:
        print(json.dumps({"kind": kind, "client": client, **fields}), flush=True)


def values_of(client):
    for n in itertools.count():
        if stopped.wait(pause):
            return
        yield n, f"{client} {n}"


def retried(call):
    while True:
        try:
            return call()
        except KafkaException as error:
            if not error.args[0].retriable():
                raise


def transactional(name):
    """A new instance, which ends what the one before left open."""
    producer = Producer({**shared, "transactional.id": name, "transaction.timeout.ms": 30000})
    retried(producer.init_transactions)
    return producer


def write(client):
    def delivered(error, record):
        outcome = "unknown" if error else "acknowledged"
        # No offset where a later batch's success has vouched for this one (docs/kafka.md).
        told = None if record.offset() is None else {"partition": record.partition(), "offset": record.offset()}
        tell("write", client, value=record.value().decode(), topics=["events"], outcome=outcome, told=told)

    producer = Producer({**shared, "enable.idempotence": True})
    for n, value in values_of(client):
        producer.produce("events", value, partition=n % 3, on_delivery=delivered)
        producer.poll(0)
    producer.flush()


def transact(client):
    producer, topics = transactional(client), ["events", "twins"]
    for n, value in values_of(client):
        outcome = "refused"
        try:
            producer.begin_transaction()
            for topic in topics:
                producer.produce(topic, value, partition=n % 3)
            producer.flush()
            if n % 4 == 3:
                retried(producer.abort_transaction)
                outcome = "aborted"
            else:
                outcome = "unknown"
                retried(producer.commit_transaction)
                outcome = "acknowledged"
        except KafkaException as error:
            # An outage beyond the transaction's timeout gives _FENCED or _INCONSISTENT (docs/transactions.md).
            tell("error", client, code=error.args[0].name())
            producer = transactional(client)
        tell("write", client, value=value, topics=topics, outcome=outcome)


def polled(client, consumer):
    records = consumer.consume(500, 0.5)
    for one in records:
        if one.error():
            tell("error", client, code=one.error().name())
    return [one for one in records if not one.error()]


def read(client, consumer):
    while True:
        for one in polled(client, consumer):
            tell("read", client, partition=one.partition(), offset=one.offset(), value=one.value().decode())


def tail(client):
    consumer = Consumer({**reading, "group.id": client, "enable.auto.commit": False})
    consumer.assign([TopicPartition("events", at, OFFSET_BEGINNING) for at in range(3)])
    read(client, consumer)


def member(client):
    consumer = Consumer({**reading, "group.id": "mixed", "group.protocol": "consumer"})
    consumer.subscribe(["events"])
    read(client, consumer)


def send_offsets(producer, offsets, group):
    """The call may hang, whatever its timeout, once the group's coordinator was away (librdkafka issues 5456 and 5511).

    It cannot be stopped: if it wakes after the next instance has started, librdkafka prints that it was fenced."""
    call = futures.ThreadPoolExecutor(1).submit(retried, lambda: producer.send_offsets_to_transaction(offsets, group))
    try:
        call.result(30)
    except futures.TimeoutError:
        raise KafkaException(KafkaError(KafkaError._WAIT_COORD))


def copy(client):
    while True:
        producer = transactional(client)
        consumer = Consumer({**reading, "group.id": client, "enable.auto.commit": False})
        consumer.assign([TopicPartition("events", at) for at in range(3)])
        try:
            while True:
                records = consumer.consume(500, 0.5)
                for one in records:
                    # After one NOT_COORDINATOR for its OffsetFetch, librdkafka says so and reads nothing more.
                    if one.error():
                        raise KafkaException(one.error())
                if not records:
                    continue
                producer.begin_transaction()
                for one in records:
                    producer.produce("librdkafka-copies", one.value(), partition=one.partition())
                ends = {one.partition(): one.offset() + 1 for one in records}
                offsets = [TopicPartition("events", *end) for end in ends.items()]
                send_offsets(producer, offsets, consumer.consumer_group_metadata())
                retried(producer.commit_transaction)
        except KafkaException as error:
            tell("error", client, code=error.args[0].name())
            consumer.close()
            time.sleep(pause)


def start(work, client):
    thread = threading.Thread(target=work, args=[f"librdkafka-{client}"])
    thread.start()
    return thread


def fail(raised):
    traceback.print_exception(raised.exc_value)
    os._exit(1)


threading.excepthook = fail
writers = [start(write, "producer"), start(transact, "transactions")]
for work, client in [(tail, "tail"), (member, "member"), (copy, "copier")]:
    start(work, client)
sys.stdin.readline()
stopped.set()
for writer in writers:
    writer.join()
tell("stopped", "librdkafka")
while sys.stdin.readline():
    faulthandler.dump_traceback()
os._exit(0)
