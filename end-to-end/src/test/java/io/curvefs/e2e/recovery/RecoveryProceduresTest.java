package io.curvefs.e2e.recovery;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Concurrently;
import io.curvefs.e2e.fixture.Daemon;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Runs the procedures of docs/operating/recover.md under a job that writes checkpoints. */
@Tag("long")
@Timeout(600)
class RecoveryProceduresTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(4);
  private static final List<String> KEYS =
      LocalClusterArguments.keys(Cluster.ACCESS_KEY, Cluster.SECRET_KEY);

  @Test
  void one_lost_disk_costs_the_job_nothing() throws IOException {
    try (Cluster cluster = new Cluster(3);
        CheckpointJob job = CheckpointJob.start(createAndMount(cluster).path("run"))) {
      loseDisks(cluster, 2);
      job.awaitMore();
      cluster.metaserver(3).stop();
      cluster.startMetaserver(3);
      assertThat(rebuild(cluster, "--yes").oneLineError()).contains("stop it first");

      cluster.startMetaserver(2);
      awaitThreeReplicas(cluster);

      cluster.metaserver(1).kill();
      job.awaitMore();
      job.stop();
      assertThat(job.errors()).isEmpty();
      verify(cluster, job.saved());
    }
  }

  @Test
  void two_lost_disks_cost_only_what_the_survivor_missed() throws IOException {
    try (Cluster cluster = new Cluster(3);
        CheckpointJob job = CheckpointJob.start(createAndMount(cluster).path("run"))) {
      cluster.metaserver(3).stop();
      assertThat(rebuild(cluster, "--yes").oneLineError()).contains("a majority still answers");
      cluster.startMetaserver(3);
      job.awaitMore();
      List<Integer> replicated = job.saved();
      Await.until("server 3 to catch up", TIMEOUT, () -> isReady(cluster, 3));
      cluster.metaserver(3).kill(); // its latest changes are only in its log
      job.awaitMore();
      loseDisks(cluster, 1, 2);
      cluster.startMetaserver(3);
      assertThat(cluster.members().out()).contains("no quorum", "curvefs cluster rebuild");
      cluster.startMetaserver(2);
      assertThat(cluster.members().out()).contains("curvefs cluster rebuild");

      cluster.metaserver(3).stop();
      assertThat(rebuild(cluster).err()).contains("nothing was changed");
      JsonNode report = json(rebuild(cluster, "--dry-run", "--json"));
      assertThat(report.get("rejoining_servers").toString()).isEqualTo("[1,2]");
      String confirmed =
          "echo rebuild | %s cluster rebuild --data-dir %s"
              .formatted(Checkout.CURVEFS, cluster.dataDirectory(3));
      String output = Shell.bash(cluster.directory(), confirmed);
      assertThat(output).contains("LAST CHANGE", "will be lost", "Start servers 1 and 2");
      int lostUpTo = job.saved().size() + 1; // one more may be half written
      cluster.startMetaserver(3);
      job.awaitMore();
      Await.until("the exit of the early server", TIMEOUT, () -> !cluster.metaserver(2).isAlive());
      assertThat(cluster.metaserver(2).log()).contains("start it again");
      cluster.startMetaserver(1);
      cluster.startMetaserver(2);
      awaitThreeReplicas(cluster);

      cluster.metaserver(3).kill();
      job.awaitMore();
      job.stop();
      Path run = verify(cluster, replicated);
      CheckpointJob.verify(run, job.saved().subList(lostUpTo, job.saved().size()));
    }
  }

  @Test
  void a_group_that_lags_far_behind_leaves_a_tree_that_can_be_read_and_removed()
      throws IOException {
    try (Cluster cluster = new Cluster(1)) {
      Mount mount = createAndMount(cluster, "--trash", "1d");
      Shell.bash(mount.root(), "for i in {1..12}; do mkdir -p a/$i; echo $i > a/$i/file; done");
      cluster.run(List.of("quota", "set", "train", "/a", "--bytes", "1G")).ok();
      cluster.metaserver(1).stop();
      Shell.bash(cluster.directory(), "cp -a metaserver-1 early");
      cluster.startMetaserver(1);
      Shell.bash(
          mount.root(),
          "for i in {1..12}; do mkdir -p b/$i/c/d; mv a/$i/file b/$i/c/d; rmdir a/$i; done");
      cluster.fs("backup", "train").ok();
      cluster.metaserver(1).stop();
      Shell.bash(cluster.dataDirectory(1), "rm -r groups/2");

      Path early = cluster.directory().resolve("early");
      Path data = cluster.dataDirectory(1);
      String output =
          curvefs("cluster", "rebuild", "--data-dir", data, "--from", early, "--yes").ok().out();
      assertThat(output).contains("names to remove", "/lost+found.", "more recent than a group");
      cluster.startMetaserver(1);
      // The rebuild can be shorter than the lease under which the mount has cached the old tree.
      Await.until(
          "the rebuilt tree", TIMEOUT, () -> Shell.bash(mount.root(), "ls").contains("lost+found"));

      assertThat(Shell.bash(mount.root(), "find . -type f -exec cat {} + | sort -nu").lines())
          .hasSize(12);
      assertThat(cluster.fs("backup", "train").oneLineError()).contains("later history");
      cluster.fs("backup", "train", "--keep-this-state").ok();
      cluster.fsck("train", "--read").ok();
      cluster.run(List.of("quota", "check", "train", "--repair"));
      cluster.run(List.of("quota", "check", "train")).ok();
      assertThat(Shell.bash(mount.root(), "rm -r ./*; ls")).isEmpty();
    }
  }

  @Test
  void the_loss_of_all_servers_costs_the_changes_since_the_last_backup() throws IOException {
    try (Cluster cluster = new Cluster(3)) {
      Mount mount = createAndMount(cluster);
      List<Integer> backedUp;
      try (CheckpointJob job = CheckpointJob.start(mount.path("run"))) {
        backedUp = job.saved();
        cluster.fs("backup", "train").ok();
        job.awaitMore();
        loseDisks(cluster, 1, 2, 3);
        mount.kill();
        job.stop();
      }

      Concurrently.forEach(List.of(1, 2, 3), cluster::startMetaserver);
      awaitThreeReplicas(cluster);
      List<String> recover =
          line("recover", "s3://" + Cluster.BUCKET, "--endpoint", cluster.endpoint(), KEYS);
      assertThat(cluster.run(recover).ok().out()).contains("train");
      cluster.run(line(recover, "train", "--force")).ok();

      try (CheckpointJob resumed = CheckpointJob.start(cluster.mount("train").path("resumed"))) {
        resumed.stop();
        Path run = verify(cluster, backedUp);
        CheckpointJob.verify(run.resolveSibling("resumed"), resumed.saved());
      }
    }
  }

  @Test
  void a_deleted_directory_returns_from_the_trash_or_a_snapshot() throws IOException {
    try (Cluster cluster = new Cluster(1)) {
      Mount mount = createAndMount(cluster, "--trash", "1d");
      Path old = mount.path("old");
      List<Integer> deleted;
      try (CheckpointJob earlier = CheckpointJob.start(old)) {
        earlier.stop();
        deleted = earlier.saved();
      }
      try (CheckpointJob job = CheckpointJob.start(mount.path("run"))) {
        curvefs("snapshot", "create", old, "v1").ok();
        Shell.bash(mount.root(), "rm -r old");

        assertThat(curvefs("trash", "list", mount.root()).ok().out()).contains("old");
        curvefs("trash", "restore", old).ok();
        CheckpointJob.verify(old, deleted);

        Shell.bash(mount.root(), "rm -r old");
        assertThat(curvefs("snapshot", "list", old).ok().out()).contains("v1");
        curvefs("snapshot", "restore", old, "v1", old).ok();

        job.awaitMore();
        job.stop();
        assertThat(job.errors()).isEmpty();
        CheckpointJob.verify(verify(cluster, job.saved()).resolveSibling("old"), deleted);
      }
    }
  }

  @Test
  void a_bucket_moves_to_another_store_with_all_checkpoints() throws IOException {
    try (Cluster cluster = new Cluster(1)) {
      Mount mount = createAndMount(cluster);
      List<Integer> saved;
      try (CheckpointJob job = CheckpointJob.start(mount.path("run"))) {
        cluster.fs("set", "train", "--small-writes", "off").ok();
        job.awaitMore();
        job.stop();
        saved = job.saved();
      }
      cluster.awaitUploads("train");
      mount.unmount();
      Shell.bash(cluster.directory(), "cp -a s3 moved");
      int port = FreePorts.pair();
      Daemon moved =
          Daemon.start(
              cluster.directory().resolve("moved.log"),
              "serving S3",
              line(
                  LocalClusterArguments.s3(
                      cluster.directory().resolve("moved"), Cluster.BUCKET, port),
                  KEYS));
      try {
        cluster.fs("set", "train", "--endpoint", LocalClusterArguments.endpoint(port)).ok();
        cluster.s3().kill();
        cluster.fs("set", "train", "--small-writes", "on").ok();
        mount.mount();
        try (CheckpointJob resumed = CheckpointJob.start(mount.path("resumed"))) {
          resumed.stop();
          assertThat(resumed.errors()).isEmpty();
          CheckpointJob.verify(verify(cluster, saved).resolveSibling("resumed"), resumed.saved());
        }
      } finally {
        moved.kill();
      }
    }
  }

  private static Mount createAndMount(Cluster cluster, String... options) {
    Await.until("a healthy cluster", TIMEOUT, () -> cluster.members().exit() == 0);
    cluster.createFileSystem(Storage.BUCKET, "train", options);
    return cluster.mount("train");
  }

  private static void loseDisks(Cluster cluster, int... ids) throws IOException {
    for (int id : ids) {
      cluster.metaserver(id).kill();
      Files.move(cluster.dataDirectory(id), cluster.directory().resolve("lost-" + id));
    }
  }

  private static Shell.Result rebuild(Cluster cluster, String... options) {
    return curvefs(
        line("cluster", "rebuild", "--data-dir", cluster.dataDirectory(3), List.of(options))
            .toArray());
  }

  private static boolean isReady(Cluster cluster, int id) throws IOException {
    HttpURLConnection ready =
        (HttpURLConnection) cluster.metrics(id).resolve("/ready").toURL().openConnection();
    try {
      return ready.getResponseCode() == HttpURLConnection.HTTP_OK;
    } finally {
      ready.disconnect();
    }
  }

  /** Relies on the exit status alone, as an admin who follows the page does. */
  private static void awaitThreeReplicas(Cluster cluster) {
    Await.until("a healthy cluster", TIMEOUT, () -> cluster.members().exit() == 0);
    for (JsonNode group : json(cluster.balance("status", "--json")).get("groups")) {
      assertThat(group.get("servers")).as("the servers of %s", group).hasSize(3);
    }
  }

  /** Checks the file system and the job's checkpoints through a new mount without a cache. */
  private static Path verify(Cluster cluster, List<Integer> steps) {
    cluster.fsck("train", "--read").ok();
    Path run = cluster.mount("train", "cache_size=0").path("run");
    CheckpointJob.verify(run, steps);
    return run;
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.ok().out());
  }
}
