package io.curvefs.client.warmup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;

import com.google.protobuf.ByteString;
import io.curvefs.client.job.JobReservation;
import io.curvefs.id.InodeId;
import io.curvefs.testing.BlockedThreads;
import java.io.RandomAccessFile;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class OrderedPrefetchWindowTest {
  @TempDir private Path directory;

  @Test
  void who_opens_a_file_does_not_wait_for_the_disk_that_has_the_order() throws Exception {
    Path manifest = directory.resolve("pipe"); // nobody can open it before somebody writes
    assertThat(new ProcessBuilder("mkfifo", manifest.toString()).start().waitFor()).isZero();
    OrderedPrefetchWindow window =
        new OrderedPrefetchWindow(
            1,
            10,
            FakeTiers.disk(10),
            manifest,
            JobReservation.unlimited(),
            new CancellationToken(),
            System::nanoTime);
    CompletableFuture<Path> task = new CompletableFuture<>();
    FutureTask<Void> admission =
        new FutureTask<>(
            () -> {
              task.complete(BlockedThreads.currentTask());
              assertThat(
                      window.admit(
                          new BlockListFetcher.TargetFile(
                              ByteString.copyFromUtf8("/f"), new InodeId(11), 10)))
                  .isNotNull();
              return null;
            });
    new Thread(admission).start();
    while (!BlockedThreads.opensPipe(task.get())) {
      LockSupport.parkNanos(100_000);
    }
    try {
      assertTimeoutPreemptively(Duration.ofSeconds(10), () -> window.opened(new InodeId(11)));
    } finally {
      try (RandomAccessFile pipe = new RandomAccessFile(manifest.toFile(), "rw")) {
        pipe.write(0);
      }
      admission.get();
    }
  }
}
