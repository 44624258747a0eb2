package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.control.MountControlClient.BacklogStatus;
import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.JournalSegmentDirectory;
import io.curvefs.client.file.writeback.journal.JournalSet;
import io.curvefs.client.file.writeback.journal.NewBlock;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.id.InodeId;
import io.curvefs.proto.BlockPlacement;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.io.HomeDirectory;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class JournalOpenerTest {
  private static final FileSystem FILE_SYSTEM =
      FileSystem.newBuilder().setName("fs").setUuid(new UUID(1, 2).toString()).build();

  @TempDir private Path home;

  private Path directory(String name) {
    return home.resolve(name).resolve(FILE_SYSTEM.getUuid());
  }

  private JournalSet mount(String directory) throws IOException {
    MountOptions options =
        MountOptions.parse("writeback,writeback_dir=" + home.resolve(directory), false, home);
    JournalSet journal =
        new JournalOpener(
                options, FILE_SYSTEM, Path.of("/mnt"), device -> 0, WallClock.SYSTEM, () -> {})
            .open();
    assertThat(journal).isNotNull();
    return journal;
  }

  private Path links() {
    return MountOptions.parse("writeback", false, home).writeback().register();
  }

  private JournalRegistry register() {
    return new JournalRegistry(links(), FILE_SYSTEM.getUuid(), Path.of("/mnt"));
  }

  @Test
  void a_journal_is_remembered_until_nobody_has_it_and_it_is_empty() throws IOException {
    JournalSet uploading = mount("a");
    mount("b").close();
    assertThat(register().registered()).containsExactlyInAnyOrder(directory("a"), directory("b"));

    uploading.close();
    mount("b").close();
    assertThat(register().registered()).containsExactly(directory("b"));
  }

  private JournalOpener opener(String options) {
    MountOptions parsed = MountOptions.parse(options.replace("~", home.toString()), false, home);
    return new JournalOpener(
        parsed, FILE_SYSTEM, Path.of("/mnt"), device -> 0, WallClock.SYSTEM, () -> {});
  }

  private List<String> journalsIn(String... caches) {
    String later = "/writeback-%08x".formatted(home.resolve(caches[0]).toString().hashCode());
    return IntStream.range(0, caches.length)
        .mapToObj(i -> directory(caches[i] + (i == 0 ? "/writeback" : later)))
        .map(Path::toString)
        .toList();
  }

  private static void appendBlock(Journal journal) {
    Timestamp time = Timestamp.getDefaultInstance();
    NewBlock block =
        new NewBlock(
            new InodeId(5),
            new SliceBlockId(1, 0, 1),
            0,
            List.of(),
            1,
            time,
            0,
            -1,
            BlockPlacement.AT_OFFSET,
            -1,
            0);
    assertThat(journal.append(block, List.of(ByteBuffer.allocate(1)), failure -> {})).isPresent();
  }

  @Test
  void the_data_of_all_disks_is_found_whatever_the_next_mounts_options() throws IOException {
    try (JournalSet journals = opener("writeback,cache_dir=~/a:~/b:~/c").open()) {
      assertThat(journals.names()).isEqualTo(journalsIn("a", "b", "c"));
      assertThat(JournalSet.directoriesIn(journals.name()))
          .map(Path::toString)
          .isEqualTo(journals.names());
      journals.all().forEach(JournalOpenerTest::appendBlock);
    }
    for (String options :
        List.of(
            "", "cache_dir=~/b:~/c", "writeback,cache_dir=~/b", "writeback,cache_dir=~/d:~/a")) {
      try (JournalSet journals = opener(options).open()) {
        assertThat(journals.usage().blocks()).as(options).isEqualTo(3);
        assertThat(journals.held().getAcceptsWrites()).isEqualTo(options.contains("writeback"));
      }
    }
  }

  @Test
  void a_disk_that_is_no_longer_listed_only_drains() throws IOException {
    try (JournalSet journals = opener("writeback,cache_dir=~/a:~/b").open()) {
      appendBlock(journals.all().get(1));
    }
    try (JournalSet journals = opener("writeback,cache_dir=~/a").open()) {
      assertThat(journals.names()).isEqualTo(journalsIn("a", "b"));
      assertThat(journals.all())
          .map(journal -> journal.held().getAcceptsWrites())
          .containsExactly(true, false);
    }
  }

  @Test
  void a_mount_starts_without_a_disk_that_has_failed() throws IOException {
    String options = "writeback,cache_dir=~/a:~/b:~/c";
    opener(options).open().close();
    Files.move(home.resolve("a"), home.resolve("removed"));
    Files.createFile(home.resolve("a"));

    JournalOpener opener = opener(options);
    try (JournalSet journals = opener.open()) {
      assertThat(journals.names()).isEqualTo(journalsIn("a", "b", "c").subList(1, 3));
      assertThat(journals.lacksJournal()).isTrue();
      assertThat(opener.warnings())
          .last()
          .asString()
          .contains(journalsIn("a"))
          .contains("count as lost");
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"unwritable", "deleted", "shared", "unknown"})
  void an_upgrade_that_would_drop_a_journal_is_refused_until_the_backlog_is_uploaded(String fault)
      throws IOException {
    try (JournalSet journals = opener("writeback,cache_dir=~/a:~/b").open()) {
      BacklogStatus pending = new BacklogStatus(1, 1, journals.name(), "", List.of());
      JournalOpener successor = opener("writeback,cache_dir=~/a");
      successor.requireTakeOver(pending);

      Path second = Path.of(journals.names().get(1));
      switch (fault) {
        case "unwritable" -> { // even for root
          Files.delete(second.resolve("lock"));
          Files.createDirectory(second.resolve("lock"));
        }
        case "deleted" -> Files.move(second, home.resolve("removed"));
        case "shared" ->
            Files.setPosixFilePermissions(second, PosixFilePermissions.fromString("rwxrwxrwx"));
        default -> register().unregister(second);
      }

      assertThatThrownBy(() -> successor.requireTakeOver(pending))
          .hasMessageContainingAll("pending files could be lost", second.toString());
      successor.requireTakeOver(new BacklogStatus(0, 0, journals.name(), "", List.of()));
    }
  }

  @Test
  void two_mounts_can_share_all_directories_but_the_first() throws IOException {
    try (JournalSet first = opener("writeback,cache_dir=~/a:~/b").open()) {
      assertThatThrownBy(() -> opener("writeback,cache_dir=~/a:~/c").open())
          .isInstanceOf(JournalSegmentDirectory.InUseException.class);
      try (JournalSet second = opener("writeback,cache_dir=~/c:~/b").open()) {
        assertThat(second.names())
            .isEqualTo(journalsIn("c", "b"))
            .doesNotContainAnyElementsOf(first.names());
      }
    }
  }

  @Test
  void two_mounts_can_list_the_same_disks_in_another_order() throws IOException {
    try (JournalSet first = opener("writeback,cache_dir=~/a:~/b").open();
        JournalSet second = opener("writeback,cache_dir=~/b:~/a").open()) {
      assertThat(first.names()).isEqualTo(journalsIn("a", "b"));
      assertThat(second.names()).isEqualTo(journalsIn("b", "a"));
    }
  }

  @Test
  void a_tmpfs_and_a_second_path_to_a_disk_get_no_journal() throws IOException {
    Files.createSymbolicLink(home.resolve("link"), Files.createDirectory(home.resolve("b")));
    String memory = LocalFiles.isInMemory(home) ? "" : ":/dev/shm/curvefs-never-created";
    JournalOpener opener = opener("writeback,cache_dir=~/a:~/b:~/link" + memory);
    try (JournalSet journals = opener.open()) {
      assertThat(journals.names()).isEqualTo(journalsIn("a", "b"));
      assertThat(opener.warnings()).isEmpty();
    }
  }

  @Test
  void a_journal_that_another_mount_point_has_taken_is_its_alone() throws IOException {
    mount("a").close();
    new JournalRegistry(links(), FILE_SYSTEM.getUuid(), Path.of("/other")).register(directory("a"));
    assertThat(register().registered()).isEmpty();
  }

  @Test
  void journals_are_also_registered_in_the_accounts_home_and_found_there() throws IOException {
    mount("a").close();
    Properties before = (Properties) System.getProperties().clone();
    try {
      Path scratch = home.resolve("scratch");
      System.setProperty("user.home", home.toString());
      HomeDirectory.select(Map.of("CURVEFS_USER_HOME", scratch.toString()));
      MountOptions options = MountOptions.parse("writeback", false, scratch);
      JournalSet journal =
          new JournalOpener(
                  options, FILE_SYSTEM, Path.of("/mnt"), device -> 0, WallClock.SYSTEM, () -> {})
              .open();
      assertThat(journal).isNotNull();
      journal.close();
      // The earlier journal was opened, found empty and unregistered.
      assertThat(register().registered())
          .containsExactly(directory("scratch/.cache/curvefs/writeback"));
      assertThat(HomeDirectory.locate("a")).isEqualTo(home.resolve("a"));
      assertThat(HomeDirectory.locate("new")).isEqualTo(scratch.resolve("new"));
      assertThat(TokenSource.Keyring.ofThisUser().directories())
          .containsSubsequence(scratch.resolve(".config/curvefs"), home.resolve(".config/curvefs"));
    } finally {
      System.setProperties(before);
    }
  }

  @Test
  void the_default_size_counts_only_the_space_above_cache_free() throws IOException {
    MountOptions options =
        MountOptions.parse("writeback,cache_free=" + home.toFile().getTotalSpace(), false, home);
    try (JournalSet journal =
        new JournalOpener(
                options, FILE_SYSTEM, Path.of("/mnt"), device -> 0, WallClock.SYSTEM, () -> {})
            .open()) {
      assertThat(journal.usage().storedBytesMax()).isEqualTo(64 << 20);
    }
  }

  @Test
  void a_cache_that_has_filled_the_disk_leaves_space_for_the_journal() {
    var options = MountOptions.parse("cache_free=10G", false, home).diskCache();
    assertThat(new JournalDiskSpace(options, device -> 1L << 30).reservedBytes(home))
        .isEqualTo(9L << 30);
    assertThat(new JournalDiskSpace(options, device -> 1L << 40).reservedBytes(home))
        .isEqualTo(6L << 30);
  }
}
