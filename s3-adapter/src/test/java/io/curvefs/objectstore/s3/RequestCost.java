package io.curvefs.objectstore.s3;

import com.sun.management.OperatingSystemMXBean;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.http.CaBundle;
import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.InputStream;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.s3.S3Client;

/**
 * The processor time of this side for each object written and read, while the server is a process
 * of its own. {@code bench/run s3-client} reads its output.
 */
public final class RequestCost {
  private static final int PAGE_BYTES = 64 << 10;
  private static final int WARM_UP_ROUNDS = 2;
  private static final int WARM_UP_REQUESTS = 2000;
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
   * Arguments: the server's URL, KiB of an object, threads, requests of a round, rounds, and
   * optionally {@code sdk}. Prints the round and the milliseconds per PUT and GET, followed by
   * those of the SDK.
   */
  public static void main(String[] args) throws Exception {
    S3Location location = new S3Location("bucket", args[0], "us-east-1", KEYS);
    int rounds = Integer.parseInt(args[4]);
    try (S3ObjectStore store = S3ObjectStore.open(location, S3ConnectionLimits.DEFAULTS)) {
      RequestCost cost =
          new RequestCost(
              store,
              Integer.parseInt(args[1]) << 10,
              Integer.parseInt(args[2]),
              Integer.parseInt(args[3]));
      if (args.length > 5) {
        cost.compareWithSdk(location, rounds);
        return;
      }
      for (int round = 1; round <= rounds; round++) {
        System.out.printf("%s\t%s%n", round, cost.ofOurClient());
      }
    }
  }

  /** The clients take turns to go first. The rounds up to number 0 are the warm-up. */
  private void compareWithSdk(S3Location location, int rounds) throws Exception {
    S3ClientProvider clients =
        new S3ClientProvider(
            () -> location,
            CaBundle.OF_PROCESS,
            S3ConnectionLimits.DEFAULTS,
            new ObjectStoreMetrics());
    try {
      S3Client sdk = clients.current().sdk().get();
      // A few large objects would leave the code that runs once for each request uncompiled.
      RequestCost small = new RequestCost(store, 1 << 10, threads, WARM_UP_REQUESTS);
      System.out.printf("0\t%s\t%s%n", small.ofOurClient(), small.ofSdk(sdk));
      for (int round = 1 - WARM_UP_ROUNDS; round <= rounds; round++) {
        boolean isSdkFirst = round % 2 == 0;
        String first = isSdkFirst ? ofSdk(sdk) : ofOurClient();
        String second = isSdkFirst ? ofOurClient() : ofSdk(sdk);
        System.out.printf(
            "%s\t%s\t%s%n", round, isSdkFirst ? second : first, isSdkFirst ? first : second);
      }
    } finally {
      clients.close();
    }
  }

  private List<ByteBuffer> pages() {
    List<ByteBuffer> pages = new ArrayList<>();
    for (int at = 0; at < objectBytes; at += PAGE_BYTES) {
      pages.add(ByteBuffer.allocateDirect(Math.min(PAGE_BYTES, objectBytes - at)));
    }
    return pages;
  }

  private String ofOurClient() throws Exception {
    double put = perRequest(this::pages, store::putAndWait);
    double get =
        perRequest(this::pages, (key, pages) -> store.get(key, objectBytes, 0, objectBytes, pages));
    return put + "\t" + get;
  }

  /** The SDK uses streams, so it gets an array, which saves it a copy from direct memory. */
  private String ofSdk(S3Client sdk) throws Exception {
    double put =
        perRequest(
            () -> new byte[objectBytes],
            (key, bytes) ->
                sdk.putObject(
                    request -> request.bucket("bucket").key(key),
                    RequestBody.fromContentProvider(
                        () -> new ByteArrayInputStream(bytes),
                        objectBytes,
                        "application/octet-stream")));
    double get =
        perRequest(
            () -> new byte[objectBytes],
            (key, bytes) -> {
              try (InputStream body = sdk.getObject(request -> request.bucket("bucket").key(key))) {
                new DataInputStream(body).readFully(bytes);
              }
            });
    return put + "\t" + get;
  }

  private interface Request<B> {
    void send(String key, B buffer) throws Exception;
  }

  private <B> double perRequest(Supplier<B> buffers, Request<B> request) throws Exception {
    OperatingSystemMXBean machine =
        (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    ExecutorService callers = Executors.newFixedThreadPool(threads);
    List<Callable<Void>> calls =
        IntStream.range(0, threads)
            .mapToObj(
                caller ->
                    (Callable<Void>)
                        () -> {
                          B buffer = buffers.get();
                          for (int i = 0; i < requests / threads; i++) {
                            request.send("cost/" + caller + "-" + i, buffer);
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
