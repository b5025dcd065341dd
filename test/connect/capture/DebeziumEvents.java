// Debezium's engine with the settings of a file; each event is a line of JSON in another file.
//
//   java DebeziumEvents.java SETTINGS OUTPUT [count]
//
// count: the events are converted to JSON but only counted; the output gets the count after each batch.

import io.debezium.engine.ChangeEvent;
import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;
import java.io.FileReader;
import java.io.PrintWriter;
import java.util.Properties;
import java.util.stream.Collectors;

public class DebeziumEvents {
  static long count = 0;

  public static void main(String[] args) throws Exception {
    Properties settings = new Properties();
    settings.load(new FileReader(args[0]));
    PrintWriter output = new PrintWriter(args[1], "UTF-8");
    DebeziumEngine.create(Json.class, Json.class, Json.class).using(settings).notifying((events, committer) -> {
      for (ChangeEvent<String, String> event : events) {
        if (args.length == 2) output.println(line(event));
        committer.markProcessed(event);
      }
      if (args.length > 2) output.println(count += events.size());
      output.flush();
      committer.markBatchFinished();
    }).build().run();
  }

  static String line(ChangeEvent<String, String> event) {
    String headers = event.headers().stream()
        .map(header -> "\"" + header.getKey() + "\":" + header.getValue())
        .collect(Collectors.joining(","));
    return "{\"topic\":\"" + event.destination() + "\",\"key\":" + event.key() + ",\"value\":" + event.value()
        + ",\"headers\":{" + headers + "}}";
  }
}
