# Serializes the nested message Outer.Y (serializers.ts), reads it back by the registry's schema, and prints it in hex.

import base64, sys

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pool, message_factory

url, topic, descriptor, normalize = sys.argv[1:]
file = descriptor_pool.Default().AddSerializedFile(base64.b64decode(descriptor))
Y = message_factory.GetMessageClass(file.pool.FindMessageTypeByName("Outer.Y"))
client = lambda: SchemaRegistryClient({"url": url})
context = SerializationContext(topic, MessageField.VALUE, [])
value = ProtobufSerializer(Y, client(), {"normalize.schemas": normalize == "true"})(Y(y=7), context)
assert ProtobufDeserializer(Y, schema_registry_client=client())(value, context).y == 7
print(value.hex())
