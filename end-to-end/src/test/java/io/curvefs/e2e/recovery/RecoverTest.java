package io.curvefs.e2e.recovery;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Recovers file systems in a new cluster, with nothing but their bucket. */
@Tag("extended")
@Timeout(400)
class RecoverTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final String DESCRIBE =
      "find . -printf '%p %y %m %U %n %s %T@ %l\\n' | sort; find . -type f -exec md5sum {} + | sort";

  private static MemoryS3Server s3;
  private static Cluster old;
  private static Cluster next;

  private final CountDownLatch release = new CountDownLatch(1);

  /** The name of the test's file system and of its bucket. */
  private String name = "";

  @BeforeAll
  static void start() throws IOException {
    s3 = MemoryS3Server.start();
    old = new Cluster(1);
    next = new Cluster(1);
  }

  @AfterAll
  static void stop() {
    old.close();
    next.close();
    s3.close();
  }

  @AfterEach
  void releaseRequests() {
    s3.beforeRequest(request -> {});
    release.countDown();
  }

  @Test
  void a_rotated_checkpoint_is_readable_after_all_metadata_is_destroyed() {
    Mount before = create("rotating", "--backup-interval=2h");
    s3.bucket("dataset").put("v1/sample", "imported");
    InProcessCommand.curvefs(
            "import",
            "s3://dataset/v1",
            before.path("data"),
            "--endpoint=" + s3.endpoint(),
            "--access-key=source",
            "--secret-key=source")
        .ok();
    Shell.bash(before.root(), "mkdir ckpt; head -c 5M /dev/urandom > ckpt/step1");
    run(old, "quota", "set", name, "/ckpt", "--bytes", "1G").ok();
    run(old, "quota", "set", name, "--user", "61001", "--bytes", "1G").ok();
    before.awaitSmallWrites();
    holdPuts("_0_11");
    Shell.bash(before.root(), "echo ckpt/step1 > latest");
    run(old, "fs", "backup", name).ok();
    String described = Shell.bash(before.root(), DESCRIBE);
    String quotas = run(old, "quota", "list", name).ok().out();
    String owners = run(old, "quota", "list", name, "--owners").ok().out();
    Shell.bash(
        before.root(),
        "cd ckpt; head -c 200002 /dev/urandom > step2; rm step1; head -c 200003 /dev/urandom > step3; rm step2");
    Await.until("the deletion of step2", TIMEOUT, () -> keys("_200002").isEmpty());
    before.kill();
    loseOldCluster();
    Shell.run("rm", "-r", old.dataDirectory(1)).ok();
    s3.beforeRequest(request -> {});
    assertThat(keys("_0_11")).isEmpty();

    assertThat(recover().ok().out()).contains(name, backups().get(0));
    JsonNode report = json(recover(name, "--json"));

    assertThat(report.get("backed_up").asBoolean()).isTrue();
    assertThat(backups()).hasSize(2);
    assertThat(report.at("/sources_without_keys/0/url").asString()).isEqualTo("s3://dataset/v1/");
    run(next, "source", "set", name, "s3://dataset/v1/", bucketOptions()).ok();
    Mount after = next.mount(name, "cache_size=0");
    assertThat(Shell.bash(after.root(), DESCRIBE)).contains("step1").isEqualTo(described);
    assertThat(run(next, "quota", "list", name).ok().out()).isEqualTo(quotas);
    run(next, "quota", "check", name).ok(); // waits for the count
    assertThat(run(next, "quota", "list", name, "--owners").ok().out())
        .contains("user 61001")
        .isEqualTo(owners);
    assertThat(
            json(run(next, "fs", "info", name, "--json"))
                .findValue("backup_interval_seconds")
                .asInt())
        .isEqualTo(7200);
    run(next, "fsck", name, "--read").ok();
    Shell.bash(after.root(), "head -c 200004 /dev/urandom > ckpt/step4");
    assertThat(sessionOf("_200004")).isGreaterThan(sessionOf("_200003") + 10_000);
    after.unmount();
    assertThat(recover(name).oneLineError()).contains("in this cluster owns");
  }

  @Test
  @Tag("long")
  void a_running_cluster_loses_its_file_system_only_by_force_and_then_deletes_nothing() {
    Mount before = create("running");
    Shell.bash(before.root(), "head -c 200001 /dev/urandom > file");
    run(old, "fs", "backup", name).ok();
    before.awaitSmallWrites();
    s3.beforeRequest(
        request -> {
          if (request.key().endsWith("_0_11")) {
            throw new S3ErrorResponse(403, "AccessDenied", "keeps the small write in the backlog");
          }
        });
    Shell.bash(before.root(), "echo 0123456789 > newer");

    CompletableFuture<Shell.Result> refused =
        CompletableFuture.supplyAsync(
            () ->
                Shell.run(
                    LocalClusterArguments.line(
                            Checkout.CURVEFS, recoverArguments(name), "--meta", next.addresses())
                        .toArray()),
            task -> new Thread(task).start());
    Await.until(
        "the refusal",
        TIMEOUT,
        () -> {
          s3.bucket(name).put(keys(".heartbeat").get(0), "\0"); // sooner than the cluster would
          return refused.isDone();
        });
    assertThat(refused.join().err()).contains("is still using", "--force");
    assertThat(keys(".revoked")).isEmpty();

    recover(name, "--force", "--as", "renamed").ok();

    List<String> backups = backups();
    assertThat(run(old, "fs", "backup", name).oneLineError()).contains("recovered");
    assertThat(run(old, "gc", name, "--delete").exit()).isNotZero();
    old.metaserver(1).kill();
    old.startMetaserver(1);
    Await.until(
        "the end of the old mount's writes",
        TIMEOUT,
        () -> Shell.tryBash(before.root(), "touch more").exit() != 0);
    assertThat(before.log()).contains("was recovered in another cluster");
    before.kill();
    s3.beforeRequest(request -> {});
    Path dump = old.directory().resolve("newer.jsonl");
    run(old, "dump", name, dump).ok();
    run(old, "fs", "delete", name, "--yes").ok();
    Await.until("the deletion", TIMEOUT, () -> run(old, "fs", "info", name).exit() != 0);
    assertThat(backups()).isEqualTo(backups);
    assertThat(keys("_200001")).hasSize(1);
    run(next, "fsck", "renamed", "--read").ok();

    run(old, "load", name, dump, "--take-over", bucketOptions()).ok();
    assertThat(keys("_0_11")).hasSize(1);
    assertThat(run(next, "fs", "backup", "renamed").oneLineError()).contains("recovered");
  }

  @Test
  void snapshots_and_encryption_survive_a_recovery() {
    Mount before = create("versions", "--sse=s3");
    Shell.bash(
        before.root(),
        "mkdir -p set/sub; cd set; head -c 200001 /dev/urandom > kept; ln kept sub/link; ln -s kept symlink;"
            + " setfacl -m u:7:r kept; setfattr -n user.a -v b kept; head -c 200002 /dev/urandom > changed");
    InProcessCommand.curvefs("snapshot", "create", before.path("set"), "v1").ok();
    Shell.bash(before.root(), "echo new > set/changed");
    String described = Shell.bash(before.root(), DESCRIBE);
    String saved = Shell.bash(before.path("set.snapshots"), DESCRIBE);
    String listed =
        InProcessCommand.curvefs("snapshot", "list", before.path("set"), "--json")
            .ok()
            .out()
            .replace(before.root().toString(), "");
    before.unmount();
    run(old, "fs", "backup", name).ok();
    loseOldCluster();
    s3.clearRequests();

    recover(name).ok();

    Mount after = next.mount(name, "cache_size=0");
    Path set = after.path("set");
    assertThat(Shell.bash(after.path("set.snapshots"), DESCRIBE)).isEqualTo(saved);
    assertThat(Shell.bash(after.root(), DESCRIBE)).isEqualTo(described);
    assertThat(
            InProcessCommand.curvefs("snapshot", "list", set, "--json")
                .ok()
                .out()
                .replace(after.root().toString(), ""))
        .isEqualTo(listed);
    assertThat(InProcessCommand.curvefs("snapshot", "diff", set, "v1").ok().out())
        .isEqualTo("M changed\n");
    assertThat(Shell.tryBash(after.root(), "rm set.snapshots/v1/kept").err()).contains("Read-only");
    InProcessCommand.curvefs("snapshot", "delete", set, "v1").ok();
    after.unmount();
    Await.until(
        "the deletion of the snapshot's own object",
        TIMEOUT,
        () -> run(next, "fs", "backup", name).exit() == 0 && keys("_200002").isEmpty());
    run(next, "fsck", name, "--read").ok();
    assertThat(s3.requests())
        .filteredOn(request -> request.method().equals("PUT") && request.bucket().equals(name))
        .isNotEmpty()
        .allMatch(request -> request.headers().containsKey("x-amz-server-side-encryption"));
  }

  @Test
  @Tag("long")
  void a_damaged_backup_names_an_older_one_whose_deleted_objects_are_reported() throws IOException {
    Mount before = create("damaged");
    assertThat(recover(name).oneLineError()).contains("has no backup in the bucket");
    Shell.bash(before.root(), "head -c 200001 /dev/urandom > gone; echo kept > kept");
    run(old, "fs", "backup", name).ok();
    Shell.bash(before.root(), "rm gone");
    before.unmount();
    Await.until(
        "the deletion",
        TIMEOUT,
        () -> run(old, "fs", "backup", name).exit() == 0 && keys("_200001").isEmpty());
    List<String> backups = backups();
    String oldest = backups.get(backups.size() - 1);
    s3.clearRequests();
    Path profiles =
        Files.writeString(
            old.directory().resolve("aws-config"),
            "[profile audit]\naws_access_key_id=any\naws_secret_access_key=any\n");
    Shell.Result dryRun =
        Shell.run(
            "env",
            "AWS_CONFIG_FILE=" + profiles,
            Checkout.CURVEFS,
            "recover",
            name,
            name,
            "--endpoint=" + s3.endpoint(),
            "--profile=audit",
            "--dry-run");
    assertThat(dryRun.ok().out()).contains("would recover");
    assertThat(s3.writeRequests()).noneMatch(request -> request.key().contains("probe-"));

    for (String object : List.of("/000000", "/manifest")) {
      String key = keys(backups.get(0) + object).get(0);
      byte[] bytes = s3.bucket(name).get(key).orElseThrow().bytes();
      bytes[bytes.length / 2] ^= 1;
      s3.bucket(name).put(key, bytes);
      assertThat(recover(name, "--force").oneLineError()).contains("--backup " + backups.get(1));
    }
    assertThat(recover(name, "--force", "--backup", oldest).oneLineError())
        .contains("/gone", "--allow-missing");
    assertThat(keys(".revoked")).isEmpty();
    JsonNode report =
        json(recover(name, "--dry-run", "--backup", oldest, "--allow-missing", "--json"));
    assertThat(report.get("incomplete_files").toString()).isEqualTo("[\"/gone\"]");
    assertThat(recover("other").oneLineError()).contains("has no file system 'other'");
    assertThat(recover("--force").oneLineError()).contains("add its name");
  }

  @Test
  @Tag("long")
  void a_killed_recovery_can_be_repeated_and_holds_the_backup_until_it_has_its_own()
      throws Exception {
    Mount before = create("killed");
    Shell.bash(before.root(), "head -c 200001 /dev/urandom > file");
    before.unmount();
    run(old, "fs", "backup", name).ok();
    assertThat(recover(name).err()).as("the cluster's own heartbeat").contains("is still using");
    loseOldCluster();

    killRecoveryAt(".revoked");
    assertThat(run(next, "fs", "list").ok().out()).contains("loading-");
    killRecoveryAt("/000000");
    // Ends the backup, which would otherwise suspend the collection of all garbage.
    next.metaserver(1).kill();
    next.startMetaserver(1);

    Mount after = next.mount(name, "cache_size=0");
    Shell.bash(after.root(), "rm file; head -c 200002 /dev/urandom > later; rm later");
    Await.until("the deletion of the later file", TIMEOUT, () -> keys("_200002").isEmpty());
    after.unmount();
    assertThat(backups()).hasSize(1);
    assertThat(keys("_200001")).hasSize(1);
    s3.beforeRequest(request -> {});
    run(next, "fs", "backup", name).ok();
    Await.until("the release of the old backup", TIMEOUT, () -> keys("_200001").isEmpty());
  }

  private void killRecoveryAt(String suffix) throws Exception {
    AtomicBoolean reached = holdPuts(suffix);
    ProcessBuilder command =
        new ProcessBuilder(
            LocalClusterArguments.line(
                Checkout.CURVEFS, recoverArguments(name), "--meta", next.addresses()));
    command.environment().put("CURVEFS_JAVA_FLAGS", "-Djava.io.tmpdir=" + next.directory());
    Process process = command.redirectError(ProcessBuilder.Redirect.INHERIT).start();
    try {
      Await.until("a PUT of " + suffix, TIMEOUT, reached::get);
    } finally {
      process.destroyForcibly().waitFor();
    }
  }

  /** Delays matching PUTs until the test ends, and reports whether one has arrived. */
  private AtomicBoolean holdPuts(String suffix) {
    AtomicBoolean reached = new AtomicBoolean();
    s3.beforeRequest(
        request -> {
          if (request.method().equals("PUT") && request.key().endsWith(suffix)) {
            reached.set(true);
            release.await();
          }
        });
    return reached;
  }

  private Mount create(String fileSystem, String... options) {
    name = fileSystem;
    s3.bucket(name);
    if (!old.metaserver(1).isAlive()) {
      old.startMetaserver(1);
    }
    run(old, "fs", "create", name, "--bucket", name, bucketOptions(), List.of(options)).ok();
    return old.mount(name, "cache_size=0");
  }

  private void loseOldCluster() {
    old.metaserver(1).kill();
    s3.bucket(name).advanceClock(Duration.ofMinutes(2));
  }

  private List<String> keys(String suffix) {
    return s3.bucket(name).keys().stream().filter(key -> key.endsWith(suffix)).toList();
  }

  private long sessionOf(String suffix) {
    return ObjectKeys.parseBlock(keys(suffix).get(0)).orElseThrow().sliceId() >>> Integer.SIZE;
  }

  private List<String> backups() {
    return json(recover("--json")).findValuesAsString("backup");
  }

  private static List<String> bucketOptions() {
    return List.of("--endpoint=" + s3.endpoint(), "--access-key=any", "--secret-key=any");
  }

  private List<String> recoverArguments(String... arguments) {
    return LocalClusterArguments.line(
        "recover", "s3://" + name, List.of(arguments), bucketOptions());
  }

  private Shell.Result recover(String... arguments) {
    return run(next, recoverArguments(arguments));
  }

  private static Shell.Result run(Cluster cluster, Object... command) {
    return InProcessCommand.curvefs(
        LocalClusterArguments.line(
                LocalClusterArguments.line(command), "--meta", cluster.addresses())
            .toArray());
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.ok().out());
  }
}
