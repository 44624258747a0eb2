package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Deletion on stores that restrict DeleteObjects or lack it. */
class BatchDeleterTest {
  private static final List<String> KEYS = IntStream.range(0, 50).mapToObj(i -> "k" + i).toList();

  private MemoryS3Server server;
  private S3ObjectStore store;

  @BeforeEach
  void start() throws IOException {
    server = MemoryS3Server.start();
    KEYS.forEach(key -> server.bucket("bucket").put(key, key));
    store = S3ObjectStore.open(server.location("bucket"), S3ConnectionLimits.DEFAULTS);
  }

  @AfterEach
  void stop() {
    store.close();
    server.close();
  }

  private void rejectBatches(MemoryS3Server.RequestHook onSingleDelete) {
    server.beforeRequest(
        request -> {
          if (request.method().equals("POST")) {
            throw new S3ErrorResponse(501, "NotImplemented");
          } else if (request.method().equals("DELETE")) {
            onSingleDelete.accept(request);
          }
        });
  }

  @Test
  void a_store_that_requires_content_md5_gets_batches() throws IOException {
    server.beforeRequest(
        request -> {
          if (request.method().equals("POST") && !request.headers().containsKey("content-md5")) {
            throw new S3ErrorResponse(400, "MissingContentMD5");
          }
        });
    store.delete(KEYS);
    assertThat(server.requests()).extracting(LoggedS3Request::method).containsExactly("POST");
    assertThat(store.list("", null, 1).objects()).isEmpty();
  }

  @Test
  void without_batches_deletes_run_in_parallel() throws IOException {
    CountDownLatch inFlight = new CountDownLatch(32);
    rejectBatches(
        request -> {
          inFlight.countDown();
          if (!inFlight.await(15, TimeUnit.SECONDS)) {
            throw new S3ErrorResponse(400, "NotParallel");
          }
        });
    store.delete(KEYS);
    assertThat(store.list("", null, 1).objects()).isEmpty();
  }

  @Test
  void one_rejected_key_fails_the_call_whichever_thread_has_it() {
    rejectBatches(
        request -> {
          if (request.key().equals("k30")) {
            throw new S3ErrorResponse(403, "AccessDenied", "The object is locked");
          }
        });
    assertThatThrownBy(() -> store.delete(KEYS))
        .isInstanceOf(ObjectStoreException.class)
        .hasMessageContaining("The object is locked");
  }

  @Test
  void a_missing_bucket_does_not_count_as_deleted() {
    rejectBatches(
        request -> {
          throw new S3ErrorResponse(404, "NoSuchBucket");
        });
    assertThatThrownBy(() -> store.delete(KEYS)).hasMessageContaining("does not exist");
  }

  @Test
  void batches_run_in_parallel() throws IOException {
    CountDownLatch inFlight = new CountDownLatch(3);
    server.beforeRequest(
        request -> {
          inFlight.countDown();
          if (!inFlight.await(15, TimeUnit.SECONDS)) {
            throw new S3ErrorResponse(403, "NotParallel");
          }
        });
    store.delete(IntStream.range(0, 2002).mapToObj(i -> "k" + i).toList());
    assertThat(server.requests())
        .extracting(LoggedS3Request::method)
        .containsExactly("POST", "POST", "POST");
    assertThat(store.list("", null, 1).objects()).isEmpty();
  }
}
