package io.curvefs.e2e.consistency;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Programs that decide by stat(2) whether to read again notice another host's change at once. */
@Timeout(300)
@Tag("volumes")
@Tag("extended")
class CurrentStatTest {
  private static final int ROUNDS = 10;

  private static Mount here;
  private static Mount there;

  @BeforeAll
  static void mount() {
    String fileSystem = SharedCluster.newFileSystem();
    here = SharedCluster.get().unmounted(fileSystem);
    there = SharedCluster.get().unmounted(fileSystem);
    Mount.mountAll(here, there);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(here, there);
  }

  @Test
  void the_kernel_caches_leased_attributes_until_they_are_recalled() throws IOException {
    Predicate<String> calls =
        name -> name.startsWith("curvefs.fuse.operations{") && name.matches(".*(GETATTR|LOOKUP).*");
    Files.createDirectory(there.path("quiet"));
    Files.createFile(here.path("quiet/leased"));
    Path file = there.path("quiet/leased");
    Await.until(
        "stat calls that the kernel serves itself",
        Duration.ofMinutes(1),
        () -> {
          double before = there.counted(calls);
          for (int i = 0; i < 10 * ROUNDS; i++) {
            assertThat(file).isEmptyFile();
          }
          return there.counted(calls) - before < ROUNDS;
        });

    Files.write(here.path("quiet/leased"), new byte[1], StandardOpenOption.APPEND);

    assertThat(file).hasSize(1);
  }

  @Test
  void stat_shows_the_length_after_each_close_and_fsync() throws IOException {
    Files.createDirectory(there.path("logs"));
    Files.createFile(here.path("logs/out"));
    Path watched = there.path("logs/out");
    for (int round = 0; round < ROUNDS; round++) {
      assertThat(Files.size(watched)).isEqualTo(2L * round);
      try (FileOutputStream out = new FileOutputStream(here.path("logs/out").toFile(), true)) {
        out.write(1);
        out.getFD().sync();
        assertThat(Files.size(watched)).isEqualTo(2L * round + 1);
        out.write(2);
      }
    }
  }

  @Test
  void a_listed_directory_shows_another_mtime_after_each_new_name() throws IOException {
    Path watched = Files.createDirectory(there.path("modules"));
    for (int round = 0; round < ROUNDS; round++) {
      FileTime before = Files.getLastModifiedTime(watched);
      assertThat(watched.toFile().list()).hasSize(round);
      assertThat(Files.getLastModifiedTime(watched)).isEqualTo(before);

      Files.createFile(here.path("modules/" + round));

      assertThat(Files.getLastModifiedTime(watched)).isNotEqualTo(before);
    }
  }

  @Test
  void stat_of_a_busy_directory_is_cached_again_once_it_has_shown_a_change() throws IOException {
    int stats = 1000;
    Files.createDirectory(there.path("runs"));
    Path busy = Files.createDirectory(there.path("runs/busy"));
    assertThat(busy).isEmptyDirectory();
    Files.createFile(here.path("runs/busy/new"));
    Predicate<String> requests = Mount.METADATA.and(name -> !name.contains("LOOKUP"));
    double before = there.counted(requests);

    for (int i = 0; i < stats; i++) {
      assertThat(busy).isDirectory();
    }

    assertThat(there.counted(requests) - before).isLessThan(stats / 10.0);
  }

  @Test
  void the_paths_through_a_directory_that_was_listed_after_its_change_cost_few_requests()
      throws IOException {
    int stats = 1000;
    Path busy = Files.createDirectories(there.path("datasets/growing"));
    Files.createFile(here.path("datasets/growing/new"));
    assertThat(busy).isNotEmptyDirectory();
    Predicate<String> requests = Mount.METADATA.and(name -> !name.contains("LOOKUP"));
    double before = there.counted(requests);

    for (int i = 0; i < stats; i++) {
      assertThat(busy).isDirectory();
    }

    assertThat(there.counted(requests) - before).isLessThan(stats / 10.0);
  }
}
