# Copies partition 0 of a topic in transactions with librdkafka, and aborts every third.
#
#   transactions.py SERVERS FROM TO COUNT

import itertools
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

servers, source, target, count = *sys.argv[1:4], int(sys.argv[4])
shared = {"bootstrap.servers": servers, "log_level": 2}
consumer = Consumer({**shared, "group.id": target, "enable.auto.commit": False, "fetch.wait.max.ms": 20})
producer = Producer({**shared, "transactional.id": target})


def retried(call):
    while True:
        try:
            return call()
        except KafkaException as error:
            if not error.args[0].retriable() and error.args[0].code() != KafkaError.NOT_COORDINATOR:
                raise


def rewind():
    position = max(0, retried(lambda: consumer.committed([TopicPartition(source, 0)]))[0].offset)
    consumer.assign([TopicPartition(source, 0, position)])
    return position


retried(producer.init_transactions)
position = rewind()
for turn in itertools.count():
    if position >= count:
        break
    records = [one for one in consumer.consume(20, 1) if not one.error()]
    if not records:
        continue
    position = records[-1].offset() + 1
    producer.begin_transaction()
    try:
        for one in records:
            producer.produce(target, one.value(), one.key())
        offsets = [TopicPartition(source, 0, position)]
        retried(lambda: producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata()))
        producer.flush()
        if turn % 3 != 2:
            retried(producer.commit_transaction)
            continue
    except KafkaException as error:
        if not error.args[0].txn_requires_abort():
            raise
    retried(producer.abort_transaction)
    position = rewind()
