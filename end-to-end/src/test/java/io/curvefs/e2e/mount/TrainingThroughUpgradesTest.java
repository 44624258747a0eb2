package io.curvefs.e2e.mount;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A training job gets the same results on a mount that is being upgraded as on a local disk. */
@Tag("extended")
class TrainingThroughUpgradesTest {
  private static final Duration SOON = Duration.ofMinutes(3);
  private static final Path JOB =
      Checkout.HOME.resolve("end-to-end/src/test/resources/restarts/train.py");

  /** An interpreter that has PyTorch; without one the job uses only the standard library. */
  private static final String TORCH_PYTHON = System.getProperty("curvefs.test.torch-python", "");

  @TempDir Path local;
  private Process job;

  @AfterEach
  void endJob() {
    if (job != null) {
      job.descendants().forEach(ProcessHandle::destroyForcibly);
      job.destroyForcibly();
    }
  }

  @Test
  @Tag("long")
  void many_upgrades() throws Exception {
    train(Integer.getInteger("curvefs.test.upgrades", 20));
  }

  private static List<String> command(Path directory) {
    return TORCH_PYTHON.isEmpty()
        ? line("python3", "-IS", JOB, directory, "plain")
        : line(TORCH_PYTHON, JOB, directory, "torch");
  }

  private void train(int upgrades) throws Exception {
    Cluster cluster = SharedCluster.get();
    String fileSystem = SharedCluster.newFileSystem();
    String options = System.getProperty("curvefs.test.mount-options", "rw");
    Mount mount = cluster.mount(fileSystem, options);
    Mount other = cluster.mount(fileSystem);
    Path directory = Files.createDirectory(mount.path("job"));
    job =
        Checkout.process(command(directory))
            .redirectOutput(local.resolve("steps").toFile())
            .redirectError(local.resolve("errors").toFile())
            .start();
    awaitSteps(1);

    SplittableRandom random = new SplittableRandom(TestSeed.get());
    try (Python waiter = openLock(mount);
        Python contender = openLock(other)) {
      waiter.begin("fcntl.flock(f, fcntl.LOCK_EX)");
      for (int i = 0; i < upgrades; i++) {
        long worker = mount.pid();
        mount.upgrade().ok();
        assertThat(mount.pid()).isNotEqualTo(worker);
        assertThat(contender.ask("fcntl.flock(f, fcntl.LOCK_EX | fcntl.LOCK_NB)"))
            .isEqualTo("EAGAIN");
        awaitSteps(1 + random.nextInt(8));
      }
      assertThat(waiter.hasAnswered()).as("the waiter for the job's lock").isFalse();
      job.getOutputStream().close();
      Await.until("the job's exit", SOON, () -> !job.isAlive());
      assertThat(job.exitValue()).as(Files.readString(local.resolve("errors"))).isZero();
      assertThat(waiter.answer()).isEqualTo("ok");
    }
    assertThat(mount.log()).doesNotContain("restarting");
    mount.unmount();

    Path expected = Files.createDirectory(local.resolve("expected"));
    Shell.run(line(command(expected), steps()).toArray()).ok();
    Shell.run("diff", "-r", expected, other.path("job")).ok();
    other.unmount();
    cluster.fsck(fileSystem).ok();
    System.out.println(steps() + " steps through " + upgrades + " upgrades: " + command(directory));
  }

  private static Python openLock(Mount mount) {
    Python program = new Python("import fcntl, os\n");
    program.run("f = os.open('%s', os.O_RDWR)".formatted(mount.path("job/lock")));
    return program;
  }

  private int steps() throws IOException {
    return Files.readAllLines(local.resolve("steps")).size();
  }

  private void awaitSteps(int more) throws IOException {
    int target = steps() + more;
    Await.until("step " + target, SOON, () -> steps() >= target || !job.isAlive());
    assertThat(job.isAlive()).as(Files.readString(local.resolve("errors"))).isTrue();
  }
}
