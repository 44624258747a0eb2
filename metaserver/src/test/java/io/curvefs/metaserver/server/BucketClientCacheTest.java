package io.curvefs.metaserver.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.embedded.EmbeddedS3Options;
import io.curvefs.objectstore.embedded.EmbeddedS3Server;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("extended")
class BucketClientCacheTest {
  private static final String UUID = "01234567-89ab-cdef-0123-456789abcdef";

  private static ObjectStoreConfig at(String endpoint, String bucket) {
    return ObjectStoreConfig.newBuilder()
        .setBucket(bucket)
        .setEndpoint(endpoint)
        .setRegion("us-east-1")
        .setAccessKey("a")
        .setSecretKey("b")
        .setUploadChecksum(true) // which the embedded server accepts
        .build();
  }

  private static FileSystem in(ObjectStoreConfig store) {
    return FileSystem.newBuilder().setName("train").setUuid(UUID).setObjectStore(store).build();
  }

  /** Loads the client's and server's classes outside the 5-second timeout of a bucket probe. */
  @BeforeAll
  static void loadClasses(@TempDir Path directory) throws Exception {
    try (EmbeddedS3Server server = EmbeddedS3Server.start(EmbeddedS3Options.in(directory, "old"));
        BucketClientCache buckets =
            new BucketClientCache(ServerEnvironment.SYSTEM, () -> "cluster")) {
      ObjectStore store = buckets.of(in(at(server.endpoint(), "old")));
      store.putAndWait("first", List.of(ByteBuffer.allocate(1)));
      assertThat(store.list("", null, 1).objects()).hasSize(1);
    }
  }

  @Test
  void a_file_system_moves_only_to_where_its_objects_are(@TempDir Path directory) throws Exception {
    try (EmbeddedS3Server server =
            EmbeddedS3Server.start(EmbeddedS3Options.in(directory, "old", "copy"));
        BucketClientCache buckets =
            new BucketClientCache(ServerEnvironment.SYSTEM, () -> "cluster")) {
      FileSystem train = in(at(server.endpoint(), "old"));
      assertThat(buckets.claim(train)).isEqualTo(train.getObjectStore());
      assertThat(buckets.verifyNewLocation(train, train.getObjectStore()))
          .isEqualTo(train.getObjectStore());
      ObjectStoreConfig next = at(server.endpoint(), "copy");
      assertThatThrownBy(() -> buckets.verifyNewLocation(train, next))
          .hasMessageContainingAll("/copy", "no objects of file system 'train'", "it is empty");

      List<ByteBuffer> body = List.of(ByteBuffer.allocate(7));
      ObjectStore old = buckets.of(train);
      ObjectStore copy = buckets.of(in(next));
      copy.putAndWait("something/else", body);
      assertThatThrownBy(() -> buckets.verifyNewLocation(train, next))
          .hasMessageContaining("something/");
      String block =
          LongStream.range(0, 10_000)
              .mapToObj(slice -> ObjectKeys.block(UUID, slice, 0, 7))
              .filter(key -> key.startsWith(ObjectKeys.data(UUID) + "60/")) // is looked at
              .findFirst()
              .orElseThrow();
      old.putAndWait(block, body);
      copy.putAndWait(ObjectKeys.marker(UUID), body);
      assertThatThrownBy(() -> buckets.verifyNewLocation(train, next))
          .hasMessageContainingAll("incomplete copy", block);
      copy.putAndWait(block, List.of(ByteBuffer.allocate(3)));
      assertThatThrownBy(() -> buckets.verifyNewLocation(train, next))
          .hasMessageContainingAll("cannot be read", block);
      copy.delete(List.of(block));
      copy.putAndWait(block, body);
      assertThat(buckets.verifyNewLocation(train, next)).isEqualTo(next);
    }
  }

  @Test
  void short_and_empty_pages_hide_no_object_that_a_copy_lacks() throws Exception {
    ObjectStore old = new MemoryObjectStore();
    ObjectStore copy = new MemoryObjectStore();
    String directory = ObjectKeys.data(UUID) + "00/";
    for (String key : List.of(directory + "a", directory + "b")) {
      old.putAndWait(key, List.of(ByteBuffer.allocate(1)));
      copy.putAndWait(key, List.of(ByteBuffer.allocate(1)));
    }
    copy.delete(List.of(directory + "b"));
    FileSystem train = in(at("http://old.test", "old"));

    assertThatThrownBy(
            () -> new BucketContentCheck(train, "the copy", copy).requireSample(old, directory))
        .hasMessageContainingAll("incomplete copy", directory + "b");
  }

  @Test
  void an_endpoint_that_never_answers_is_named_within_10_s() throws Exception {
    try (ServerSocket silent = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        BucketClientCache buckets =
            new BucketClientCache(ServerEnvironment.SYSTEM, () -> "cluster")) {
      String endpoint = "http://127.0.0.1:" + silent.getLocalPort();
      long start = System.nanoTime();
      assertThatThrownBy(() -> buckets.claim(in(at(endpoint, "bucket"))))
          .hasMessageContaining(endpoint);
      assertThat(Duration.ofNanos(System.nanoTime() - start)).isLessThan(Duration.ofSeconds(10));
    }
  }
}
