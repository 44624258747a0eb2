package io.curvefs.cli.dump;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryObject;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ClientChoice;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The checks of commands that are given a copy of a file system's bucket. */
@Tag("extended")
class BucketCopyTest extends InspectionFixture {
  private static final String BUCKET = "own";
  private static final List<String> KEYS = List.of("--access-key=any", "--secret-key=any");

  private static MemoryS3Server home;
  private static MemoryS3Server far;

  @TempDir Path scratch;
  private String block = "";

  @BeforeAll
  static void startStores() throws IOException {
    home = MemoryS3Server.start();
    far = MemoryS3Server.start();
    home.bucket(BUCKET);
    far.bucket(BUCKET);
  }

  @AfterAll
  static void stopStores() {
    home.close();
    far.close();
  }

  /** Creates a file system with one block and a backup at home, and a copy of its objects. */
  @BeforeEach
  void createAndCopy() throws IOException {
    home.beforeRequest(request -> {});
    far.beforeRequest(request -> {});
    far.beforeBatchDelete(keys -> Map.of());
    fileSystem += "-own";
    succeeds(
        command(
            "fs", "create", fileSystem, "--bucket", BUCKET, at(home), KEYS, "--small-writes=off"));
    try (LocalMount own = new LocalMount(cluster, fileSystem);
        ObjectStore bucket =
            S3ObjectStore.open(home.location(BUCKET), S3ConnectionLimits.DEFAULTS)) {
      vfs = own.vfs;
      uuid = own.meta.fileSystem().getUuid();
      write(vfs.root(), "file", random(1, 100)); // this mount uploads to the cluster's own store
      block = own.objects.listAll(ObjectKeys.data(uuid)).get(0).key();
      bucket.putAndWait(block, List.of(ByteBuffer.wrap(random(1, 100))));
    }
    succeeds(command("fs", "backup", fileSystem));
    while (!tryCopyObjects()) {
      // The next listing has the heartbeat that has replaced the missing one.
    }
  }

  private static boolean tryCopyObjects() {
    for (String key : home.bucket(BUCKET).keys()) {
      MemoryObject object = home.bucket(BUCKET).get(key).orElse(null);
      if (object == null) {
        return false;
      }
      far.bucket(BUCKET).put(key, object.bytes(), object.metadata());
    }
    return true;
  }

