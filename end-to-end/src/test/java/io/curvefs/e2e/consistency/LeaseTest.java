package io.curvefs.e2e.consistency;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** What a mount may answer without asking, with the timeouts that mounts have by default. */
@Timeout(300)
@Tag("volumes")
@Tag("extended")
class LeaseTest {
  /** The kernel's and the mount's timeouts, one after the other. */
  private static final int OLD_MILLIS = 2_100;

  private static final int FILES = 10;

  private static Mount reader;
  private static Mount writer;

  @BeforeAll
  static void mount() {
    String fileSystem = SharedCluster.newFileSystem();
    reader = SharedCluster.get().unmounted(fileSystem);
    writer = SharedCluster.get().unmounted(fileSystem);
    Mount.mountAll(reader, writer);
    // Both at once, so that only the first test waits for the lease cooldown.
    Shell.bash(
        writer.root(),
        "mkdir -p {set,kept}/class; for i in $(seq %d); do echo $i | tee {set,kept}/class/$i; done"
            .formatted(FILES));
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(reader, writer);
  }

  /** Reads a set here until that asks nobody. */
  private static void lease(String set) {
    Await.until("an epoch that asks nobody", Duration.ofSeconds(30), () -> epoch(set) == 0);
  }

  /** Requests to metaservers for listing and reading all files, when all timeouts have passed. */
  private static double epoch(String set) {
    try {
      Thread.sleep(OLD_MILLIS);
    } catch (InterruptedException e) {
      throw new AssertionError(e);
    }
    double before = reader.counted(Mount.METADATA);
    Shell.bash(reader.path(set), "ls -l class; ls class/absent 2> /dev/null || true; cat class/*");
    return reader.counted(Mount.METADATA) - before;
  }

  @Test
  void what_was_read_is_read_again_without_asking_and_never_stale() throws IOException {
    lease("set");

    for (int round = 0; round < 3; round++) {
      for (int i = 1; i <= FILES; i++) {
        Files.writeString(writer.path("set/class/" + i), "round " + round);
        assertThat(Files.readString(reader.path("set/class/" + i))).isEqualTo("round " + round);
      }
    }
    Files.createFile(writer.path("set/class/absent"));
    assertThat(reader.path("set/class/absent")).exists();
  }

  @Test
  void a_file_that_was_opened_without_asking_stays_readable_when_it_is_removed_there()
      throws IOException {
    lease("kept");

    Path file = reader.path("kept/class/7");
    try (InputStream open = Files.newInputStream(file)) {
      Files.delete(writer.path("kept/class/7"));
      assertThat(new String(open.readAllBytes())).isEqualTo("7\n");
    }
  }
}
