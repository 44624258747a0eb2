package io.curvefs.objectstore.s3;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * A store whose name has eight loopback addresses. The client runs in another JVM, because only a
 * new one can take its host names from a file.
 */
@Tag("extended")
class HostNamesTest {
  private static final int ADDRESSES = 8;
  private static final int THREADS = 64;
  private static final int READS = Integer.getInteger("curvefs.test.reads", 6400);
  private static final Duration LATENCY = Duration.ofMillis(20);

  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final List<HttpServer> servers = new ArrayList<>();
  private final List<AtomicInteger> requests = new ArrayList<>();
  private final Random random = new Random(TestSeed.get());
  private int port;

  @TempDir Path directory;

  /** Takes an endpoint, and the number of reads after the detection of its addressing style. */
  static final class Client {
    private Client() {}

    public static void main(String[] args) throws Exception {
      S3Location location =
          new S3Location("bucket", args[0], "us-east-1", S3Credentials.of("a", "b"));
      int reads = Integer.parseInt(args[1]);
      if (reads == 0) {
        try {
          System.out.println(
              "virtual host: " + AddressingStyleDetector.detect(location, "").virtualHost());
        } catch (ObjectStoreException e) {
          System.out.println(e.getMessage());
        }
        return;
      }
      AtomicInteger left = new AtomicInteger(reads);
      ExecutorService readers = Executors.newFixedThreadPool(THREADS);
      try (ObjectStore store = S3ObjectStore.open(location, S3ConnectionLimits.DEFAULTS)) {
        Callable<Boolean> reader =
            () -> {
              while (left.getAndDecrement() > 0) {
                store.get("key", 1, 0, 1, List.of(ByteBuffer.allocate(1)));
              }
              return true;
            };
        for (Future<Boolean> done : readers.invokeAll(Collections.nCopies(THREADS, reader))) {
          done.get();
        }
      } finally {
        readers.shutdownNow();
      }
    }
  }

  /** Starts the servers. The function gives the status of a request to the nth address. */
  private void serve(String name, IntUnaryOperator status) throws IOException {
    System.setProperty("sun.net.httpserver.nodelay", "true");
    List<String> hosts = new ArrayList<>();
    for (int address : IntStream.range(0, ADDRESSES).toArray()) {
      String ip = "127.0.0." + (address + 1);
      hosts.add(ip + " " + name);
      AtomicInteger count = new AtomicInteger();
      requests.add(count);
      HttpServer server = HttpServer.create(new InetSocketAddress(ip, port), 1024);
      servers.add(server);
      port = server.getAddress().getPort(); // the first server chooses it
      server.createContext(
          "/",
          exchange -> {
            count.incrementAndGet();
            respond(exchange, status.applyAsInt(address));
          });
      server.setExecutor(threads);
      server.start();
    }
    Files.write(directory.resolve("hosts"), hosts);
  }

  private static void respond(HttpExchange exchange, int status) throws IOException {
    LockSupport.parkNanos(LATENCY.toNanos());
    String body =
        switch (status) {
          case 200 -> exchange.getRequestURI().getQuery() == null ? "x" : "<ListBucketResult/>";
          case 403 -> "<Error><Code>InvalidAccessKeyId</Code></Error>";
          case 503 -> "<Error><Code>SlowDown</Code></Error>";
          default -> "<Error><Code>InternalError</Code></Error>";
        };
    try (exchange) {
      exchange.sendResponseHeaders(status, body.length());
      exchange.getResponseBody().write(body.getBytes(UTF_8));
    }
  }

  private String runClient(int reads) throws Exception {
    Path output = directory.resolve("output");
    ProcessBuilder builder =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1",
                "-Djdk.net.hosts.file=" + directory.resolve("hosts"),
                Client.class.getName(),
                "http://s3.test:" + port,
                Integer.toString(reads))
            .redirectErrorStream(true)
            .redirectOutput(output.toFile());
    builder.environment().clear(); // so that no proxy applies
    builder.environment().put("CLASSPATH", System.getProperty("java.class.path"));
    Process client = builder.start();
    try {
      assertThat(client.waitFor(3, TimeUnit.MINUTES)).isTrue();
      assertThat(client.exitValue()).as(Files.readString(output)).isZero();
      return Files.readString(output);
    } finally {
      client.destroyForcibly();
    }
  }

  /** Returns each address's requests as a multiple of an even share. */
  private List<Double> sharesOf(int reads) throws Exception {
    runClient(reads);
    int total = requests.stream().mapToInt(AtomicInteger::get).sum();
    System.out.println(total + " requests for " + reads + " reads, by address: " + requests);
    return requests.stream().map(count -> (double) count.get() * ADDRESSES / total).toList();
  }

  @AfterEach
  void stop() {
    servers.forEach(server -> server.stop(0));
    threads.shutdownNow();
  }

  @Test
  void one_percent_of_throttling_keeps_every_address_below_twice_its_share() throws Exception {
    serve("s3.test", address -> random.nextInt(100) == 0 ? 503 : 200);

    assertThat(sharesOf(READS)).allMatch(share -> share < 2);
  }

  @Test
  void addresses_that_fail_every_request_get_few() throws Exception {
    serve("s3.test", address -> address == 0 ? 500 : address == 1 ? 503 : 200);

    assertThat(sharesOf(1600).subList(0, 2)).allMatch(share -> share < 0.25);
  }

  /** The FIPS endpoints of AWS are such names. */
  @Test
  void an_endpoint_that_resolves_only_with_a_bucket_is_addressed_by_host() throws Exception {
    AtomicInteger status = new AtomicInteger(200);
    serve("bucket.s3.test", address -> status.get());
    assertThat(runClient(0)).contains("virtual host: true");

    status.set(403);
    assertThat(runClient(0)).contains("InvalidAccessKeyId");
  }
}
