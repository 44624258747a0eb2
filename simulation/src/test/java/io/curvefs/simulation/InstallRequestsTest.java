package io.curvefs.simulation;

import static io.curvefs.simulation.DataMount.CALLER;
import static io.curvefs.simulation.ScriptedCluster.name;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * The metaserver reads of programs that build a tree. The counts depend on leases and cooldowns, so
 * they are taken in simulated time.
 */
@Tag("extended")
class InstallRequestsTest {
  private static final InodeId ROOT = InodeId.ROOT;

  /** A mount that is called as the kernel would call it. */
  private static final class Host {
    final SimulatedMount mount;
    final NamespaceClient namespace;
    final DataMount data;
    final Vfs vfs;
    private int names;

    Host(SimulatedMount mount) {
      this.mount = mount;
      namespace = mount.namespace();
      data = new DataMount(mount);
      vfs = data.vfs();
    }

    int reads() {
      return mount.requests("LOOKUP", "LIST_DIRECTORY");
    }

    int requests() {
      return reads()
          + mount.requests(
              "OPEN", "GET_INODES", "GET_FILES", "GET_CHUNKS", "CREATE", "COMMIT", "COMPACT");
    }

    void assertMissing(InodeId parent, ByteString entry) {
      assertThatThrownBy(() -> vfs.paths().lookup(parent, entry))
          .isInstanceOfSatisfying(
              ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOENT));
    }

    /** Returns an unused name, after the lookup that the kernel sends before it creates one. */
    ByteString newName(InodeId parent) {
      ByteString entry = name("n" + ++names);
      assertMissing(parent, entry);
      return entry;
    }

    InodeId make(InodeId parent, ByteString entry, FileType type) throws IOException {
      return vfs.entries().make(CALLER, parent, entry, type, 0755, 0).id();
    }

    InodeId make(InodeId parent, FileType type) throws IOException {
      return make(parent, newName(parent), type);
    }

    void fill(InodeId directory, int count, FileType type) throws IOException {
      for (int i = 0; i < count; i++) {
        make(directory, type);
      }
    }

    ByteString directoryInAnotherGroup(InodeId parent) throws IOException {
      while (true) {
        ByteString entry = newName(parent);
        InodeId made = make(parent, entry, FileType.DIRECTORY);
        if (!mount.meta().groupOf(made).equals(mount.meta().groupOf(parent))) {
          return entry;
        }
      }
    }

    InodeId topInAnotherGroup() throws IOException {
      return namespace.child(ROOT, directoryInAnotherGroup(ROOT));
    }

    int readsOfTenLookups(InodeId directory, ByteString entry) throws IOException {
      int before = reads();
      for (int i = 0; i < 10; i++) {
        vfs.paths().lookup(directory, entry);
      }
      return reads() - before;
    }

    void append(InodeId directory, ByteString entry, String line) throws IOException {
      Attributes file = vfs.paths().lookup(directory, entry);
      long handle = vfs.handles().open(file.id(), OpenMode.APPEND).handle();
      vfs.writes().write(handle, file.length(), name(line).asReadOnlyByteBuffer());
      vfs.writes().flushOnClose(handle);
      vfs.handles().release(handle);
    }

    String content(InodeId file) throws IOException {
      return ByteString.copyFrom(data.read(file)).toStringUtf8();
    }

