// Kafka's JsonConverter, header converter and transforms, and Debezium's, as a filter: a case a line in, an answer a line out.

import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.node.*;
import java.io.*;
import java.util.*;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.storage.SimpleHeaderConverter;
import org.apache.kafka.connect.transforms.Transformation;
import static java.nio.charset.StandardCharsets.UTF_8;

public class Judge {
  static final ObjectMapper json = new ObjectMapper();
  static final SimpleHeaderConverter headers = new SimpleHeaderConverter();

  public static void main(String[] arguments) throws Exception {
    var out = new PrintStream(new FileOutputStream(arguments[0]), true, UTF_8);
    for (var line : new BufferedReader(new InputStreamReader(System.in, UTF_8)).lines().toList()) {
      try {
        out.println(answer(json.readTree(line)));
      } catch (Exception refusal) {
        out.println("\"refused\"");
      }
    }
  }

  @SuppressWarnings("unchecked")
  static JsonNode answer(JsonNode asked) throws Exception {
    Map<String, String> config = json.convertValue(asked.get("config"), Map.class);
    var converter = new JsonConverter();
    converter.configure(below(config, "value.converter."), false);
    var keys = new JsonConverter();
    keys.configure(Map.of(), true);
    var key = keys.toConnectData("", bytes(asked.get("key")));
    var value = converter.toConnectData("", bytes(asked.get("value")));
    var record = new SinkRecord("shop.orders", 3, key.schema(), key.value(), value.schema(), value.value(),
        42, 1767225600123L, org.apache.kafka.common.record.TimestampType.CREATE_TIME);
    record.headers().add("trace", new SchemaAndValue(null, "t-1"));
    if (config.containsKey("transforms")) {
      var type = Class.forName(config.get("transforms.t.type"));
      var transform = (Transformation<SinkRecord>) type.getConstructor().newInstance();
      transform.configure(below(config, "transforms.t."));
      record = transform.apply(record);
    }
    if (record == null) return NullNode.instance;
    var answer = json.createArrayNode().add(record.topic())
        .add(text(keys.fromConnectData("", record.keySchema(), record.key())))
        .add(text(converter.fromConnectData("", record.valueSchema(), record.value())));
    for (var header : record.headers())
      answer.add(header.key() + "=" + text(headers.fromConnectHeader("", "", header.schema(), header.value())));
    return answer;
  }

  static Map<String, String> below(Map<String, String> config, String prefix) {
    var settings = new HashMap<String, String>();
    config.forEach((name, value) -> {
      if (name.startsWith(prefix)) settings.put(name.substring(prefix.length()), value);
    });
    return settings;
  }

  static byte[] bytes(JsonNode text) {
    return text.isNull() ? null : text.asText().getBytes(UTF_8);
  }

  static String text(byte[] bytes) {
    return bytes == null ? null : new String(bytes, UTF_8);
  }
}
