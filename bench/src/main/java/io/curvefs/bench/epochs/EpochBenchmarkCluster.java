package io.curvefs.bench.epochs;

import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.localcluster.LocalInstallation;
import io.curvefs.localcluster.LoopbackPorts;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * A complete local cluster: an S3 store with added latency, a metaserver, memcached servers and a
 * file system that uses them. Not thread-safe.
 */
final class EpochBenchmarkCluster {
  private static final int FLUSH_MILLIS_MAX = 10_000;
  private static final String BUCKET = "epochs";
  private static final String FILE_SYSTEM = "epochs";
  private static final String CLUSTER = "epochs";

  /** The store accepts any credentials, but the S3 client requires some. */
  private static final String KEY = "epochs";

  private static final int MEMCACHED_SERVERS = 2;
  private static final int S3_PORT_PREFERRED = 19_000;
  private static final int META_PORT_PREFERRED = 16_700;
  private static final int MEMCACHED_PORT_PREFERRED = 21_211;

  /** Factor by which memcached's memory limit exceeds the stored data, to allow for overhead. */
  private static final double MEMCACHED_OVERHEAD_FACTOR = 1.5;

  private static final int MEMCACHED_MIB_MIN = 128;

  private final LocalInstallation installation;
  private final int s3Port = LoopbackPorts.findFree(S3_PORT_PREFERRED, 1);
  private final int metaPort =
      LoopbackPorts.findFree(META_PORT_PREFERRED, LocalClusterArguments.METASERVER_PORTS);
  private final List<Integer> memcachedPorts = new ArrayList<>();

  EpochBenchmarkCluster(LocalInstallation installation) throws IOException {
    this.installation = installation;
  }

  /**
   * Starts all servers.
   *
   * @param bytes amount of data that memcached must hold
   */
  void start(EpochsBenchmarkOptions options, long bytes) throws IOException {
    List<String> s3 = LocalClusterArguments.s3(installation.path("s3"), BUCKET, s3Port);
    List<String> slow =
        LocalClusterArguments.line(
            "--latency-millis", options.latencyMillis(), "--bandwidth", options.s3BytesPerSecond());
    installation.children().startServer("s3", s3Port, installation.curvefs(s3, slow));
    List<String> metaserver =
        LocalClusterArguments.metaserver(1, metaPort, installation.path("metaserver"));
    installation.children().startServer("metaserver", metaPort, installation.curvefs(metaserver));
    administer(
        "fs",
        "create",
        FILE_SYSTEM,
        LocalClusterArguments.bucket(BUCKET, s3Port),
        LocalClusterArguments.keys(KEY, KEY));
    startMemcached(bytes);
    administer("cachecluster", "add", CLUSTER, LocalClusterArguments.addresses(memcachedPorts));
    administer("cachecluster", "bind", CLUSTER, "--fs", FILE_SYSTEM);
  }

  private void startMemcached(long bytes) throws IOException {
    long mib =
        Math.max(
            MEMCACHED_MIB_MIN,
            (long) (bytes * MEMCACHED_OVERHEAD_FACTOR / MEMCACHED_SERVERS) >> 20);
    for (int i = 0; i < MEMCACHED_SERVERS; i++) {
      int port = LoopbackPorts.findFree(MEMCACHED_PORT_PREFERRED + i, 1);
      List<String> command =
          LocalClusterArguments.line(
              "memcached", "-u", "nobody", "-l", "127.0.0.1", "-U", 0, "-p", port, "-m", mib);
      installation.children().startServer("memcached-" + i, port, command);
      memcachedPorts.add(port);
    }
  }

  private void administer(Object... words) throws IOException {
    installation.run(
        installation.curvefs(words), "--meta", LocalClusterArguments.address(metaPort));
  }

  /** Returns the bucket's location for an S3 client. */
  S3Location bucket() {
    return new S3Location(
        BUCKET, LocalClusterArguments.endpoint(s3Port), "us-east-1", S3Credentials.of(KEY, KEY));
  }

  /** Returns the directory in which the store keeps the bucket's objects, as files named by key. */
  Path objects() {
    return installation.path("s3").resolve(BUCKET);
  }

  /**
   * Creates another mount of the file system.
   *
   * @param more additional comma-separated mount options; may be empty
   */
  SimulatedHost mount(String name, String more) throws IOException {
    Path root = installation.mountPoint(name);
    Path cache = Files.createDirectories(installation.path("cache-" + name));
    String options = "cache_dir=" + cache + (more.isEmpty() ? "" : "," + more);
    installation.run(
        installation.mountCommand(
            LocalClusterArguments.address(metaPort) + "/" + FILE_SYSTEM, root, options));
    return new SimulatedHost(installation, root, cache);
  }

  /** Removes all items from the memcached servers. */
  void flushMemcached() throws IOException {
    for (int port : memcachedPorts) {
      try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
        socket.setSoTimeout(FLUSH_MILLIS_MAX);
        OutputStream out = socket.getOutputStream();
        out.write("flush_all\r\n".getBytes(StandardCharsets.US_ASCII));
        byte[] expected = "OK\r\n".getBytes(StandardCharsets.US_ASCII);
        String answer =
            new String(
                socket.getInputStream().readNBytes(expected.length), StandardCharsets.US_ASCII);
        if (!answer.equals("OK\r\n")) {
          throw new IOException("memcached at port " + port + " does not flush: " + answer);
        }
      }
    }
  }
}