  @Test
  void recovery_from_a_replica_needs_the_confirmation_that_replication_has_stopped()
      throws IOException {
    replicate(home, far);
    assertThat(succeeds(recover(at(far), "--dry-run")).err()).contains("--no-replication");
    try (LocalCluster next = newCluster()) {
      String meta = "--meta=" + next.addresses().get(0);
      fails(recover(at(far), meta, "--force"), home.endpoint(), "--no-replication");
      assertThat(revocations(far)).isEmpty();

      succeeds(recover(at(far), meta, "--force", "--no-replication"));
      assertThat(revocations(home)).isEmpty();
      assertThat(succeeds(recover(at(far), "--dry-run")).err()).doesNotContain("replication");
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void load_and_recover_detect_a_store_that_denies_batch_deletions(boolean isRecovery)
      throws IOException {
    Path dump = scratch.resolve("dump");
    succeeds(command("dump", fileSystem, dump));
    far.beforeBatchDelete(
        keys -> {
          throw new S3ErrorResponse(403, "AccessDenied");
        });
    try (LocalCluster next = newCluster()) {
      String meta = "--meta=" + next.addresses().get(0);
      Said said =
          isRecovery
              ? recover(at(far), meta, "--force", "--no-replication")
              : run(flat("load", fileSystem, dump, "--copy", meta, KEYS, at(far)));

      assertThat(succeeds(said).err()).contains("batch deletion failed");
      Said info = run(flat("fs", "info", fileSystem, "--json", meta));
      assertThat(info.json().get("batch_deletes").asBoolean()).isFalse();
    }
  }

  @Test
  void a_move_that_selects_the_sdk_checks_the_old_bucket_through_it() {
    home.clearRequests();

    succeeds(command("fs", "set", fileSystem, at(far), "--s3-client=sdk"));

    assertThat(home.requests())
        .filteredOn(request -> ObjectKeys.marker(uuid).equals(request.query().get("prefix")))
        .extracting(S3ClientChoice::of)
        .containsOnly(S3ClientChoice.SDK);
  }

  @Test
  void a_move_to_the_built_in_client_still_reads_the_old_bucket_through_the_sdk() {
    succeeds(command("fs", "set", fileSystem, "--s3-client=sdk"));
    home.clearRequests();

    succeeds(command("fs", "set", fileSystem, at(far), "--s3-client=builtin"));

    assertThat(home.requests())
        .filteredOn(
            request -> request.query().getOrDefault("prefix", "").startsWith(ObjectKeys.data(uuid)))
        .extracting(S3ClientChoice::of)
        .containsOnly(S3ClientChoice.SDK);
  }

  @Test
  void a_dry_run_reads_blocks_with_the_client_that_the_recovery_would_use() {
    succeeds(command("fs", "set", fileSystem, "--s3-client=sdk"));
    succeeds(command("fs", "backup", fileSystem));
    home.clearRequests();

    succeeds(recover(at(home), "--dry-run"));

    assertThat(home.requests())
        .filteredOn(request -> request.key().equals(block))
        .extracting(S3ClientChoice::of)
        .containsOnly(S3ClientChoice.SDK);
  }

  @Test
  void a_moved_bucket_is_not_taken_for_a_replica() {
    succeeds(command("fs", "set", fileSystem, at(far)));
    succeeds(command("fs", "backup", fileSystem));
    assertThat(succeeds(recover(at(far), "--dry-run")).err()).doesNotContain("replication");
  }

  @Test
  void another_address_of_the_bucket_is_not_loaded_as_a_copy() throws IOException {
    Path dump = scratch.resolve("dump");
    succeeds(command("dump", fileSystem, dump));
    try (LocalCluster next = newCluster()) {
      List<Object> load =
          List.of("load", fileSystem, dump, "--copy", "--meta=" + next.addresses().get(0));
      fails(run(flat(load, KEYS, otherAddressOfHome())), "under another address");
      assertThat(succeeds(run(flat(load, KEYS, at(far)))).err()).contains("replication");
    }
  }

  @Test
  void dry_runs_fail_for_objects_that_are_listed_but_cannot_be_read() {
    denyReadsOfBlock("InvalidObjectState"); // an archive tier that the listing does not show
    fails(recover(at(far), "--dry-run"), "1 archived");

    far.beforeRequest(request -> {});
    far.bucket(BUCKET).putArchived(block, random(1, 100), "DEEP_ARCHIVE");
    fails(
        recover(at(far), "--dry-run"),
        "1 archived",
        "/file",
        "'--dry-run --allow-missing' only lists");
    Said report = succeeds(recover(at(far), "--dry-run", "--allow-missing", "--json"));
    assertThat(report.json().get("archived_objects").asInt()).isOne();
  }

  @Test
  void a_synchronous_copy_in_either_direction_is_no_endpoint_of_a_site() {
    replicate(home, far);
    fails(addSite(at(far)), "is a copy");

    home.beforeRequest(request -> {});
    replicate(far, home);
    fails(addSite(at(far)), "is a copy");

    succeeds(addSite(otherAddressOfHome()));
  }

  @Test
  void a_replica_is_accepted_only_if_a_mount_could_read_it() {
    List<String> replica =
        List.of(
            "--replace",
            "--replica=s3://" + BUCKET,
            "--replica-endpoint=" + far.endpoint(),
            "--replica-access-key=any",
            "--replica-secret-key=any");
    assertThat(succeeds(addSite(replica)).err()).isEmpty();

    denyReadsOfBlock("AccessDenied");
    fails(addSite(replica), "cannot be read", "AccessDenied");

    far.beforeRequest(request -> {});
    MemoryBucket copy = far.bucket(BUCKET);
    copy.put(block, random(1, 100));
    fails(addSite(replica), "cannot be read", "x-amz-meta-crc32c");

    copy.putArchived(block, random(1, 100), "GLACIER");
    fails(addSite(replica), "archived");

    copy.delete(block);
    assertThat(succeeds(addSite(replica)).err()).contains("has no blocks");
  }

  /** Makes each new key appear in the second store before the first responds. */
  private static void replicate(MemoryS3Server from, MemoryS3Server to) {
    from.beforeRequest(
        request -> {
          if (request.method().equals("PUT")) {
            to.bucket(BUCKET).put(request.key(), new byte[1]);
          }
        });
  }

  private void denyReadsOfBlock(String code) {
    far.beforeRequest(
        request -> {
          if (request.isObjectRead() && request.key().equals(block)) {
            throw new S3ErrorResponse(403, code);
          }
        });
  }

  private List<String> revocations(MemoryS3Server server) {
    return server.bucket(BUCKET).keys().stream()
        .filter(key -> key.startsWith(uuid) && key.endsWith(".revoked"))
        .toList();
  }

  private LocalCluster newCluster() throws IOException {
    return LocalCluster.start(Files.createDirectory(scratch.resolve("next")), 1, 1);
  }

  private static String at(MemoryS3Server server) {
    return "--endpoint=" + server.endpoint();
  }

  private static String otherAddressOfHome() {
    return at(home).replace("127.0.0.1", "localhost");
  }

  private Said recover(Object... options) {
    return run(flat("recover", "s3://" + BUCKET + "/" + uuid, fileSystem, KEYS, List.of(options)));
  }

  private Said addSite(Object options) {
    return command("site", "add", "oslo", "--fs", fileSystem, options);
  }

  private static Said command(Object... arguments) {
    return curvefs(flat(arguments));
  }

  private static Object[] flat(Object... arguments) {
    return Stream.of(arguments)
        .flatMap(one -> one instanceof List<?> list ? list.stream() : Stream.of(one))
        .toArray();
  }

  private static Said succeeds(Said said) {
    assertThat(said.exit()).as(said.err()).isZero();
    return said;
  }

  private static void fails(Said said, String... words) {
    assertThat(said.exit()).as(said.out()).isOne();
    assertThat(said.err()).contains(words);
  }
}
