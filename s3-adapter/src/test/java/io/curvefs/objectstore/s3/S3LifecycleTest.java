package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.curvefs.objectstore.BucketProbe;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.embedded.EmbeddedS3Options;
import io.curvefs.objectstore.embedded.EmbeddedS3Server;
import io.curvefs.objectstore.testing.EmbeddedBuckets;
import io.curvefs.objectstore.testing.MemoryS3Server;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

class S3LifecycleTest {

  private static Set<Thread> threads() {
    return Thread.getAllStackTraces().keySet().stream()
        .filter(Thread::isAlive)
        // The JVM owns the threads that carry virtual ones.
        .filter(thread -> !thread.getClass().getSimpleName().equals("CarrierThread"))
        .collect(Collectors.toSet());
  }

  private static void useOnce(Path directory) throws Exception {
    int before = threads().size();
    try (EmbeddedS3Server server =
            EmbeddedS3Server.start(EmbeddedS3Options.in(directory, "bucket"));
        S3ObjectStore store =
            S3ObjectStore.open(
                EmbeddedBuckets.location(server, "bucket"), S3ConnectionLimits.DEFAULTS)) {
      BucketProbe.check(store, "");
      assertThat(threads()).hasSizeGreaterThan(before);
    }
  }

  @Test
  @Timeout(120)
  void closing_ends_every_thread_of_store_and_server(@TempDir Path directory) throws Exception {
    useOnce(directory); // what the SDK keeps once for the whole JVM is there now
    Set<Thread> before = threads();
    useOnce(directory);
    Set<Thread> left = threads();
    left.removeAll(before);
    // Some end a moment after close, and Netty keeps one for a second more.
    for (Thread thread : left) {
      thread.join(10_000);
      assertThat(thread.isAlive()).as(thread.getName()).isFalse();
    }
  }

  @Test
  void opening_asks_the_network_nothing() throws Exception {
    try (ServerSocket endpoint = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      String url = "http://127.0.0.1:" + endpoint.getLocalPort();
      S3Location location = new S3Location("bucket", url, "us-east-1", S3Credentials.of("a", "b"));
      S3ObjectStore.open(location, S3ConnectionLimits.DEFAULTS).close();
      endpoint.setSoTimeout(1);
      assertThatThrownBy(endpoint::accept).isInstanceOf(SocketTimeoutException.class);
    }
  }

  /** On a busy machine the answer may come before the store closes. */
  private static void requireClosedOrDone(Throwable failure) {
    if (failure != null) {
      assertThat(failure).hasMessageContaining("the store is closed");
    }
  }

  @Test
  @Timeout(120)
  void no_call_hangs_when_the_store_closes_under_it() throws Exception {
    Semaphore arrivals = new Semaphore(0);
    try (MemoryS3Server server = MemoryS3Server.start()) {
      server.bucket("bucket");
      server.beforeRequest(
          request -> {
            arrivals.release();
            Thread.sleep(1000); // a slow store
          });
      for (int arrived : new int[] {2, 1, 0, 0, 0}) {
        S3ObjectStore store =
            S3ObjectStore.open(server.location("bucket"), S3ConnectionLimits.DEFAULTS);
        CompletableFuture<Void> put = store.put("k", List.of(ByteBuffer.allocateDirect(100)));
        CompletableFuture<Throwable> listing = new CompletableFuture<>();
        Thread lister =
            new Thread(() -> listing.complete(catchThrowable(() -> store.list("", null, 1))));
        lister.start();
        arrivals.acquire(arrived);
        store.close();
        assertThat(put).isDone();
        requireClosedOrDone(put.handle((done, failure) -> failure).get());
        requireClosedOrDone(listing.get());
      }
    }
  }
}
