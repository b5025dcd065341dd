// Kafka Streams' side of streams-bench.ts: the same records through its TopologyTestDriver. Prints records per CPU second.
//
// Arguments: workload, "memory" or "disk", records, keys, folder, "logged" or "unlogged". It has no output topic, and the first fifth
// of the records, while Java compiles, is not counted.

import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.state.*;

public class KafkaStreamsRate {
  public static void main(String[] args) {
    int records = Integer.parseInt(args[2]), keys = Integer.parseInt(args[3]);
    Properties properties = new Properties();
    properties.put("application.id", "rate");
    properties.put("bootstrap.servers", "127.0.0.1:1");
    properties.put("state.dir", args[4]);
    // The driver flushes a cache after each record, so one would only cost.
    properties.put("statestore.cache.max.bytes", 0);
    if (args[1].equals("memory")) properties.put("dsl.store.suppliers.class", BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class);

    StreamsBuilder builder = new StreamsBuilder(new TopologyConfig(new StreamsConfig(properties)));
    KGroupedStream<String, Long> groups = builder.stream("in", Consumed.with(Serdes.String(), Serdes.Long())).groupByKey();
    if (args[0].equals("reduce")) groups.reduce(Long::sum, store(args[5])).toStream().foreach((key, sum) -> {});
    else groups.windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofSeconds(60), Duration.ofSeconds(5)))
        .reduce(Long::sum, store(args[5])).toStream().foreach((key, sum) -> {});

    var system = (com.sun.management.OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    try (TopologyTestDriver driver = new TopologyTestDriver(builder.build(), properties)) {
      TestInputTopic<String, Long> in = driver.createInputTopic("in", new StringSerializer(), new LongSerializer());
      Random random = new Random(1);
      long start = 0;
      for (int at = 0; at < records + records / 5; at++) {
        if (at == records / 5) start = system.getProcessCpuTime();
        in.pipeInput("user-" + (int) (random.nextDouble() * random.nextDouble() * keys), (long) (at % 1000), at);
      }
      System.out.println((long) (records / ((system.getProcessCpuTime() - start) / 1e9)));
    }
  }

  static <S extends StateStore> Materialized<String, Long, S> store(String logging) {
    Materialized<String, Long, S> store = Materialized.with(Serdes.String(), Serdes.Long());
    return logging.equals("logged") ? store : store.withLoggingDisabled();
  }
}
