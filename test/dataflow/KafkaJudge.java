// Runs the plans of plan.ts in Kafka Streams' own TopologyTestDriver, for beside-kafka.ts.
//
// Reads two lines for each: the steps in prefix order (op, count of numbers, numbers, count of inputs), and the input
// (topic, key, value, time, ...). Prints one: the output (key, value, time, ...). "null" is null.

import java.io.*;
import java.lang.reflect.Field;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.internals.*;
import org.apache.kafka.streams.state.*;

public class KafkaJudge {
  record Step(String op, int[] numbers, Step[] inputs) {
    static Step read(Scanner words) {
      String op = words.next();
      int[] numbers = new int[words.nextInt()];
      Arrays.setAll(numbers, at -> words.nextInt());
      Step[] inputs = new Step[words.nextInt()];
      Arrays.setAll(inputs, at -> read(words));
      return new Step(op, numbers, inputs);
    }

    Step a() { return inputs[0]; }
    Step b() { return inputs[1]; }
    String topic() { return "in-" + numbers[0]; }
    Duration ms(int at) { return Duration.ofMillis(numbers[at]); }
  }

  public static void main(String[] args) throws Exception {
    BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
    for (String plan; (plan = lines.readLine()) != null; )
      System.out.println(new KafkaJudge().run(Step.read(new Scanner(plan)), new Scanner(lines.readLine()), args[0]));
  }

  TopologyTestDriver running;
  int joins;
  final StreamsBuilder builder;
  final Properties properties = new Properties();

  KafkaJudge() {
    properties.put("application.id", "judge");
    properties.put("bootstrap.servers", "127.0.0.1:1");
    properties.put("default.key.serde", Serdes.StringSerde.class);
    properties.put("default.value.serde", Serdes.StringSerde.class);
    properties.put("statestore.cache.max.bytes", 0);
    properties.put("dsl.store.suppliers.class", BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class);
    // Else the lone records of a join wait for the time of day too.
    properties.put("__emit.interval.ms.kstreams.outer.join.spurious.results.fix__", 0L);
    builder = new StreamsBuilder(new TopologyConfig(new StreamsConfig(properties)));
  }

  String run(Step plan, Scanner input, String folder) {
    properties.put("state.dir", folder);
    stream(plan).to("out");
    try (TopologyTestDriver driver = new TopologyTestDriver(builder.build(), properties)) {
      running = driver;
      while (input.hasNext())
        driver.createInputTopic(input.next(), new StringSerializer(), new StringSerializer())
            .pipeInput(text(input.next()), text(input.next()), input.nextLong());
      StringJoiner output = new StringJoiner(" ");
      for (var record : driver.createOutputTopic("out", new StringDeserializer(), new StringDeserializer()).readRecordsToList())
        output.add(record.key() + " " + record.value() + " " + record.timestamp());
      return output.toString();
    }
  }

  /** A join skips its lone records while it takes the oldest to be young, and errs in that: their results then come later. */
  void lookAtLoneRecords() {
    try {
      for (var node : ((ProcessorTopology) field(TopologyTestDriver.class, "processorTopology").get(running)).processors()) {
        Object processor = field(ProcessorNode.class, "processor").get(node);
        Class<?> type = processor == null ? Object.class : processor.getClass().getSuperclass();
        if (!type.getSimpleName().equals("KStreamKStreamJoinProcessor")) continue;
        Object times = field(type, "sharedTimeTracker").get(processor);
        field(times.getClass(), "minTime").set(times, 0L);
      }
    } catch (ReflectiveOperationException error) {
      throw new IllegalStateException(error);
    }
  }

  static Field field(Class<?> type, String name) throws NoSuchFieldException {
    Field field = type.getDeclaredField(name);
    field.setAccessible(true);
    return field;
  }

