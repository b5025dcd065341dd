// Kafka's own clients for transactions-bench.ts. One process serves all measurements, so that its code is compiled once:
// a command a line comes in, a line of numbers goes out.
//
//   write ADDRESS TOPIC PRODUCERS RECORDS PARTITIONS MS   ->  ms of each transaction, from its beginning to its commit
//   read ADDRESS TOPIC ISOLATION                          ->  records of partition 0, and the ms that they took

import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

public class TransactionLoad {
  static final Map<String, Producer<byte[], byte[]>> producers = new ConcurrentHashMap<>();
  static final ExecutorService threads = Executors.newCachedThreadPool();

  public static void main(String[] args) throws Exception {
    try {
      for (var in = new Scanner(System.in); in.hasNext(); )
        System.out.println(
            in.next().equals("read")
                ? read(in.next(), in.next(), in.next())
                : write(in.next(), in.next(), in.nextInt(), in.nextInt(), in.nextInt(), in.nextInt()));
    } finally {
      threads.shutdownNow();
    }
  }

  static List<Double> write(String address, String topic, int count, int records, int partitions, int ms)
      throws Exception {
    var took = new ConcurrentLinkedQueue<Double>();
    var loops = new ArrayList<Callable<Void>>();
    for (int n = 0; n < count; n++) {
      var id = address + "/" + n;
      loops.add(() -> {
        var producer = producers.computeIfAbsent(id, key -> open(address, id));
        for (long end = System.nanoTime() + ms * 1_000_000L, start; (start = System.nanoTime()) < end; ) {
          producer.beginTransaction();
          for (int i = 0; i < records; i++)
            producer.send(new ProducerRecord<>(topic, i % partitions, null, new byte[100]));
          producer.commitTransaction();
          took.add((System.nanoTime() - start) / 1e6);
        }
        return null;
      });
    }
    for (var loop : threads.invokeAll(loops)) loop.get();
    return new ArrayList<>(took);
  }

  static Producer<byte[], byte[]> open(String address, String id) {
    Map<String, Object> config = Map.of("bootstrap.servers", address, "transactional.id", id);
    var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
    producer.initTransactions();
    return producer;
  }

  static List<Double> read(String address, String topic, String isolation) {
    Map<String, Object> config =
        Map.of("bootstrap.servers", address, "isolation.level", isolation, "fetch.max.wait.ms", 10);
    try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      var partition = new TopicPartition(topic, 0);
      consumer.assign(List.of(partition));
      long last = consumer.endOffsets(List.of(partition)).get(partition) - 1;
      double records = 0;
      long start = System.nanoTime();
      // The last offset is a marker, for which a poll would wait.
      for (consumer.seek(partition, 0); consumer.position(partition) < last; )
        records += consumer.poll(Duration.ofSeconds(1)).count();
      return List.of(records, (System.nanoTime() - start) / 1e6);
    }
  }
}
