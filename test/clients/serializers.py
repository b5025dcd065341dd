# confluent-kafka's serializers against a node (serializers.ts): registers, writes the order by Kafka with the id in front
# and with the GUID in a header, waits for a line on standard input, then prints what it reads as JSON.

import base64, json, sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pool, json_format, message_factory

kafka, url, topic, kind, schema, order = sys.argv[1:]
client = SchemaRegistryClient({"url": url})
order, plain = json.loads(order), dict

if kind == "AVRO":
    serializer, read = lambda conf: AvroSerializer(client, schema, conf=conf), AvroDeserializer(client)
elif kind == "JSON":
    serializer = lambda conf: JSONSerializer(schema, client, conf=conf)
    read = JSONDeserializer(None, schema_registry_client=client)
else:
    file = descriptor_pool.Default().AddSerializedFile(base64.b64decode(schema))
    Order = message_factory.GetMessageClass(file.message_types_by_name["Order"])
    order, plain = Order(**order), json_format.MessageToDict
    serializer = lambda conf: ProtobufSerializer(Order, client, conf)
    read = ProtobufDeserializer(Order, schema_registry_client=client)

producer = Producer({"bootstrap.servers": kafka, "on_delivery": lambda error, _: error and sys.exit(str(error))})
for conf in ({}, {"schema.id.serializer": header_schema_id_serializer}):
    context = SerializationContext(topic, MessageField.VALUE, [])
    value = serializer(conf)(order, context)
    producer.produce(topic, value, headers=context.headers)
producer.flush()
sys.stdin.readline()

consumer = Consumer({"bootstrap.servers": kafka, "group.id": topic, "enable.auto.commit": False})
consumer.assign([TopicPartition(topic, 0, 0)])
print(json.dumps([
    plain(read(one.value(), SerializationContext(topic, MessageField.VALUE, one.headers())))
    for one in consumer.consume(4, 60)
]))
