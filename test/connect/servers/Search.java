// java Search.java FOLDER PORT: one OpenSearch node on the loopback, until it is killed.

import org.codelibs.opensearch.runner.OpenSearchRunner;

public class Search {
  public static void main(String[] arguments) throws Exception {
    new OpenSearchRunner()
        .onBuild((number, settings) -> settings
            .put("network.host", "127.0.0.1")
            .put("http.port", arguments[1])
            .put("transport.port", "0")
            .put("discovery.type", "single-node")
            .put("cluster.routing.allocation.disk.threshold_enabled", false))
        .build(OpenSearchRunner.newConfigs().basePath(arguments[0]).numOfNode(1));
    Thread.currentThread().join();
  }
}
