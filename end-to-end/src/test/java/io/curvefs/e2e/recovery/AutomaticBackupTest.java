package io.curvefs.e2e.recovery;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Scrape;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.metaserver.backup.BackupReader;
import io.curvefs.metaserver.backup.BucketBackups;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.objectstore.BackupKeys;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.proto.BackupManifest;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.KeyMaterial;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Backups that a real metaserver writes to S3. */
@Timeout(300)
@Tag("extended")
class AutomaticBackupTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(90);

  private static Cluster cluster;

  private MemoryS3Server s3;
  private ObjectStore store;

  @BeforeAll
  static void startCluster() {
    cluster = new Cluster(1);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void startStore() throws IOException {
    s3 = MemoryS3Server.start();
    s3.bucket("data");
    s3.denyWrites("SECRET-3");
    store = S3ObjectStore.open(s3.location("data"), S3ConnectionLimits.DEFAULTS);
  }

  @AfterEach
  void stopStore() {
    store.close();
    s3.close();
  }

  private BucketBackups create(Cluster in, String name, String... options) {
    tryCreate(in, name, options).ok();
    return new BucketBackups(store, json(in.fs("info", name, "--json")).get("uuid").asString());
  }

  private Shell.Result tryCreate(Cluster in, String name, String... options) {
    Stream<String> usual =
        Stream.of(
            "create",
            name,
            "--bucket=data",
            "--endpoint=" + s3.endpoint(),
            "--access-key=SECRET-1",
            "--secret-key=SECRET-2",
            "--share-keys");
    return in.fs(Stream.concat(usual, Stream.of(options)).toArray());
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.ok().out());
  }

  private static JsonNode info(String name) {
    return json(cluster.fs("info", name, "--json"));
  }

  private static double gauge(String metric, String name) {
    return Scrape.of(cluster.metrics(1)).samples().entrySet().stream()
        .filter(
            sample ->
                sample.getKey().startsWith(metric + "{")
                    && sample.getKey().contains('"' + name + '"'))
        .mapToDouble(Map.Entry::getValue)
        .findAny()
        .orElse(-1);
  }

  @Test
  void backups_run_unattended_are_thinned_and_go_with_the_file_system() throws IOException {
    BucketBackups bucket = create(cluster, "hourly", "--sse=s3");
    assertThat(cluster.members().out())
        .contains("last backup of 'hourly': none in the bucket (every 1h); manual: none recorded");
    for (String key : List.of("20260101T000000.000Z/000000", "20260101T000100.000Z/manifest")) {
      store.putAndWait(ObjectKeys.backups(bucket.uuid()) + key, List.of(ByteBuffer.allocate(1)));
    }
    s3.clearRequests();

    cluster.fs("set", "hourly", "--backup-interval=1s").ok();
    Await.until("a backup", TIMEOUT, () -> info("hourly").has("backup_age_seconds"));
    cluster.fs("set", "hourly", "--backup-interval=2h").ok();
    for (int i = 0; i < 7; i++) {
      cluster.fs("backup", "hourly").ok();
    }

    // the newest four, and the first of each hour
    assertThat(bucket.listAll()).hasSizeBetween(5, 6).allMatch(BucketBackups.Listed::isComplete);
    assertThat(s3.requests())
        .filteredOn(request -> request.method().equals("PUT"))
        .isNotEmpty()
        .allMatch(request -> request.headers().containsKey("x-amz-server-side-encryption"));
    assertThat(cluster.members().out())
        .containsPattern("last backup of 'hourly': \\d+s ago in the bucket");
    Await.until(
        "the metrics", TIMEOUT, () -> gauge("curvefs_backup_interval_seconds", "hourly") == 7200);

    cluster.fs("delete", "hourly", "--yes").ok();
    // A store that closes during the deletion would block the next test's 'fs create'.
    Await.until("the deletion", TIMEOUT, () -> !cluster.fs("list").ok().out().contains("hourly"));
    Await.until("an empty bucket", TIMEOUT, () -> store.list("", null, 1).objects().isEmpty());
    Await.until("no metrics", TIMEOUT, () -> gauge("curvefs_backup_age_seconds", "hourly") < 0);
  }

  @Test
  void a_backup_has_the_files_but_no_secret_and_survives_gc(@TempDir Path directory)
      throws IOException {
    BucketBackups bucket =
        create(
            cluster, "train", "--read-only-access-key=SECRET-3", "--read-only-secret-key=SECRET-4");
    create(cluster, "neighbour");
    cluster.members("token", "create", "--fs=train", "--note=SECRET-5", "--share-keys").ok();
    Mount mount = cluster.mount("train");
    Shell.bash(mount.root(), "head -c 1M /dev/urandom > checkpoint-1");
    mount.unmount();

    String name = json(cluster.fs("backup", "train", "--json")).get("backup").asString();
    InProcessCommand.curvefs(
            "gc", "train", "--delete", "--age=1s", "--force", "--meta", cluster.addresses())
        .ok();
    cluster.fsck("train").ok();

    BucketBackups.Listed backup = bucket.list().get(0);
    BackupManifest manifest = bucket.manifest(backup);
    assertThat(backup.name()).isEqualTo(name);
    assertThat(manifest.getInodes()).isEqualTo(2);
    try (InputStream in = bucket.open(backup)) {
      assertThat(
              ByteString.readFrom(in)
                  .concat(manifest.toByteString())
                  .toString(StandardCharsets.ISO_8859_1))
          .contains("checkpoint-1")
          .doesNotContain("SECRET", "neighbour", clusterKey(directory.resolve("manual")));
    }
    assertThat(info("neighbour").has("backup_time")).as("a manual backup counts").isTrue();
    cluster.fs("backup", "train").ok();
    assertThat(cluster.members().out())
        .containsPattern("'neighbour': none in the bucket .every 1h.; manual: \\w+ ago")
        .containsPattern("'train': \\w+ ago in the bucket .every 1h.; manual: \\w+ ago");
  }

  @Test
  void a_later_history_stops_backups_and_gc_until_an_admin_chooses() throws IOException {
    String uuid = create(cluster, "forked").uuid();
    String own = json(cluster.fs("backup", "forked", "--json")).get("backup").asString();
    BackupKeys keys = new BackupKeys(uuid);
    String later = BackupKeys.nameAt(BackupKeys.timeOf(own).plusSeconds(600));
    store.putAndWait(keys.manifest(later), List.of(ByteBuffer.allocate(1)));

    assertThat(cluster.fs("backup", "forked").err()).contains("a later history", later);
    assertThat(
            InProcessCommand.curvefs("gc", "forked", "--delete", "--meta", cluster.addresses())
                .err())
        .contains("a later history");
    assertThat(cluster.members().ok().out())
        .contains("--keep-this-state", "--keep-objects", "curvefs recover s3://data " + uuid);
    Await.until("the metric", TIMEOUT, () -> gauge("curvefs_backup_later_history", "forked") == 1);

    cluster.fs("backup", "forked", "--keep-this-state").ok();
    assertThat(info("forked").has("later_backup")).isFalse();
    Shell.Result list =
        InProcessCommand.curvefs(
            "recover",
            "s3://data",
            "--endpoint=" + s3.endpoint(),
            "--access-key=a",
            "--secret-key=s");
    assertThat(list.ok().out().lines().skip(1).limit(3))
        .satisfiesExactly(
            newest -> assertThat(newest).contains("resumed from"),
            discarded -> assertThat(discarded).contains(later),
            first -> assertThat(first).contains(own, "created"));

    cluster.fs("delete", "forked", "--keep-objects", "--yes").ok();
    Await.until("the deletion", TIMEOUT, () -> cluster.fs("info", "forked").exit() != 0);
    assertThat(tryCreate(cluster, "forked").ok().err())
        .contains("curvefs recover s3://data " + uuid);
    assertThat(tryCreate(cluster, "unrelated").ok().err()).doesNotContain("recover");
  }

  private static String clusterKey(Path file) throws IOException {
    InProcessCommand.curvefs("backup", file, "--meta", cluster.addresses()).ok();
    try (InputStream in = Files.newInputStream(file)) {
      BackupReader reader = new BackupReader(in, "manual");
      while (true) {
        for (BackupRow row : Objects.requireNonNull(reader.next()).getRowsList()) {
          if (row.getKey().equals(ByteString.copyFrom(RowKeys.clusterKey()))) {
            return KeyMaterial.parseFrom(row.getValue())
                .getSecret()
                .toString(StandardCharsets.ISO_8859_1);
          }
        }
      }
    }
  }

  @Test
  void a_backup_holds_its_objects_until_the_next_manifest_is_written() throws IOException {
    String data = ObjectKeys.data(create(cluster, "rotated").uuid());
    Mount mount = cluster.mount("rotated");
    Shell.bash(mount.root(), "head -c 1M /dev/urandom > checkpoint");
    cluster.fs("backup", "rotated").ok();
    Shell.bash(mount.root(), "rm checkpoint");
    mount.unmount();
    Await.until("held objects", TIMEOUT, () -> info("rotated").get("held_bytes").asLong() > 0);
    assertThat(store.list(data, null, 1).objects()).isNotEmpty();

    JsonNode first = info("rotated").get("backup_time");
    List<JsonNode> newestDuringManifest = new CopyOnWriteArrayList<>();
    s3.beforeRequest(
        request -> {
          if (request.key().endsWith("/manifest")) {
            newestDuringManifest.add(info("rotated").get("backup_time"));
          }
        });
    cluster.fs("backup", "rotated").ok();

    assertThat(newestDuringManifest).containsOnly(first);
    Await.until("the release", TIMEOUT, () -> store.list(data, null, 1).objects().isEmpty());
  }

  @Test
  @Tag("long")
  void a_failing_backup_is_reported_but_does_not_block_a_rolling_restart() {
    create(cluster, "denied");
    cluster.fs("backup", "denied").ok();
    s3.denyWrites();

    Shell.Result failed = cluster.fs("backup", "denied");
    assertThat(failed.exit()).isOne();
    assertThat(failed.err()).contains("the backup of 'denied' failed");
    assertThat(info("denied").get("backup_error").asString()).isNotEmpty();
    assertThat(cluster.members().ok().out()).contains("healthy; the backup of 'denied' failed");

    cluster.fs("set", "denied", "--backup-interval=1s").ok();
    Await.until(
        "an overdue backup", TIMEOUT, () -> info("denied").get("backup_age_seconds").asInt() > 2);
    assertThat(json(cluster.members("--json")).at("/0/backups").values())
        .filteredOn(backup -> backup.get("file_system").asString().equals("denied"))
        .singleElement()
        .matches(backup -> backup.get("backup_age_seconds").asInt() > 2)
        .matches(backup -> !backup.get("backup_error").asString().isEmpty());
    assertThat(cluster.fs("set", "denied", "--backup-interval=7d").ok().err())
        .contains("--hold-limit");
  }

  @Test
  @Tag("long")
  void a_file_system_that_is_deleted_during_its_backup_leaves_no_object() throws IOException {
    create(cluster, "doomed");
    s3.beforeRequest(
        request -> {
          if (request.method().equals("PUT") && request.key().endsWith("/000000")) {
            cluster.fs("delete", "doomed", "--yes").ok();
            Await.until("the deletion", TIMEOUT, () -> cluster.fs("info", "doomed").exit() != 0);
          }
        });
    cluster.fs("set", "doomed", "--backup-interval=1s").ok();

    Await.until(
        "the failure",
        TIMEOUT,
        () -> cluster.metaserver(1).log().contains("the backup of 'doomed' failed"));
    assertThat(store.list("", null, 10).objects()).isEmpty();
  }

  @Test
  @Tag("long")
  void the_next_leader_repeats_the_backup_of_a_killed_one() throws IOException {
    try (Cluster three = new Cluster(3)) {
      Await.until("health", TIMEOUT, () -> three.members().exit() == 0);
      BucketBackups bucket = create(three, "train");
      AtomicBoolean killed = new AtomicBoolean();
      s3.beforeRequest(
          request -> {
            if (request.key().endsWith("/000000") && !killed.getAndSet(true)) {
              int leader =
                  IntStream.rangeClosed(1, 3)
                      .filter(
                          id ->
                              Scrape.of(three.metrics(id)).samples().entrySet().stream()
                                  .anyMatch(
                                      sample ->
                                          sample
                                                  .getKey()
                                                  .startsWith("curvefs_raft_leader{group=\"0\"")
                                              && sample.getValue() == 1))
                      .findAny()
                      .orElseThrow();
              s3.bucket("data").put(request.key(), "abandoned");
              three.metaserver(leader).kill();
              throw new IOException("the sender was killed");
            }
          });

      three.fs("backup", "train").ok();

      assertThat(
              s3.requests().stream()
                  .map(LoggedS3Request::key)
                  .filter(key -> key.endsWith("/000000"))
                  .distinct())
          .hasSizeGreaterThan(1);
      assertThat(bucket.list()).hasSize(1);
    }
  }
}
