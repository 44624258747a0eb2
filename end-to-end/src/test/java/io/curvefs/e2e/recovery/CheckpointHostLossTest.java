package io.curvefs.e2e.recovery;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OrdinaryUser;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * An ordinary user's PyTorch job on two write-back mounts keeps only its latest checkpoint, with
 * the trash off. Whenever a host and its journal are destroyed, a third mount can resume.
 */
@Tag("long")
class CheckpointHostLossTest {
  private static final int LOSSES = Integer.getInteger("curvefs.test.host-losses", 20);
  private static final int USER = 1001;
  private static final String FILE_SYSTEM = "train";
  private static final Duration SOON = Duration.ofMinutes(3);

  private final SplittableRandom random = new SplittableRandom(TestSeed.get());

  private final List<Process> ranks = new ArrayList<>();
  @TempDir Path local;
  private List<String> job;
  private int journals;

  @AfterEach
  void killRanks() {
    ranks.forEach(Process::destroyForcibly);
    ranks.forEach(rank -> rank.onExit().join());
    ranks.clear();
  }

  @Test
  void a_third_mount_resumes_after_each_loss_of_a_host() throws Exception {
    job = line(installPyTorch(), Files.copy(resource("job.py"), local.resolve("job.py")));
    try (Cluster cluster = new Cluster(1)) {
      Shell.run("chmod", "1777", local, cluster.directory()).ok();
      cluster.createFileSystem(FILE_SYSTEM);
      Mount third = cluster.mount(FILE_SYSTEM);
      Path run = third.path("run");
      Shell.run("install", "-d", "-o", USER, "-g", USER, run).ok();
      try (OrdinaryUser user =
          new OrdinaryUser(USER, USER, local.resolve("user"), cluster, third)) {
        user.run(line("curvefs", "writeback", "enable", run)).ok();
        Host[] hosts = {newHost(cluster), newHost(cluster)};
        int restores = 0;
        for (int round = 0; round < LOSSES; round++) {
          int first = 1000 * round;
          startRanks(hosts, first);
          user.run(line("curvefs", "writeback", "wait", run)).ok();
          for (Process rank : ranks) {
            rank.getOutputStream().close();
          }

          Thread.sleep(random.nextInt(10_000)); // the random moment of the fault
          int lost = random.nextInt(hosts.length);
          hosts[lost].destroy();
          killRanks();
          hosts[lost] = newHost(cluster);

          restores += resume(user, run, first) ? 1 : 0;
          removeCheckpoints(cluster, user, run);
        }
        assertThat(restores).as("losses that hit an upload").isGreaterThanOrEqualTo(LOSSES / 4);
        Stream.of(hosts).forEach(host -> host.mount.unmount());
      }
      third.unmount();
      cluster.fsck(FILE_SYSTEM).ok();
    }
  }

  private record Host(Mount mount, Path disk) {
    void destroy() {
      mount.kill();
      Shell.run("umount", "--lazy", mount.root()).ok();
      Shell.run("rm", "-r", disk).ok();
    }
  }

  private Host newHost(Cluster cluster) {
    Path disk = cluster.directory().resolve("disk-" + journals++);
    return new Host(
        cluster.mount(FILE_SYSTEM, "allow_writeback", "upload_limit=8M", "cache_dir=" + disk),
        disk);
  }

  /** Returns once both ranks have saved the first step. They continue when their input ends. */
  private void startRanks(Host[] hosts, int first) throws IOException {
    for (int rank = 0; rank < hosts.length; rank++) {
      List<String> command =
          line(
              line("setpriv", "--reuid", USER, "--regid", USER, "--clear-groups"),
              line("env", "-i", "GLOO_SOCKET_IFNAME=lo", "USER=trainer", "HOME=" + local),
              job,
              line("train", hosts[rank].mount.path("run"), rank),
              line(local.resolve("rendezvous-" + first), first));
      ranks.add(
          Checkout.process(command)
              .directory(local.toFile())
              .redirectOutput(local.resolve("steps-" + rank).toFile())
              .redirectError(local.resolve("errors-" + rank).toFile())
              .start());
    }
    Await.until("step " + first, SOON, () -> !steps().isEmpty() || !allRanksAlive());
    assertThat(allRanksAlive())
        .as(
            Files.readString(local.resolve("errors-0"), UTF_8)
                + Files.readString(local.resolve("errors-1"), UTF_8))
        .isTrue();
  }

  private boolean allRanksAlive() {
    return ranks.stream().allMatch(Process::isAlive);
  }

  private List<String> steps() throws IOException {
    return Files.readAllLines(local.resolve("steps-0"));
  }

  /** Loads each format as the user, and returns whether the loss had hit an upload. */
  private boolean resume(OrdinaryUser user, Path run, int first) throws IOException {
    boolean damaged = user.run(line("curvefs", "writeback", "wait", run)).exit() != 0;
    if (damaged) {
      System.out.print(user.run(line("curvefs", "writeback", "restore", run)).ok().out());
    }
    String output = user.run(line("env", "USER=trainer", job, "resume", run)).ok().out().strip();
    String loaded = output.substring(output.lastIndexOf('\n') + 1);
    assertThat(Stream.of(loaded.split(" ", -1)).map(Integer::parseInt))
        .hasSize(3)
        .allMatch(step -> step >= first);
    System.out.println("saved " + steps() + ", resumed from " + loaded);
    return damaged;
  }

  /** Ends the retention, which would otherwise protect the next round's checkpoints. */
  private static void removeCheckpoints(Cluster cluster, OrdinaryUser user, Path run) {
    user.run(line("curvefs", "writeback", "discard", run)).ok();
    // A killed rank's create may wait for the lost host's lease, and complete during the removal.
    if (user.sh("rm -rf " + run + "/*").exit() != 0) {
      user.sh("rm -rf " + run + "/*").ok();
    }
    Await.until(
        "an empty trash",
        SOON,
        () -> !cluster.trash("list", FILE_SYSTEM, "/").ok().out().contains("run/"));
  }

  private static Path resource(String name) {
    return Checkout.HOME.resolve("end-to-end/src/test/resources/checkpoints").resolve(name);
  }

  /** Returns an interpreter with PyTorch and safetensors that an ordinary user can run. */
  private String installPyTorch() {
    String given = System.getProperty("curvefs.test.torch-python", "");
    if (!given.isEmpty()) {
      return given;
    }
    Path prefix = local.resolve("python");
    Shell.run(
            line(
                    line("micromamba", "create", "-q", "-y", "-p", prefix, "-c", "conda-forge"),
                    line("pytorch-cpu", "libtorch=*=cpu_generic*", "safetensors", "numpy"))
                .toArray())
        .ok();
    return prefix.resolve("bin/python").toString();
  }
}
