package io.curvefs.cli.server;

import io.curvefs.client.text.ByteSize;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.embedded.EmbeddedS3Options;
import io.curvefs.objectstore.embedded.EmbeddedS3Server;
import io.curvefs.runtime.rpc.HostPort;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Runs the embedded S3 server, for evaluation and tests. It is not durable. */
@Command(
    name = "s3",
    description = {
      "Serve a local directory over the S3 API, for evaluation and tests.",
      "It is based on s3proxy and does not fsync: do not use it for data that must"
          + " survive a power failure."
    })
public final class EmbeddedS3ServerCommand implements Callable<Integer> {
  @Option(
      names = "--data",
      required = true,
      paramLabel = "DIR",
      description = "Directory that stores the objects.")
  private Path data;

  @Option(
      names = "--listen",
      paramLabel = "HOST:PORT",
      defaultValue = "127.0.0.1:9000",
      description = "Address to listen on. Default: ${DEFAULT-VALUE}")
  private String listen;

  @Option(
      names = "--bucket",
      paramLabel = "NAME",
      required = true,
      description = "Buckets to create at startup.")
  private List<String> buckets;

  @Option(
      names = "--access-key",
      paramLabel = "KEY",
      defaultValue = "${env:CURVEFS_ACCESS_KEY:-}",
      description = "Require this access key. Default: $CURVEFS_ACCESS_KEY")
  private String accessKey;

  @Option(
      names = "--secret-key",
      paramLabel = "KEY",
      defaultValue = "${env:CURVEFS_SECRET_KEY:-}",
      description =
          "Require this secret key. Prefer $CURVEFS_SECRET_KEY: other users can see the command"
              + " line.")
  private String secretKey;

  @Option(
      names = "--no-auth",
      description = "Require no keys: anyone who can reach the port may read and delete objects.")
  private boolean noAuth;

  @Option(
      names = "--latency-millis",
      paramLabel = "N",
      defaultValue = "0",
      description = "Delay every request, to simulate a remote store.")
  private int latencyMillis;

  @Option(
      names = "--bandwidth",
      paramLabel = "SIZE",
      defaultValue = "0",
      description = "Total bandwidth limit in bytes per second. Default: no limit")
  private String bandwidth;

  @Override
  public Integer call() throws Exception {
    HostPort address = HostPort.parse(listen);
    EmbeddedS3Options options =
        EmbeddedS3Options.in(data, buckets.toArray(String[]::new))
            .listeningOn(address.host(), address.port())
            .withSimulatedLink(
                Duration.ofMillis(latencyMillis), ByteSize.parse("--bandwidth", bandwidth));
    if (noAuth) {
      if (!accessKey.isEmpty()) {
        throw new IllegalArgumentException("give either --no-auth or an access key, not both");
      }
    } else if (accessKey.isEmpty() || secretKey.isEmpty()) {
      throw new IllegalArgumentException(
          "the store needs keys, or every user could read and delete its objects: run"
              + " 'CURVEFS_SECRET_KEY=SECRET curvefs s3 --access-key KEY ...', or add --no-auth");
    } else {
      S3Credentials.StaticKeys keys = S3Credentials.of(accessKey, secretKey);
      options = options.withKeys(keys.accessKey(), keys.secretKey());
    }
    EmbeddedS3Server server = EmbeddedS3Server.start(options);
    Runtime.getRuntime().addShutdownHook(new Thread(server::close, "stop"));
    System.out.println("serving S3 at " + server.endpoint());
    new CountDownLatch(1).await(); // until the process is stopped
    return 0;
  }
}
