package io.curvefs.e2e.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;

/** Three metaservers, of which some die in the middle of the work. */
@Timeout(300)
@Tag("volumes")
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("extended")
class LeaderKillTest {
  private static final Duration SOON = Duration.ofSeconds(120);

  private static Cluster cluster;

  private static Mount mount;

  private static Mount impatient;

  @BeforeAll
  static void start() {
    cluster = new Cluster(3);
    cluster.balance("pause").ok();
    cluster.createFileSystem("three");
    mount = cluster.unmounted("three");
    impatient = cluster.unmounted("three", "meta_timeout=3", "attr_timeout=0");
    Mount.mountAll(mount, impatient);
  }

  @AfterAll
  static void stop() {
    cluster.close();
  }

  private static void awaitReplicas() {
    Await.until(
        "all groups on all servers",
        SOON,
        () -> InProcessCommand.curvefs("cluster", "--meta", cluster.addresses()).exit() == 0);
  }

  @Test
  @Order(1)
  @Tag("long")
  void killing_each_server_in_turn_during_copies_loses_nothing() throws Exception {
    awaitReplicas();
    String memcached = "127.0.0.1:1"; // nobody asks it
    cluster.cacheCluster("add", "shared", memcached, "--force").ok();
    cluster.createFileSystem(Storage.BUCKET, "cached", "--cache-cluster", "shared");

    Path sources = Checkout.HOME.resolve("metaserver/src/main/java/io/curvefs/metaserver");
    Shell.bash(mount.root(), "mkdir source; cp " + sources.resolve("operation/[A-L]*") + " source");
    Path copied = Files.createDirectory(cluster.directory().resolve("copied"));
    Path enough = cluster.directory().resolve("enough");
    String copies =
        "until [ -e %s ]; do cp -a source copy$((++n)); diff -r source copy$n; touch %s/$n; done"
            .formatted(enough, copied);
    CompletableFuture<String> copying =
        CompletableFuture.supplyAsync(() -> Shell.bash(mount.root(), "n=0; " + copies));
    awaitCopies(1, copied, copying);
    for (int victim = 1; victim <= 3; victim++) { // each group has one of them for its leader
      cluster.metaserver(victim).kill();
      awaitCopies(2, copied, copying); // the first may have been complete already
      assertThat(cluster.cacheCluster("list", "--json").ok().out())
          .contains("\"shared\"", "\"cached\"", memcached);
      cluster.startMetaserver(victim);
    }
    Files.createFile(enough);
    copying.join();

    mount.dropCaches();
    Shell.bash(mount.root(), "for copy in copy*; do diff -r source $copy; done");
  }

  /** Waits for so many more copies. */
  private static void awaitCopies(int more, Path copied, CompletableFuture<String> copying) {
    int before = copied.toFile().list().length;
    Await.until(
        "a copy",
        SOON,
        () -> {
          if (copying.isDone()) {
            copying.join(); // throws what went wrong
          }
          return copied.toFile().list().length >= before + more;
        });
  }

  @Test
  @Order(2) // it leaves two servers of the three
  @Tag("long")
  void without_a_majority_operations_end_with_an_error_and_go_on_when_it_is_back() {
    awaitReplicas();
    // From outside: a command that is started in the mount has to enter it first.
    Path outside = Path.of("/");
    cluster.metaserver(1).kill();
    cluster.metaserver(2).kill();
    CompletableFuture<Shell.Result> patient =
        CompletableFuture.supplyAsync(
            () -> Shell.tryBash(outside, "mkdir " + mount.root().resolve("patience")));
    assertThat(Shell.tryBash(outside, "mkdir " + impatient.root().resolve("minority")).err())
        .contains("Input/output error");
    assertThat(patient).as("who has longer").isNotDone();
    cluster.startMetaserver(1);

    patient.join().ok();
    Await.until(
        "a majority",
        SOON,
        () ->
            Shell.tryBash(outside, "mkdir -p " + impatient.root().resolve("majority")).exit() == 0);
  }

  @Test
  @Order(3) // it leaves one
  @Tag("long")
  void a_mount_without_metaservers_is_not_taken_for_dead() {
    mount.unmount(); // while it answers
    ProcessHandle process = ProcessHandle.of(impatient.pid()).orElseThrow();
    cluster.metaserver(1).kill();
    cluster.metaserver(2).kill();
    assertThatThrownBy(() -> impatient.path("f").toRealPath())
        .hasMessageContaining("Input/output error");
    assertThat(InProcessCommand.curvefs("stats", impatient.root(), "--once").ok().out())
        .contains("curvefs.");
    // Mounts of other tests are asked too, and those on volumes have no warmups.
    Shell.Result listed = InProcessCommand.curvefs("warmup", "list");
    if (Storage.CHOSEN == Storage.BUCKET) {
      assertThat(listed.out()).contains("" + impatient.root());
    } else {
      assertThat(listed.err()).containsPattern(impatient.root() + ".*its files are on volumes");
    }
    assertThat(impatient.tryMount().oneLineError()).contains("mounted already", "curvefs umount");
    assertThat(impatient.isMounted()).isTrue();
    Shell.Result unmounted = InProcessCommand.curvefs("umount", impatient.root()).ok();
    assertThat(unmounted.err()).doesNotContain("dead", "does not answer", "failed (errno");
    Mount.awaitEnd(process);
    assertThat(impatient.isMounted()).isFalse();
  }
}
