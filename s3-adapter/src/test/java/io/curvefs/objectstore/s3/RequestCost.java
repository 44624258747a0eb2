package io.curvefs.objectstore.s3;

import com.sun.management.OperatingSystemMXBean;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.embedded.EmbeddedS3Options;
import io.curvefs.objectstore.embedded.EmbeddedS3Server;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;

/**
 * The processor time of this side for each object written and read, while the server is a process
 * of its own. A program for people: {@code bench/requests}.
 */
public final class RequestCost {
  private static final int PAGE_BYTES = 64 << 10;
  private static final S3Credentials.StaticKeys KEYS = S3Credentials.of("access", "secret");

  private final S3ObjectStore store;
  private final int objectBytes;
  private final int threads;
  private final int requests;

  private RequestCost(S3ObjectStore store, int objectBytes, int threads, int requests) {
    this.store = store;
    this.objectBytes = objectBytes;
    this.threads = threads;
    this.requests = requests;
  }

  /**
   * Arguments: a directory for the server, KiB of an object, threads, requests of a round, rounds;
   * then perhaps the URL of another server, with a bucket named bucket.
   */
  public static void main(String[] args) throws Exception {
    if (args.length == 1) {
      serve(Path.of(args[0]));
      return;
    }
    if (args.length > 5) {
      measure(new S3Location("bucket", args[5], "us-east-1", KEYS), args);
      return;
    }
    Process server =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-cp",
                System.getProperty("java.class.path"),
                RequestCost.class.getName(),
                args[0])
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    try (BufferedReader said =
        new BufferedReader(
            new InputStreamReader(server.getInputStream(), StandardCharsets.UTF_8))) {
      measure(new S3Location("bucket", said.readLine(), "us-east-1", KEYS), args);
    } finally {
      server.destroy();
      server.waitFor();
    }
  }

  /** Until whoever started it is gone. */
  private static void serve(Path directory) throws Exception {
    try (EmbeddedS3Server server =
        EmbeddedS3Server.start(EmbeddedS3Options.in(directory, "bucket").withKeys(KEYS))) {
      System.out.println(server.endpoint());
      while (System.in.read() >= 0) {
        // waits
      }
    }
  }

  private static void measure(S3Location location, String[] args) throws Exception {
    try (S3ObjectStore store = S3ObjectStore.open(location, S3ConnectionLimits.DEFAULTS)) {
      RequestCost cost =
          new RequestCost(
              store,
              Integer.parseInt(args[1]) << 10,
              Integer.parseInt(args[2]),
              Integer.parseInt(args[3]));
      System.out.printf("%-6s %12s %12s%n", "round", "put, CPU ms", "get, CPU ms");
      for (int round = 1; round <= Integer.parseInt(args[4]); round++) {
        System.out.printf("%-6d %12.3f %12.3f%n", round, cost.ofPuts(), cost.ofGets());
      }
    }
  }

  private List<ByteBuffer> pages() {
    List<ByteBuffer> pages = new ArrayList<>();
    for (int at = 0; at < objectBytes; at += PAGE_BYTES) {
      pages.add(ByteBuffer.allocateDirect(Math.min(PAGE_BYTES, objectBytes - at)));
    }
    return pages;
  }

  private double ofPuts() throws Exception {
    return perRequest((key, pages) -> store.putAndWait(key, pages));
  }

  private double ofGets() throws Exception {
    return perRequest((key, pages) -> store.get(key, objectBytes, 0, objectBytes, pages));
  }

  private interface Request {
    void send(String key, List<ByteBuffer> pages) throws Exception;
  }

  private double perRequest(Request request) throws Exception {
    OperatingSystemMXBean machine =
        (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    ExecutorService callers = Executors.newFixedThreadPool(threads);
    List<Callable<Void>> calls =
        IntStream.range(0, threads)
            .mapToObj(
                caller ->
                    (Callable<Void>)
                        () -> {
                          List<ByteBuffer> pages = pages();
                          for (int i = 0; i < requests / threads; i++) {
                            request.send("cost/" + caller + "-" + i, pages);
                          }
                          return null;
                        })
            .toList();
    long before = machine.getProcessCpuTime();
    for (Future<Void> call : callers.invokeAll(calls)) {
      call.get();
    }
    long nanos = machine.getProcessCpuTime() - before;
    callers.shutdown();
    return nanos / 1e6 / requests;
  }
}