  KStream<String, String> stream(Step step) {
    int type = step.numbers.length == 0 ? 0 : step.numbers[0];
    return switch (step.op) {
      case "stream" -> builder.stream(step.topic());
      case "filter" -> stream(step.a()).filter((key, value) -> matches(value));
      case "whole" -> stream(step.a()).filter((key, value) -> value != null && key != null).peek((key, value) -> lookAtLoneRecords());
      case "mapValues" -> stream(step.a()).mapValues(value -> value + "'");
      case "flatMapValues" -> stream(step.a()).flatMapValues(value -> List.of(value + "x", value + "y").subList(0, hash(value) % 3));
      case "selectKey" -> stream(step.a()).selectKey((key, value) -> keyOf(value));
      case "merge" -> stream(step.a()).merge(stream(step.b()));
      case "lookup" -> type == 0 ? stream(step.a()).join(table(step.b()), joined) : stream(step.a()).leftJoin(table(step.b()), joined);
      case "lookupGlobal" -> {
        GlobalKTable<String, String> global = builder.globalTable(step.b().topic());
        KeyValueMapper<String, String, String> named = (key, value) -> keyOf(value);
        yield type == 0 ? stream(step.a()).join(global, named, joined) : stream(step.a()).leftJoin(global, named, joined);
      }
      case "joinStreams" -> {
        JoinWindows within = JoinWindows.ofTimeDifferenceAndGrace(step.ms(1), step.ms(3)).after(step.ms(2));
        KStream<String, String> left = stream(step.a()), right = stream(step.b());
        yield type == 0 ? left.join(right, joined, within) : type == 1 ? left.leftJoin(right, joined, within) : left.outerJoin(right, joined, within);
      }
      case "final" -> windowed(step.a()).suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded())).toStream((key, value) -> key.key());
      case "window" -> windowed(step).toStream((key, value) -> key.key() + "@" + key.window().start() + "-" + key.window().end());
      case "toStream" -> table(step.a()).toStream();
      default -> table(step).toStream();
    };
  }

  KTable<String, String> table(Step step) {
    int type = step.numbers.length == 0 ? 0 : step.numbers[0];
    KTable<String, String> table = switch (step.op) {
      case "table" -> builder.table(step.topic());
      case "filterRows" -> table(step.a()).filter((key, value) -> matches(value));
      case "mapRows" -> table(step.a()).mapValues(value -> value + "'");
      case "regroup" -> table(step.a()).groupBy((key, value) -> KeyValue.pair(keyOf(value), value))
          .aggregate(init, add, (key, value, total) -> plus(total, -1, -hash(value)));
      case "toTable" -> stream(step.a()).toTable();
      // Kafka tells later steps that a new group was "0:0" before. By way of a stream it was nothing, as ours say.
      case "aggregate" -> stream(step.a()).groupByKey().aggregate(init, add).toStream().toTable();
      // By itself Kafka would give both repartition topics one name, and fail.
      case "cogroup" -> stream(step.a()).repartition().groupByKey().cogroup(add)
          .cogroup(stream(step.b()).repartition().groupByKey(), (key, value, total) -> add.apply(key, value + "'", total)).aggregate(init).toStream().toTable();
      case "joinTables" -> {
        KTable<String, String> left = table(step.a()), right = table(step.b());
        // Stored, as ours are: else Kafka computes a row anew for the next join, and its time may go back.
        Materialized<String, String, KeyValueStore<Bytes, byte[]>> stored = Materialized.as("join-" + joins++);
        yield type == 0 ? left.join(right, joined, stored) : type == 1 ? left.leftJoin(right, joined, stored) : left.outerJoin(right, joined, stored);
      }
      case "joinForeign" -> type == 0 ? table(step.a()).join(table(step.b()), KafkaJudge::someKeyOf, joined) : table(step.a()).leftJoin(table(step.b()), KafkaJudge::keyOf, joined);
      case "suppress" -> table(step.a()).suppress(Suppressed.untilTimeLimit(step.ms(0), Suppressed.BufferConfig.unbounded()));
      default -> throw new IllegalArgumentException(step.op);
    };
    // A table knows its rows' old values only if some step asks for them. Ours always do.
    if (step.op.equals("filterRows")) table.groupBy((key, value) -> KeyValue.pair(key, value)).count();
    return table;
  }

  KTable<Windowed<String>, String> windowed(Step step) {
    // Kafka aggregates null values in windows, though not without windows. We leave them out of both.
    KGroupedStream<String, String> groups = stream(step.a()).filter((key, value) -> value != null).groupByKey(Grouped.with(Serdes.String(), Serdes.String()));
    Duration size = step.ms(1), grace = step.ms(3);
    return switch (step.numbers[0]) {
      case 0 -> groups.windowedBy(TimeWindows.ofSizeAndGrace(size, grace)).aggregate(init, add);
      case 1 -> groups.windowedBy(TimeWindows.ofSizeAndGrace(size, grace).advanceBy(step.ms(2))).aggregate(init, add);
      case 2 -> groups.windowedBy(SlidingWindows.ofTimeDifferenceAndGrace(size, grace)).aggregate(init, add);
      default -> groups.windowedBy(SessionWindows.ofInactivityGapAndGrace(size, grace))
          .aggregate(init, add, (key, a, b) -> plus(a, part(b, 0), part(b, 1)),
              // By default its store forgets a session 1 ms before that closes.
              Materialized.<String, String, SessionStore<Bytes, byte[]>>with(null, null).withRetention(size.plus(grace).plusMillis(1)));
    };
  }

  static final Initializer<String> init = () -> "0:0";
  static final Aggregator<String, String, String> add = (key, value, total) -> plus(total, 1, hash(value));
  static final ValueJoiner<String, String, String> joined = (left, right) -> "(" + left + "+" + right + ")";

  static String text(String word) { return word.equals("null") ? null : word; }
  static int hash(String text) { return String.valueOf(text).chars().reduce(0, (sum, letter) -> (sum * 31 + letter) % 9973); }
  static boolean matches(String value) { return hash(value) % 4 != 0; }
  static String keyOf(String value) { return hash(value) % 7 == 0 ? null : someKeyOf(value); }
  static String someKeyOf(String value) { return List.of("a", "b", "c").get(hash(value) % 3); }
  static int part(String total, int at) { return Integer.parseInt(total.split(":")[at]); }

  static String plus(String total, int count, int sum) {
    return part(total, 0) + count == 0 ? null : (part(total, 0) + count) + ":" + (part(total, 1) + sum);
  }
}
