package io.curvefs.objectstore.s3;

import com.sun.management.OperatingSystemMXBean;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;

/**
 * The processor time of this side for each object written and read, while the server is a process
 * of its own. {@code bench/run s3-client} reads its output.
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

  /** Arguments: the server's URL, KiB of an object, threads, requests of a round, rounds. */
  public static void main(String[] args) throws Exception {
    S3Location location = new S3Location("bucket", args[0], "us-east-1", KEYS);
    try (S3ObjectStore store = S3ObjectStore.open(location, S3ConnectionLimits.DEFAULTS)) {
      RequestCost cost =
          new RequestCost(
              store,
              Integer.parseInt(args[1]) << 10,
              Integer.parseInt(args[2]),
              Integer.parseInt(args[3]));
      for (int round = 1; round <= Integer.parseInt(args[4]); round++) {
        System.out.printf("%s\t%s\t%s%n", round, cost.ofPuts(), cost.ofGets());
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
