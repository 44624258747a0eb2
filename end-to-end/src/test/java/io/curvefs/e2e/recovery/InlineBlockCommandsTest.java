package io.curvefs.e2e.recovery;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Warmup;
import io.curvefs.objectstore.testing.MemoryS3Server;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.function.Supplier;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Commands on a file whose block stays inline, because the store holds back its PUT. */
@Tag("extended")
@Timeout(300)
class InlineBlockCommandsTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  private static MemoryS3Server s3;
  private static Cluster cluster;
  private static Mount mount;

  private final CompletableFuture<String> heldKey = new CompletableFuture<>();
  private final CountDownLatch release = new CountDownLatch(1);

  @BeforeAll
  static void start() throws IOException {
    s3 = MemoryS3Server.start();
    s3.bucket("data");
    cluster = new Cluster(1);
    cluster
        .fs(
            "create",
            "fs",
            "--bucket=data",
            "--endpoint=" + s3.endpoint(),
            "--access-key=any",
            "--secret-key=any")
        .ok();
    mount = cluster.mount("fs", "cache_size=0");
  }

  @AfterAll
  static void stop() {
    cluster.close();
    s3.close();
  }

  @AfterEach
  void releaseUpload() {
    release.countDown();
  }

  /** Appends the line "inline" to a file, and holds back its upload. */
  private void appendInline(String file) {
    mount.awaitSmallWrites();
    s3.beforeRequest(
        request -> {
          if (request.method().equals("PUT") && request.key().endsWith("_0_7")) {
            heldKey.complete(request.key());
            if (request.key().equals(heldKey.join())) {
              release.await();
            }
          }
        });
    Shell.bash(mount.root(), "echo inline >> " + file);
    Await.until("the leader's PUT", TIMEOUT, heldKey::isDone);
  }

  private static double drainRequests() {
    return mount.counted("curvefs.meta.requests{operation=DRAIN_INLINE_BLOCKS}");
  }

  private static CompletableFuture<Shell.Result> begin(Supplier<Shell.Result> command) {
    return CompletableFuture.supplyAsync(command, task -> new Thread(task).start());
  }

  @Test
  void clones_compact_and_dump_wait_for_the_upload() {
    Shell.bash(mount.root(), "head -c 1M /dev/urandom > large");
    appendInline("large");
    double before = drainRequests();
    String dump = cluster.directory().resolve("dump").toString();

    List<CompletableFuture<Shell.Result>> commands =
        List.of(
            begin(() -> cluster.run(List.of("dump", "fs", dump))),
            begin(() -> cluster.run(List.of("compact", "fs", "/large"))),
            begin(
                () ->
                    Shell.run(
                        Checkout.CURVEFS, "clone", mount.path("large"), mount.path("clone"))));
    Await.until("a repeated drain request", TIMEOUT, () -> drainRequests() >= before + 2);
    assertThat(commands).noneMatch(CompletableFuture::isDone);
    release.countDown();

    commands.forEach(command -> command.join().ok());
    mount.dropCaches();
    assertThat(Shell.bash(mount.root(), "cmp large clone; tail -c 7 clone")).isEqualTo("inline\n");
  }

  @Test
  void warmup_and_export_need_no_upload() {
    Shell.bash(mount.root(), "mkdir tree");
    appendInline("tree/f");
    mount.dropCaches();
    s3.bucket("exports");

    InProcessCommand.curvefs(
            "export",
            mount.path("tree"),
            "s3://exports/",
            "--endpoint=" + s3.endpoint(),
            "--access-key=any",
            "--secret-key=any")
        .ok();
    assertThat(s3.bucket("exports").keys()).containsExactly("f");

    Mount cached = cluster.mount("fs");
    Warmup.run("add", cached.path("tree")).ok();
    assertThat(Shell.bash(cached.root(), "cat tree/f")).isEqualTo("inline\n");
    cached.unmount();
    assertThat(s3.bucket("data").keys()).doesNotContain(heldKey.join());
  }

  @Test
  void cp_of_a_large_file_with_an_inline_tail_still_shares_its_objects() {
    mount.awaitSmallWrites();
    Shell.bash(mount.root(), "head -c 1M /dev/urandom > log");
    double written = mount.counted("curvefs.fuse.bytes.written");

    Shell.bash(mount.root(), "echo tail >> log; cp log log.copy; : > log");

    assertThat(mount.counted("curvefs.fuse.bytes.written") - written).isEqualTo(5);
    mount.dropCaches();
    assertThat(Shell.bash(mount.root(), "tail -c 5 log.copy")).isEqualTo("tail\n");
  }

  @Test
  @Tag("long")
  void cp_fsck_info_and_backup_need_no_upload_and_a_restored_server_uploads_the_block() {
    appendInline("small");
    String key = heldKey.join();

    Shell.bash(mount.root(), "cp small copy");
    cluster.fsck("fs", "--read").ok();
    assertThat(cluster.run(List.of("info", "fs", key)).ok().out())
        .contains("not uploaded yet", "/small")
        .doesNotContain("/copy");
    String backup = cluster.directory().resolve("backup").toString();
    cluster.run(List.of("backup", backup)).ok();

    mount.unmount();
    cluster.metaserver(1).kill();
    s3.beforeRequest(request -> {}); // the old server's PUT stays held
    Shell.run("rm", "-r", cluster.dataDirectory(1)).ok();
    InProcessCommand.curvefs("restore", backup, "--data-dir", cluster.dataDirectory(1)).ok();
    cluster.startMetaserver(1);
    mount.mount();

    Await.until(
        "the upload",
        TIMEOUT,
        () -> cluster.run(List.of("info", "fs", key)).out().contains("7 bytes, written"));
    assertThat(Shell.bash(mount.root(), "cat small copy")).isEqualTo("inline\ninline\n");
  }
}
