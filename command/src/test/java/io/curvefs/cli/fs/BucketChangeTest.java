package io.curvefs.cli.fs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.fs.BucketCatchUp;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.mount.BucketLocationSupplier;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.TrackedObjectStore;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** {@code fs set} changes the bucket's settings while a mount uploads blocks. */
class BucketChangeTest extends InspectionFixture {
  private MemoryS3Server s3;
  private String name;
  private MetaClient meta;
  private ObjectStore objects;

  @BeforeEach
  void connect() throws IOException {
    s3 = MemoryS3Server.start();
    s3.bucket("old");
    name = fileSystem + "-changed";
    succeeds(
        "fs",
        "create",
        name,
        "--bucket=old",
        "--endpoint=" + s3.endpoint(),
        "--access-key=a",
        "--secret-key=b");
    meta = cluster.connect(name);
    BucketLocationSupplier location = new BucketLocationSupplier(meta::fileSystem);
    objects =
        TrackedObjectStore.following(
            S3ObjectStore.open(location, S3ConnectionLimits.DEFAULTS),
            location,
            meta.runningWork());
  }

  @AfterEach
  void disconnect() {
    objects.close();
    meta.close();
    s3.close();
  }

  private static void succeeds(Object... arguments) {
    Said said = curvefs(arguments);
    assertThat(said.exit()).as(said.err()).isZero();
    assertThat(said.err()).doesNotContain("confirm");
  }

  private String upload(long slice) throws IOException {
    String key = ObjectKeys.block(meta.fileSystem().getUuid(), slice, 0, 1);
    objects.putAndWait(key, List.of(ByteBuffer.allocate(1)));
    return key;
  }

  @Test
  void every_object_after_sse_is_encrypted() throws IOException {
    succeeds("fs", "set", name, "--sse=AES256");
    s3.clearRequests();

    upload(1);

    assertThat(s3.writeRequests())
        .isNotEmpty()
        .allMatch(request -> request.headers().containsKey("x-amz-server-side-encryption"));
  }

  @Test
  void blocks_that_are_written_around_a_move_reach_the_copy() throws IOException {
    s3.bucket("copy").put(ObjectKeys.marker(meta.fileSystem().getUuid()), "{}");
    List<String> keys = new ArrayList<>();
    // The check of the copy samples other prefixes than those of these blocks.
    for (long slice = 1; keys.size() < 3; slice++) {
      String key = ObjectKeys.block(meta.fileSystem().getUuid(), slice, 0, 1);
      if (!key.matches(".*/data/.0/.*")) {
        keys.add(upload(slice));
      }
    }

    succeeds("fs", "set", name, "--bucket=copy");
    keys.add(upload(1000));

    try (ObjectStore copy = S3ObjectStore.open(s3.location("copy"), S3ConnectionLimits.DEFAULTS)) {
      assertThat(copy.listAll(ObjectKeys.data(meta.fileSystem().getUuid())))
          .extracting(object -> object.key())
          .containsExactlyInAnyOrderElementsOf(keys);
    }
  }

  @Test
  @Timeout(50) // less than the timeout of an ordinary request
  void a_new_address_that_only_the_metaservers_reach_does_not_stall_the_command()
      throws IOException {
    ObjectStoreConfig before = meta.fileSystem().getObjectStore();
    ObjectStoreConfig after =
        before.toBuilder().setEndpoint("http://127.0.0.1:" + FreePorts.pair()).build();
    s3.clearRequests();

    BucketCatchUp.run(name, meta.fileSystem().getUuid(), before, after);

    assertThat(s3.requests()).noneMatch(request -> request.toString().contains("/data/"));
  }

  @Test
  void an_upload_to_the_old_bucket_is_outdated_work_until_it_ends() throws Exception {
    s3.bucket("copy").put(ObjectKeys.marker(meta.fileSystem().getUuid()), "{}");
    CompletableFuture<Boolean> arrived = new CompletableFuture<>();
    CompletableFuture<Boolean> released = new CompletableFuture<>();
    s3.beforeRequest(
        request -> {
          if (request.method().equals("PUT") && request.toString().contains("slow-object")) {
            arrived.complete(true);
            released.join();
          }
        });
    CompletableFuture<Void> put = objects.put("slow-object", List.of(ByteBuffer.allocate(1)));
    arrived.get();
    AtomicBoolean wasAwaited = new AtomicBoolean();
    meta.onSettings(
        () -> {
          wasAwaited.compareAndSet(false, !meta.runningWork().outdatedWorkEnded().isDone());
          released.complete(true);
          return released;
        });

    succeeds("fs", "set", name, "--bucket=copy");

    assertThat(wasAwaited).isTrue();
    assertThat(put).isCompleted();
  }
}
