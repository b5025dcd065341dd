// For each line "READER<tab>WRITER": the reader as Apache Avro prints it, and its checker's reasons (beside-avro.ts).

import java.io.*;
import java.nio.charset.StandardCharsets;
import org.apache.avro.*;

public class AvroVerdicts {
  public static void main(String[] arguments) throws IOException {
    try (var out = new PrintWriter(System.out, false, StandardCharsets.UTF_8)) {
      var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
      in.lines().forEach(line -> out.println(verdict(line.split("\t"))));
    }
  }

  static String verdict(String[] pair) {
    Schema reader, writer;
    try {
      reader = new Schema.Parser().setValidateDefaults(false).parse(pair[0]);
      writer = new Schema.Parser().setValidateDefaults(false).parse(pair[1]);
    } catch (AvroRuntimeException invalid) {
      return "invalid";
    }
    var line = new StringBuilder(reader.toString());
    var result = SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult();
    for (var one : result.getIncompatibilities())
      line.append("\t" + one.getType() + " " + one.getLocation() + " " + one.getMessage());
    return line.toString();
  }
}
