package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Storage;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The close of a temporary file does not flush, so a later loss must not pass unnoticed. */
@Timeout(300)
@Tag("extended")
class NamelessFileCrashTest {
  private static final String JOB =
      """
      import os
      def temporary(path, sync):
          file = os.open(path, os.O_RDWR | os.O_CREAT)
          os.unlink(path)
          os.write(file, b'x' * 1_000_000)
          sync(file)
          os.close(os.dup(file))
          return file
      def reopened(file):
          with open(f'/proc/self/fd/{file}', 'rb') as again:
              return again.read().count(b'x')
      def after_chmod(file):
          os.fchmod(file, 0o600)
          return same(file)
      def copied(file, path):
          with open(path, 'wb') as copy:
              return os.copy_file_range(file, copy.fileno(), 1 << 20, 0, 0)
      def same(file):
          os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
          return os.pread(file, 1 << 20, 0).count(b'x')
      """;

  private static double releases(Mount mount) {
    return mount.counted(
        name -> name.matches("(?i)curvefs\\.fuse\\.[a-z.]*(?<!seconds)\\{.*=release}"));
  }

  @Test
  void a_temporary_file_is_whole_or_unreadable_after_a_crash_of_the_worker() {
    Mount mount = SharedCluster.get().mount(SharedCluster.newFileSystem(Storage.BUCKET));
    try (Python job = new Python(JOB)) {
      job.run("synced = temporary('%s', os.fsync)".formatted(mount.path("synced")));
      job.run("closed = temporary('%s', id)".formatted(mount.path("closed")));
      job.run("parent = temporary('%s', id)".formatted(mount.path("shared")));
      job.run("reader = os.open(f'/proc/self/fd/{parent}', os.O_RDONLY)");
      job.run("named = '%s'".formatted(mount.path("named")));
      job.run("writer = os.open(named, os.O_RDWR | os.O_CREAT); os.write(writer, b'lost')");

      mount.killWorker();
      mount.awaitServing();

      // On a slow machine, the background flush can precede the crash.
      for (String read :
          List.of(
              "reopened(closed)",
              "same(closed)",
              "after_chmod(closed)",
              "os.lseek(closed, 0, os.SEEK_HOLE)",
              "copied(closed, '%s')".formatted(mount.path("copy")))) {
        assertThat(job.ask(read)).as(read).isIn("EIO", "1000000");
      }
      assertThat(job.ask("reopened(synced), same(synced)")).isEqualTo("(1000000, 1000000)");
      // A file that has lost data while it had a name is readable as before.
      job.run(
          "again = os.open(named, os.O_RDWR | os.O_TRUNC); os.write(again, b'xx'); os.unlink(named)");
      assertThat(job.ask("same(again)")).isEqualTo("2");

      // The loss outlives the writer's descriptor and another worker.
      double before = releases(mount);
      assertThat(job.ask("os.close(parent)")).isIn("EIO", "ok");
      Await.until("the release", Duration.ofSeconds(30), () -> releases(mount) > before);
      mount.killWorker();
      mount.awaitServing();
      assertThat(job.ask("same(reader)")).isIn("EIO", "1000000");
    } finally {
      mount.forget();
    }
  }
}
