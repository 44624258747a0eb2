package io.curvefs.objectstore.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.BucketProbe;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.testing.EmbeddedBuckets;
import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EmbeddedS3ServerTest {

  @TempDir private Path directory;

  private static S3ObjectStore open(EmbeddedS3Server server, String bucket) {
    return S3ObjectStore.open(
        EmbeddedBuckets.location(server, bucket), S3ConnectionLimits.DEFAULTS);
  }

  @Test
  void objects_are_there_again_after_a_restart_on_the_same_port() throws Exception {
    EmbeddedS3Options options = EmbeddedS3Options.in(directory.resolve("new/deep"), "one", "two");
    int port;
    try (EmbeddedS3Server server = EmbeddedS3Server.start(options);
        S3ObjectStore store = open(server, "one")) {
      port = URI.create(server.endpoint()).getPort();
      store.putAndWait("k", List.of(ByteBuffer.wrap(new byte[] {1, 2, 3})));
    }
    try (EmbeddedS3Server server = EmbeddedS3Server.start(options.listeningOn("127.0.0.1", port));
        S3ObjectStore one = open(server, "one");
        S3ObjectStore two = open(server, "two")) {
      ByteBuffer into = ByteBuffer.allocate(3);
      one.get("k", 3, 0, 3, List.of(into));
      assertThat(into.array()).containsExactly(1, 2, 3);
      assertThat(two.list("", null, 1).objects()).isEmpty();
    }
  }

  @Test
  void what_lies_in_a_relative_directory_is_listed() throws Exception {
    Path relative = Path.of("").toAbsolutePath().relativize(directory.toRealPath());
    try (EmbeddedS3Server server = EmbeddedS3Server.start(EmbeddedS3Options.in(relative, "one"));
        S3ObjectStore store = open(server, "one")) {
      store.putAndWait("k", List.of(ByteBuffer.wrap(new byte[] {1})));
      assertThat(store.list("", null, 1).objects()).hasSize(1);
    }
  }

  @Test
  void credentials_that_change_count_from_the_next_request() throws Exception {
    S3Credentials.StaticKeys right = S3Credentials.of("key", "right");
    AtomicReference<S3Credentials> now = new AtomicReference<>(right);
    EmbeddedS3Options open = EmbeddedS3Options.in(directory, "bucket");
    EmbeddedS3Options guarded = open.withKeys(right.accessKey(), right.secretKey());
    try (EmbeddedS3Server server = EmbeddedS3Server.start(guarded);
        S3ObjectStore store =
            S3ObjectStore.open(
                () -> new S3Location("bucket", server.endpoint(), "us-east-1", now.get()),
                S3ConnectionLimits.DEFAULTS)) {
      assertThat(store.list("", null, 1).objects()).isEmpty();
      now.set(S3Credentials.of("key", "wrong"));
      assertThatThrownBy(() -> store.list("", null, 1)).hasMessageContaining("denied");
      now.set(right);
      assertThat(store.list("", null, 1).objects()).isEmpty();
    }
  }

  @Test
  void a_bucket_may_move_while_it_is_used(@TempDir Path elsewhere) throws Exception {
    EmbeddedS3Server old = EmbeddedS3Server.start(EmbeddedS3Options.in(directory, "bucket"));
    AtomicReference<S3Location> now =
        new AtomicReference<>(EmbeddedBuckets.location(old, "bucket"));
    try (EmbeddedS3Server next = EmbeddedS3Server.start(EmbeddedS3Options.in(elsewhere, "other"));
        S3ObjectStore store = S3ObjectStore.open(now::get, S3ConnectionLimits.DEFAULTS);
        S3ObjectStore there = open(next, "other")) {
      store.putAndWait("a", List.of(ByteBuffer.allocate(1)));
      old.close();
      CompletableFuture<Void> put = store.put("b", List.of(ByteBuffer.allocate(1)));
      now.set(EmbeddedBuckets.location(next, "other"));
      put.get(60, TimeUnit.SECONDS); // what waits for the old place goes to the new one
      store.delete(List.of("c"));
      store.get("b", 1, 0, 1, List.of(ByteBuffer.allocate(1)));
      assertThat(there.list("", null, 10).objects()).extracting("key").containsExactly("b");
    } finally {
      old.close();
    }
  }

  @Test
  @Tag("extended")
  void every_request_takes_at_least_the_latency() throws Exception {
    Duration latency = Duration.ofMillis(150);
    try (EmbeddedS3Server server =
            EmbeddedS3Server.start(
                EmbeddedS3Options.in(directory, "bucket").withSimulatedLink(latency, 0));
        S3ObjectStore store = open(server, "bucket")) {
      long start = System.nanoTime();
      BucketProbe.check(store, ""); // put, get, get, list, delete
      assertThat(Duration.ofNanos(System.nanoTime() - start))
          .isGreaterThanOrEqualTo(latency.multipliedBy(5));
      start = System.nanoTime();
      store.delete(List.of("a", "b"));
      assertThat(Duration.ofNanos(System.nanoTime() - start)).isGreaterThanOrEqualTo(latency);
    }
  }

  @Test
  void all_objects_share_the_line() throws Exception {
    EmbeddedS3Options options =
        EmbeddedS3Options.in(directory, "bucket").withSimulatedLink(Duration.ZERO, 1_000_000);
    try (EmbeddedS3Server server = EmbeddedS3Server.start(options);
        S3ObjectStore store = open(server, "bucket")) {
      long start = System.nanoTime();
      store.put("k", List.of(ByteBuffer.wrap(new byte[200_000]))).join();
      for (int i = 0; i < 2; i++) {
        store.get("k", 200_000, 0, 200_000, List.of(ByteBuffer.allocate(200_000)));
      }
      assertThat(Duration.ofNanos(System.nanoTime() - start))
          .isGreaterThanOrEqualTo(Duration.ofMillis(600));
    }
  }

  @Test
  void a_taken_port_is_named() throws Exception {
    EmbeddedS3Options options = EmbeddedS3Options.in(directory, "bucket");
    try (EmbeddedS3Server server = EmbeddedS3Server.start(options)) {
      int port = URI.create(server.endpoint()).getPort();
      assertThatThrownBy(() -> EmbeddedS3Server.start(options.listeningOn("127.0.0.1", port)))
          .isInstanceOf(IOException.class)
          .hasMessageContaining("127.0.0.1 port " + port)
          .hasMessageContaining("choose another");
    }
  }

  @Test
  void a_directory_that_cannot_be_is_named() throws Exception {
    Path file = Files.writeString(directory.resolve("file"), "x");
    assertThatThrownBy(() -> EmbeddedS3Server.start(EmbeddedS3Options.in(file, "bucket")))
        .isInstanceOf(IOException.class)
        .hasMessageContaining(file.toString())
        .hasMessageContaining("choose a writable directory");
    assertThatThrownBy(
            () -> EmbeddedS3Server.start(EmbeddedS3Options.in(file.resolve("below"), "bucket")))
        .isInstanceOf(IOException.class)
        .hasMessageContaining("choose a writable directory");
  }

  @Test
  @Tag("extended")
  void a_server_may_be_stopped_twice() throws Exception {
    EmbeddedS3Server server = EmbeddedS3Server.start(EmbeddedS3Options.in(directory, "bucket"));
    server.close();
    server.close();
  }
}