    /** Creates a file with the text "ab", which opens for writing without a request. */
    InodeId leasedLog(InodeId directory, ByteString entry) throws IOException {
      InodeId file = make(directory, entry, FileType.REGULAR);
      append(directory, entry, "a");
      int before = mount.requests("OPEN");
      append(directory, entry, "b");
      assertThat(mount.requests("OPEN")).isEqualTo(before);
      return file;
    }
  }

  @FunctionalInterface
  private interface Script {
    void run(ScriptedCluster test, Host host, Host other) throws Exception;
  }

  /** Runs a script on two mounts that have a lease from each Raft group. */
  private static void run(Script script) {
    ScriptedCluster.run(
        1,
        test -> {
          Host host = new Host(test.mount(test.simulation.driver(), true));
          Host other = new Host(test.mount(test.simulation.driver(), true));
          for (InodeId directory : List.of(ROOT, host.topInAnotherGroup())) {
            host.assertMissing(directory, name("missing"));
            other.assertMissing(directory, name("missing"));
          }
          test.pause(LeasePeriods.DEFAULT.cooldown());
          script.run(test, host, other);
        });
  }

  @Test
  void a_new_directory_of_a_small_tree_is_cached_as_empty_until_another_mount_changes_it() {
    run(
        (test, host, other) -> {
          InodeId top = host.make(ROOT, FileType.DIRECTORY);
          InodeId directory = host.make(top, name("src"), FileType.DIRECTORY);
          int before = host.reads();
          host.fill(directory, 5, FileType.REGULAR);
          assertThat(host.reads()).isEqualTo(before);

          InodeId file = other.make(directory, name("f"), FileType.REGULAR);
          assertThat(host.vfs.paths().lookup(directory, name("f")).id()).isEqualTo(file);
        });
  }

  @Test
  void filling_a_new_directory_in_another_group_takes_one_read() {
    run(
        (test, host, other) -> {
          InodeId directory = host.topInAnotherGroup();
          int before = host.reads();
          host.fill(directory, 5, FileType.REGULAR);
          assertThat(host.reads() - before).isOne();
        });
  }

  @Test
  void a_directory_that_was_listed_without_a_lease_is_listed_again_with_one() {
    Duration hour = Duration.ofHours(1);
    MetaOptions longTimeouts =
        new MetaOptions(
            hour,
            hour,
            Duration.ZERO,
            hour,
            Duration.ofMinutes(1),
            100_000,
            true,
            SimulatedMount.options(true, hour).tokens());
    run(
        (test, host, other) -> {
          Host reader =
              new Host(
                  SimulatedMount.connect(
                      test.cluster, Scenario.FILE_SYSTEM, test.simulation.driver(), longTimeouts));
          InodeId directory = host.make(ROOT, FileType.DIRECTORY);
          host.make(directory, FileType.REGULAR); // starts a cooldown
          reader.namespace.list(directory, ByteString.EMPTY, reader.namespace.beginListing());
          test.pause(LeasePeriods.DEFAULT.cooldown());

          int before = reader.reads();
          for (int i = 0; i < 100; i++) {
            reader.assertMissing(directory, name("missing" + i));
          }
          assertThat(reader.reads() - before).isBetween(1, 3);
        });
  }

  @Test
  void a_directory_stays_cached_through_own_changes_across_groups() {
    run(
        (test, host, other) -> {
          InodeId file = host.make(ROOT, FileType.REGULAR);
          InodeId directory = host.topInAnotherGroup();
          host.fill(directory, 3, FileType.REGULAR);
          int before = host.reads();
          ByteString subdirectory = host.directoryInAnotherGroup(directory);
          host.vfs.entries().removeDirectory(directory, subdirectory);
          host.assertMissing(directory, subdirectory);
          ByteString link = host.newName(directory);
          host.vfs.entries().link(file, directory, link);
          assertThat(host.vfs.paths().lookup(directory, link).nlink()).isEqualTo(2);
          host.vfs.entries().unlink(directory, link);
          host.assertMissing(directory, link);
          assertThat(host.reads()).isEqualTo(before);

          other.vfs.entries().link(file, directory, link);
          assertThat(host.namespace.child(directory, link)).isEqualTo(file);
          host.vfs.entries().unlink(directory, link);
          other.assertMissing(directory, link);
        });
  }

  @Test
  void another_host_caches_a_directory_right_after_an_uncontended_mkdir_and_symlink() {
    run(
        (test, host, other) -> {
          InodeId directory = host.topInAnotherGroup();
          host.fill(directory, 5, FileType.DIRECTORY);
          ByteString link = host.newName(directory);
          host.vfs.entries().symlink(CALLER, directory, link, name("old"));
          assertThat(other.readsOfTenLookups(directory, link)).isOne();

          // The first symlink needs a recall, and the second comes during the cooldown.
          ByteString later = host.newName(directory);
          host.vfs.entries().symlink(CALLER, directory, host.newName(directory), name("first"));
          host.vfs.entries().symlink(CALLER, directory, later, name("second"));
          assertThat(other.readsOfTenLookups(directory, later)).isGreaterThanOrEqualTo(10);
        });
  }

  @Test
  void a_local_mkdir_that_recalls_a_lease_leaves_both_directories_leasable() {
    run(
        (test, host, other) -> {
          InodeId job = host.make(ROOT, FileType.DIRECTORY);
          other.assertMissing(job, name("output"));
          InodeId output = host.make(job, name("output"), FileType.DIRECTORY);
          assertThat(output.partition()).isEqualTo(job.partition());
          int before = other.mount.requests("LOOKUP");
          for (int rank = 0; rank < 8; rank++) {
            assertThat(other.vfs.paths().lookup(job, name("output")).id()).isEqualTo(output);
            other.assertMissing(output, name("missing"));
          }
          assertThat(other.mount.requests("LOOKUP") - before).isLessThanOrEqualTo(3);
        });
  }

  @Test
  void reopening_a_log_for_each_line_costs_little_more_than_its_commits() {
    run(
        (test, host, other) -> {
          InodeId directory = host.make(ROOT, FileType.DIRECTORY);
          ByteString log = host.newName(directory);
          InodeId file = host.make(directory, log, FileType.REGULAR);
          int before = host.requests();
          StringBuilder lines = new StringBuilder();
          for (int i = 0; i < 50; i++) {
            host.append(directory, log, i + "\n");
            lines.append(i).append('\n');
          }
          assertThat(host.requests() - before).isBetween(50, 60);
          assertThat(host.content(file)).isEqualTo(lines.toString());
          assertThat(other.content(file)).isEqualTo(lines.toString());
        });
  }

  @Test
  void an_open_for_writing_sees_the_changes_of_another_mount() {
    run(
        (test, host, other) -> {
          InodeId directory = host.make(ROOT, FileType.DIRECTORY);
          ByteString entry = host.newName(directory);
          InodeId file = host.leasedLog(directory, entry);
          long handle = host.vfs.handles().open(file, OpenMode.WRITE).handle();
          other.append(directory, entry, "c");
          host.vfs.writes().write(handle, 0, name("A").asReadOnlyByteBuffer());
          host.vfs.handles().release(handle);
          host.append(directory, entry, "d");
          assertThat(host.content(file)).isEqualTo("Abcd");
          assertThat(other.content(file)).isEqualTo("Abcd");
        });
  }

  @Test
  void a_file_that_was_opened_for_writing_from_the_cache_survives_its_removal() {
    run(
        (test, host, other) -> {
          for (Host remover : List.of(host, other)) {
            InodeId directory = host.make(ROOT, FileType.DIRECTORY);
            ByteString entry = host.newName(directory);
            InodeId file = host.leasedLog(directory, entry);
            host.mount.meta().opens().reportNow(); // the close of the first append
            long handle = host.vfs.handles().open(file, OpenMode.WRITE).handle();
            remover.vfs.entries().unlink(directory, entry);
            host.vfs.writes().write(handle, 2, name("c").asReadOnlyByteBuffer());
            host.vfs.writes().flush(handle);
            assertThat(host.content(file)).isEqualTo("abc");
            host.vfs.handles().release(handle);
          }
        });
  }

  @Test
  void a_directory_is_cached_again_right_after_an_own_rename_across_groups() {
    run(
        (test, host, other) -> {
          InodeId directory = host.make(ROOT, FileType.DIRECTORY);
          ByteString partial = host.directoryInAnotherGroup(directory);
          ByteString complete = host.newName(directory);
          InodeId moved = host.namespace.child(directory, partial);
          host.vfs.entries().rename(directory, partial, directory, complete);
          int before = host.reads();
          host.fill(directory, 20, FileType.REGULAR);
          assertThat(host.reads() - before).isLessThanOrEqualTo(3);

          host.assertMissing(directory, partial);
          assertThat(host.namespace.child(directory, complete)).isEqualTo(moved);
          other.vfs.entries().rename(directory, complete, directory, partial);
          host.assertMissing(directory, complete);
        });
  }
}
