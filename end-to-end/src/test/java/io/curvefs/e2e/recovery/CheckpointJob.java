package io.curvefs.e2e.recovery;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.locks.LockSupport;

/**
 * Writes numbered checkpoints to a mount until it is closed. Each is a directory that is renamed
 * into place. After an error the job goes on with the next, as a restarted one would.
 */
final class CheckpointJob implements AutoCloseable {
  private static final Duration INTERVAL = Duration.ofMillis(300);
  private static final Duration TIMEOUT = Duration.ofMinutes(3);

  /** The lengths of a checkpoint's files: a small write, and an object. */
  private static final List<Integer> LENGTHS = List.of(100, 200_000);

  private final Path root;
  private final List<Integer> saved = new CopyOnWriteArrayList<>();
  private final List<IOException> errors = new CopyOnWriteArrayList<>();
  private final Thread thread = new Thread(this::run, "checkpoint-job");
  private volatile boolean closed;

  private CheckpointJob(Path root) {
    this.root = root;
  }

  /** Starts a job in a new directory, and waits for its first checkpoints. */
  static CheckpointJob start(Path root) throws IOException {
    Files.createDirectories(root.resolve("tmp"));
    CheckpointJob job = new CheckpointJob(root);
    job.thread.setDaemon(true);
    job.thread.start();
    job.awaitMore();
    return job;
  }

  private void run() {
    for (int step = 1; !closed; step++) {
      try {
        Path directory = Files.createDirectory(root.resolve("tmp/" + step));
        for (int length : LENGTHS) {
          try (FileOutputStream out = new FileOutputStream(directory + "/part-" + length)) {
            out.write(content(step, length));
            out.getFD().sync();
          }
        }
        Files.move(directory, root.resolve("step-" + step));
        saved.add(step);
      } catch (IOException e) {
        errors.add(e);
      }
      LockSupport.parkNanos(INTERVAL.toNanos());
    }
  }

  private static byte[] content(int step, int length) {
    byte[] content = new byte[length];
    new Random((long) step * length).nextBytes(content);
    return content;
  }

  /** Waits for some checkpoints that begin after this call. */
  void awaitMore() {
    int wanted = saved.size() + 4;
    Await.until("more checkpoints", TIMEOUT, () -> saved.size() >= wanted);
  }

  /** Returns the numbers of the checkpoints that were saved without an error. */
  List<Integer> saved() {
    return List.copyOf(saved);
  }

  List<IOException> errors() {
    return List.copyOf(errors);
  }

  /** Asserts that a job's directory has these checkpoints, with the right bytes. */
  static void verify(Path root, List<Integer> steps) {
    assertThat(steps).isNotEmpty();
    for (int step : steps) {
      for (int length : LENGTHS) {
        assertThat(root.resolve("step-" + step + "/part-" + length))
            .hasBinaryContent(content(step, length));
      }
    }
  }

  /** Ends the job after its current checkpoint. */
  void stop() {
    closed = true;
    Await.until("the end of the job", TIMEOUT, () -> !thread.isAlive());
  }

  /** Does not wait, because a failed test may have left the mount without metaservers. */
  @Override
  public void close() {
    closed = true;
  }
}
