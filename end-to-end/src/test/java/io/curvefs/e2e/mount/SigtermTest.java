package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** SIGTERM to a mount whose programs keep writing. */
@Timeout(300)
@Tag("extended")
class SigtermTest {
  private static final String WRITERS =
      """
      import concurrent.futures, mmap, os, time
      def write_until_error(file):
          accepted = 0
          try:
              while True:
                  accepted += os.write(file, b'x')
                  time.sleep(0.001)
          except OSError:
              return accepted
      pool, writers = concurrent.futures.ThreadPoolExecutor(3), []
      def start(path):
          writers.append(pool.submit(write_until_error, os.open(path, os.O_WRONLY | os.O_CREAT)))
      maps = []
      def store(path):
          with open(path, 'w+b') as file:
              file.truncate(10)
              maps.append(mmap.mmap(file.fileno(), 10))
          maps[-1][:5] = b'early'
      def store_again():
          for mapped in maps:
              mapped[5:] = b'later'
      """;

  private static final String LEASE =
      """
      import fcntl, signal
      signal.signal(signal.SIGIO, signal.SIG_IGN)
      def lease(path):
          file = os.open(path, os.O_WRONLY)
          fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
          return file
      """;

  @Test
  void every_accepted_write_and_mapped_page_is_durable_in_a_bucket_a_journal_and_a_volume()
      throws IOException {
    List<Mount> mounts = // together, so that they share the grace period
        List.of(
            SharedCluster.get().mount(SharedCluster.newFileSystem(Storage.BUCKET)),
            SharedCluster.get().mount(SharedCluster.newFileSystem(Storage.BUCKET), "writeback"),
            SharedCluster.get().mount(SharedCluster.newFileSystem(Storage.VOLUME)));
    List<ProcessHandle> supervisors = mounts.stream().map(Mount::supervisor).toList();
    List<Long> lostBytes = new ArrayList<>();
    try (Python program = new Python(WRITERS)) {
      mounts.forEach(mount -> program.run("start('%s')".formatted(mount.path("log"))));
      mounts.forEach(mount -> program.run("store('%s')".formatted(mount.path("array"))));
      supervisors.forEach(ProcessHandle::destroy);
      Await.until(
          "the mounts detach",
          Duration.ofSeconds(60),
          () -> mounts.stream().noneMatch(Mount::isMounted));
      program.run("store_again()");
      supervisors.forEach(Mount::awaitEnd);

      for (Mount mount : mounts) {
        long accepted = Long.parseLong(program.ask("writers.pop(0).result()"));
        assertThat(accepted).isPositive();
        assertThat(mount.isMounted()).isFalse();
        mount.mount();
        String stored = Files.readString(mount.path("log"));
        assertThat(stored).matches("x*");
        assertThat(mount.path("array")).hasContent("earlylater");
        lostBytes.add(Math.max(0, accepted - stored.length()));
        mount.unmount();
      }
    }
    assertThat(lostBytes).containsOnly(0L);
  }

  @Test
  void a_mount_that_serves_but_has_not_finished_starting_flushes_too(@TempDir Path directory)
      throws IOException {
    Path configuration = Files.createFile(directory.resolve("updatedb.conf"));
    Mount mount =
        SharedCluster.get()
            .unmounted(SharedCluster.newFileSystem(Storage.BUCKET), "mount_wait=120");
    mount.addEnvironment("CURVEFS_UPDATEDB_CONF=" + configuration);
    try (Python program = new Python(WRITERS + LEASE)) {
      program.run("leased = lease('%s')".formatted(configuration)); // the mount's open of it waits
      CompletableFuture<Shell.Result> launched = CompletableFuture.supplyAsync(mount::tryMount);
      Await.until("the mount appears", Duration.ofMinutes(2), mount::isMounted);
      program.run("store('%s')".formatted(mount.path("array")));
      ProcessHandle supervisor = mount.supervisor();

      supervisor.destroy();
      program.run("time.sleep(1); os.close(leased)");
      Mount.awaitEnd(supervisor);
      var unused = launched.join();

      mount.mount();
      assertThat(Files.readString(mount.path("array"))).startsWith("early");
      mount.unmount();
    }
  }
}
