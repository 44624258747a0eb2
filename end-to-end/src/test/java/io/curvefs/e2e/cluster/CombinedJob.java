package io.curvefs.e2e.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Runs a rank of combined_job.py on each mount. Thread-safe. */
final class CombinedJob implements AutoCloseable {
  static final String TREE = "job";

  private static final Path SCRIPT =
      Checkout.HOME.resolve("end-to-end/src/test/resources/cluster/combined_job.py");
  private static final Duration PAUSE_MAX = Duration.ofMinutes(5);

  private final Path directory;
  private final List<Process> ranks = new ArrayList<>();

  /** Starts the job, which keeps its progress in a local directory. */
  CombinedJob(Path directory, List<Mount> mounts) throws IOException {
    this.directory = Files.createDirectory(directory);
    Shell.bash(
        mounts.get(0).root(),
        """
        mkdir job; cd job; mkdir -p checkpoints journaled scratch results/{0..23}
        truncate -s 1M cells journaled/cells
        python3 -c 'import sqlite3
        sqlite3.connect("steps.db").execute("create table steps (rank, step, unique (rank, step))")'
        """);
    for (String journaled : List.of("job/checkpoints", "job/journaled")) {
      Shell.run(Checkout.CURVEFS, "writeback", "enable", mounts.get(0).path(journaled)).ok();
    }
    for (int rank = 0; rank < mounts.size(); rank++) {
      String tree = mounts.get(rank).path(TREE).toString();
      String other = mounts.get((rank + 1) % mounts.size()).path(TREE).toString();
      ranks.add(
          new ProcessBuilder("python3", SCRIPT.toString(), "run", "" + rank, tree, other)
              .directory(directory.toFile())
              .redirectOutput(directory.resolve("steps-" + rank).toFile())
              .redirectError(directory.resolve("errors-" + rank).toFile())
              .start());
    }
  }

  /** Returns how many steps each rank has finished. */
  List<Integer> steps() throws IOException {
    List<Integer> steps = new ArrayList<>();
    for (int rank = 0; rank < ranks.size(); rank++) {
      assertThat(directory.resolve("errors-" + rank)).as("rank %d", rank).hasContent("");
      steps.add(Files.readAllLines(directory.resolve("steps-" + rank)).size());
    }
    return steps;
  }

  /** Waits until each rank has begun and finished another step. */
  void awaitProgress() throws IOException {
    List<Integer> before = steps();
    Await.until(
        "the job's progress after the steps " + before,
        PAUSE_MAX,
        () -> {
          List<Integer> now = steps();
          return IntStream.range(0, now.size()).allMatch(i -> now.get(i) >= before.get(i) + 2);
        });
  }

  /** Lets the job repeat failed steps during a fault that is documented to fail system calls. */
  void tolerateErrorsDuring(Runnable fault) throws IOException {
    Path marker = Files.createFile(directory.resolve("disrupted"));
    fault.run();
    awaitProgress();
    Files.delete(marker);
  }

  /** Lets each rank finish its step, and returns the steps of each. */
  List<Integer> stop() throws IOException {
    Files.createFile(directory.resolve("stop"));
    Await.until("the job's end", PAUSE_MAX, () -> ranks.stream().noneMatch(Process::isAlive));
    List<Integer> steps = steps();
    assertThat(ranks).map(Process::exitValue).containsOnly(0);
    return steps;
  }

  /** Runs the script's 'verify' or 'snapshot'. */
  void check(String mode, Path tree, List<Integer> steps) {
    String counts = steps.stream().map(String::valueOf).collect(Collectors.joining(" "));
    Shell.bash(directory, "python3 '%s' %s '%s' %s".formatted(SCRIPT, mode, tree, counts));
  }

  @Override
  public void close() {
    ranks.forEach(Process::destroyForcibly);
  }
}
