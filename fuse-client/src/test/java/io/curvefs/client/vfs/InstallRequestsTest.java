package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.OnLocalMount.CALLER;
import static io.curvefs.client.vfs.OnLocalMount.name;
import static io.curvefs.client.vfs.OnLocalMount.refusal;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.state.MountState;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * The metaserver reads of programs that build a tree. Each count is taken on new directories until
 * it holds, because a mount that is new or starved has no lease.
 */
@Timeout(180)
class InstallRequestsTest {
  private static final Duration SECOND = Duration.ofSeconds(1);
  private static final MetaOptions DEFAULTS =
      new MetaOptions(
          SECOND, SECOND, Duration.ZERO, Duration.ZERO, Duration.ofMinutes(1), 100_000, true, null);
  private static final InodeId ROOT = InodeId.ROOT;

  private static LocalCluster cluster;
  private static LocalMount mount;
  private static LocalMount other;
  private static int names;

  @BeforeAll
  static void start(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 2);
    cluster.createFileSystem("fs");
    mount = new LocalMount(cluster, "fs", DEFAULTS, MountState.inMemory());
    other = new LocalMount(cluster, "fs", DEFAULTS, MountState.inMemory());
  }

  @AfterAll
  static void stop() throws IOException {
    mount.close();
    other.close();
    cluster.close();
  }

  private static double reads(LocalMount of) {
    return of.requests("LOOKUP") + of.requests("LIST_DIRECTORY");
  }

  private static void assertMissing(LocalMount in, InodeId parent, ByteString entry) {
    assertThat(refusal(() -> in.vfs.paths().lookup(parent, entry))).isEqualTo(ErrorCode.ENOENT);
  }

  /** Returns an unused name, after the lookup that the kernel sends before it creates one. */
  private static ByteString newName(InodeId parent) {
    ByteString entry = name("n" + ++names);
    assertMissing(mount, parent, entry);
    return entry;
  }

  private static InodeId make(InodeId parent, FileType type) throws IOException {
    return mount.vfs.entries().make(CALLER, parent, newName(parent), type, 0755, 0).id();
  }

  private static ByteString directoryInAnotherGroup(InodeId parent) throws IOException {
    while (true) {
      ByteString entry = newName(parent);
      InodeId made =
          mount.vfs.entries().make(CALLER, parent, entry, FileType.DIRECTORY, 0755, 0).id();
      if (!mount.meta.groupOf(made).equals(mount.meta.groupOf(parent))) {
        return entry;
      }
    }
  }

  @Test
  void a_new_directory_of_a_small_tree_is_cached_as_empty_until_another_mount_changes_it()
      throws Exception {
    WritebackFixture.awaitThat(
        "a directory without a read",
        () -> {
          InodeId top = make(ROOT, FileType.DIRECTORY);
          InodeId directory =
              mount.vfs.entries().make(CALLER, top, name("src"), FileType.DIRECTORY, 0755, 0).id();
          double before = reads(mount);
          for (int i = 0; i < 5; i++) {
            make(directory, FileType.REGULAR);
          }
          boolean wasCached = reads(mount) == before;

          InodeId file =
              other
                  .vfs
                  .entries()
                  .make(CALLER, directory, name("f"), FileType.REGULAR, 0644, 0)
                  .id();
          assertThat(mount.vfs.paths().lookup(directory, name("f")).id()).isEqualTo(file);
          return wasCached;
        });
  }

  @Test
  void filling_a_new_directory_in_another_group_takes_one_read() throws Exception {
    WritebackFixture.awaitThat(
        "a directory with one read",
        () -> {
          InodeId directory = mount.namespace.child(ROOT, directoryInAnotherGroup(ROOT));
          double before = reads(mount);
          for (int i = 0; i < 5; i++) {
            make(directory, FileType.REGULAR);
          }
          return reads(mount) - before == 1;
        });
  }

  @Test
  @Tag("extended")
  void a_directory_that_was_listed_without_a_lease_is_listed_again_with_one() throws Exception {
    Duration hour = Duration.ofHours(1);
    MetaOptions longTimeouts =
        new MetaOptions(
            hour, hour, Duration.ZERO, hour, Duration.ofMinutes(1), 100_000, true, null);
    try (LocalMount reader = new LocalMount(cluster, "fs", longTimeouts, MountState.inMemory())) {
      InodeId directory = make(ROOT, FileType.DIRECTORY);
      make(directory, FileType.REGULAR); // starts a cooldown
      reader.namespace.list(directory, ByteString.EMPTY, reader.namespace.beginListing());
      WritebackFixture.awaitThat(
          "a missing name without a read",
          () -> {
            double before = reads(reader);
            assertMissing(reader, directory, name("n" + ++names));
            return reads(reader) == before;
          });
    }
  }

  @Test
  void a_directory_stays_cached_through_own_changes_across_groups() throws Exception {
    InodeId file = make(ROOT, FileType.REGULAR);
    WritebackFixture.awaitThat(
        "a mkdir, rmdir, link and unlink without a read",
        () -> {
          InodeId directory = mount.namespace.child(ROOT, directoryInAnotherGroup(ROOT));
          for (int i = 0; i < 3; i++) {
            make(directory, FileType.REGULAR);
          }
          double before = reads(mount);
          ByteString subdirectory = directoryInAnotherGroup(directory);
          mount.vfs.entries().removeDirectory(directory, subdirectory);
          assertMissing(mount, directory, subdirectory);
          ByteString link = newName(directory);
          mount.vfs.entries().link(file, directory, link);
          assertThat(mount.vfs.paths().lookup(directory, link).nlink()).isEqualTo(2);
          mount.vfs.entries().unlink(directory, link);
          assertMissing(mount, directory, link);
          boolean stayedCached = reads(mount) == before;

          other.vfs.entries().link(file, directory, link);
          assertThat(mount.namespace.child(directory, link)).isEqualTo(file);
          mount.vfs.entries().unlink(directory, link);
          assertMissing(other, directory, link);
          return stayedCached;
        });
  }

  @Test
  void another_host_caches_a_directory_right_after_an_uncontended_mkdir_and_symlink()
      throws Exception {
    WritebackFixture.awaitThat(
        "a link with one read",
        () -> {
          InodeId directory = mount.namespace.child(ROOT, directoryInAnotherGroup(ROOT));
          for (int i = 0; i < 5; i++) {
            make(directory, FileType.DIRECTORY);
          }
          ByteString link = newName(directory);
          mount.vfs.entries().symlink(CALLER, directory, link, name("old"));
          boolean wasCached = readsOfTenLookups(directory, link) == 1;

          // The first symlink needs a recall, and the second comes during the cooldown.
          ByteString later = newName(directory);
          mount.vfs.entries().symlink(CALLER, directory, newName(directory), name("first"));
          mount.vfs.entries().symlink(CALLER, directory, later, name("second"));
          return readsOfTenLookups(directory, later) >= 10 && wasCached;
        });
  }

  private static double readsOfTenLookups(InodeId directory, ByteString entry) throws IOException {
    double before = reads(other);
    for (int i = 0; i < 10; i++) {
      other.vfs.paths().lookup(directory, entry);
    }
    return reads(other) - before;
  }

  /** Appends a line as the kernel would. */
  private static void append(LocalMount on, InodeId directory, ByteString entry, String line)
      throws IOException {
    Attributes file = on.vfs.paths().lookup(directory, entry);
    long handle = on.vfs.handles().open(file.id(), OpenMode.APPEND).handle();
    on.vfs.writes().write(handle, file.length(), name(line).asReadOnlyByteBuffer());
    on.vfs.writes().flushOnClose(handle);
    on.vfs.handles().release(handle);
  }

  private static String content(LocalMount on, InodeId file) throws IOException {
    return ByteString.copyFrom(OnLocalMount.read(on.vfs, file, 0, 1000)).toStringUtf8();
  }

  private static double requests() {
    return reads(mount)
        + Stream.of("OPEN", "GET_INODES", "GET_FILES", "GET_CHUNKS", "CREATE", "COMMIT", "COMPACT")
            .mapToDouble(mount::requests)
            .sum();
  }

  private static InodeId create(InodeId directory, ByteString entry) throws IOException {
    return mount.vfs.entries().make(CALLER, directory, entry, FileType.REGULAR, 0644, 0).id();
  }

  @Test
  void reopening_a_log_for_each_line_costs_little_more_than_its_commits() throws Exception {
    WritebackFixture.awaitThat(
        "50 appends in 60 requests",
        () -> {
          InodeId directory = make(ROOT, FileType.DIRECTORY);
          ByteString log = newName(directory);
          InodeId file = create(directory, log);
          double before = requests();
          StringBuilder lines = new StringBuilder();
          for (int i = 0; i < 50; i++) {
            append(mount, directory, log, i + "\n");
            lines.append(i).append('\n');
          }
          double cost = requests() - before;
          mount.dropBlocks();
          assertThat(content(mount, file)).isEqualTo(lines.toString());
          assertThat(content(other, file)).isEqualTo(lines.toString());
          return cost <= 60;
        });
  }

  /** Returns a new file that the mount opens for writing without a request, with the text "ab". */
  private static InodeId leasedLog(InodeId directory, ByteString[] entry) throws Exception {
    InodeId[] file = new InodeId[1];
    WritebackFixture.awaitThat(
        "an append without an open request",
        () -> {
          entry[0] = newName(directory);
          file[0] = create(directory, entry[0]);
          append(mount, directory, entry[0], "a");
          double before = mount.requests("OPEN");
          append(mount, directory, entry[0], "b");
          return mount.requests("OPEN") == before;
        });
    return file[0];
  }

  @Test
  void an_open_for_writing_sees_the_changes_of_another_mount() throws Exception {
    InodeId directory = make(ROOT, FileType.DIRECTORY);
    ByteString[] entry = new ByteString[1];
    InodeId file = leasedLog(directory, entry);
    long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    append(other, directory, entry[0], "c");
    mount.vfs.writes().write(handle, 0, name("A").asReadOnlyByteBuffer());
    mount.vfs.handles().release(handle);
    append(mount, directory, entry[0], "d");
    assertThat(content(mount, file)).isEqualTo("Abcd");
    assertThat(content(other, file)).isEqualTo("Abcd");
  }

  @Test
  void a_file_that_was_opened_for_writing_from_the_cache_survives_its_removal() throws Exception {
    for (LocalMount remover : List.of(mount, other)) {
      InodeId directory = make(ROOT, FileType.DIRECTORY);
      ByteString[] entry = new ByteString[1];
      InodeId file = leasedLog(directory, entry);
      mount.meta.opens().reportNow(); // the close of the first append
      long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
      remover.vfs.entries().unlink(directory, entry[0]);
      mount.vfs.writes().write(handle, 2, name("c").asReadOnlyByteBuffer());
      mount.vfs.writes().flush(handle);
      assertThat(content(mount, file)).isEqualTo("abc");
      mount.vfs.handles().release(handle);
    }
  }

  @Test
  void a_directory_is_cached_again_right_after_an_own_rename_across_groups() throws Exception {
    WritebackFixture.awaitThat(
        "twenty creates with three reads",
        () -> {
          InodeId directory = make(ROOT, FileType.DIRECTORY);
          ByteString partial = directoryInAnotherGroup(directory);
          ByteString complete = newName(directory);
          InodeId moved = mount.namespace.child(directory, partial);
          mount.vfs.entries().rename(directory, partial, directory, complete);
          double before = reads(mount);
          for (int i = 0; i < 20; i++) {
            make(directory, FileType.REGULAR);
          }
          double cost = reads(mount) - before;
          assertMissing(mount, directory, partial);
          assertThat(mount.namespace.child(directory, complete)).isEqualTo(moved);
          other.vfs.entries().rename(directory, complete, directory, partial);
          assertMissing(mount, directory, complete);
          return cost <= 3;
        });
  }
}
