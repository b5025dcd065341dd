// Java's share consumer against any server, for shares-bench.ts. One command a line, one JSON array in answer:
//
//   fill ADDRESS TOPIC RECORDS                                  -> []
//   lease ADDRESS TOPIC GROUP RECORDS CONSUMERS RECORDS_A_POLL  -> [records, ms from the first record to the last acknowledgement]

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

public class ShareLoad {
  public static void main(String[] args) throws Exception {
    var lines = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = lines.readLine()) != null; ) {
      var words = line.split(" ");
      System.out.println(words[0].equals("fill") ? fill(words) : lease(words));
    }
  }

  static String fill(String[] words) {
    Map<String, Object> config = Map.of("bootstrap.servers", words[1], "linger.ms", 20);
    try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
      for (int n = Integer.parseInt(words[3]); n > 0; n--)
        producer.send(new ProducerRecord<>(words[2], new byte[100]));
    }
    return "[]";
  }

  static String lease(String[] words) throws Exception {
    try (var admin = Admin.create(Map.of("bootstrap.servers", words[1]))) {
      var group = new ConfigResource(ConfigResource.Type.GROUP, words[3]);
      var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
      admin.incrementalAlterConfigs(Map.of(group, List.of(earliest))).all().get();
    }
    Map<String, Object> config = Map.of(
        "bootstrap.servers", words[1], "group.id", words[3], "max.poll.records", words[6], "share.acquire.mode", "record_limit");
    long wanted = Long.parseLong(words[4]);
    AtomicLong got = new AtomicLong(), first = new AtomicLong(), last = new AtomicLong();
    var threads = new ArrayList<Thread>();
    for (int n = Integer.parseInt(words[5]); n > 0; n--)
      threads.add(new Thread(() -> {
        try (var consumer = new KafkaShareConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
          consumer.subscribe(List.of(words[2]));
          while (got.get() < wanted) {
            int count = consumer.poll(Duration.ofMillis(100)).count();
            if (count == 0) continue;
            first.compareAndSet(0, System.nanoTime());
            if (got.addAndGet(count) < wanted) continue;
            consumer.commitSync();
            last.set(System.nanoTime());
          }
        }
      }));
    threads.forEach(Thread::start);
    for (var thread : threads) thread.join();
    return "[" + got.get() + "," + (last.get() - first.get()) / 1e6 + "]";
  }
}
