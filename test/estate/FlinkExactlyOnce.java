// Copies a topic with Flink, exactly once, until it is killed. FlinkExactlyOnce BOOTSTRAP FROM NAMING...
//
// One sink for each way of naming transactions, into the topic of that name. When the file "fail" appears, the job fails once.

import java.io.File;
import java.util.List;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

public class FlinkExactlyOnce {
  public static void main(String[] args) throws Exception {
    KafkaSource<String> source =
        KafkaSource.<String>builder()
            .setBootstrapServers(args[0])
            .setTopics(args[1])
            .setGroupId("flink")
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
    StreamExecutionEnvironment env = StreamExecutionEnvironment.createLocalEnvironment(1);
    env.enableCheckpointing(3000);
    DataStream<String> values =
        env.fromSource(source, WatermarkStrategy.noWatermarks(), "kafka").map(new FailOnRequest());
    for (String naming : List.of(args).subList(2, args.length))
      values.sinkTo(
          KafkaSink.<String>builder()
              .setBootstrapServers(args[0])
              .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
              .setTransactionalIdPrefix(naming)
              .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(naming))
              .setRecordSerializer(
                  KafkaRecordSerializationSchema.<String>builder()
                      .setTopic(naming)
                      .setKeySerializationSchema(new SimpleStringSchema())
                      .setValueSerializationSchema(new SimpleStringSchema())
                      .build())
              .build());
    env.execute();
  }

  public static class FailOnRequest implements MapFunction<String, String> {
    @Override
    public String map(String value) {
      if (new File("fail").delete()) throw new IllegalStateException("asked to fail");
      return value;
    }
  }
}
