// Prints a topic's committed values as Spark reads them: once as a batch, then as a stream until it is killed.
// SparkCommitted BOOTSTRAP TOPIC

import java.util.Map;
import org.apache.spark.api.java.function.VoidFunction2;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.SparkSession;

public class SparkCommitted {
  public static void main(String[] args) throws Exception {
    SparkSession spark =
        SparkSession.builder()
            .master("local[1]")
            .config("spark.ui.enabled", "false")
            .config("spark.driver.host", "127.0.0.1")
            .getOrCreate();
    Map<String, String> options =
        Map.of(
            "kafka.bootstrap.servers", args[0],
            "kafka.isolation.level", "read_committed",
            "subscribe", args[1],
            "startingOffsets", "earliest");
    print("batch", spark.read().format("kafka").options(options).load());
    spark
        .readStream()
        .format("kafka")
        .options(options)
        .load()
        .writeStream()
        .foreachBatch((VoidFunction2<Dataset<Row>, Long>) (rows, id) -> print("stream", rows))
        .start()
        .awaitTermination();
  }

  static void print(String label, Dataset<Row> rows) {
    for (Row row : rows.selectExpr("CAST(value AS STRING)").collectAsList())
      System.out.println(label + " " + row.getString(0));
  }
}
