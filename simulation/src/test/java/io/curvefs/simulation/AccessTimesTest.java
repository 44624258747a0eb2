package io.curvefs.simulation;

import static io.curvefs.simulation.ScriptedCluster.name;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.pagecache.Kernel;
import io.curvefs.client.vfs.FileRequests;
import io.curvefs.client.vfs.OpenFlags;
import io.curvefs.client.vfs.OpenResult;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What reads do to access times, what that costs, and what other hosts then see. */
@Tag("extended")
class AccessTimesTest {
  private static final Duration DAY = Duration.ofDays(1);
  private static final Duration OLD = Duration.ofDays(40);
  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  /** Covers a report and its way to the other hosts. */
  private static final Duration ARRIVAL = Duration.ofSeconds(10);

  private static final class Host {
    final ScriptedCluster test;
    final SimulatedProcess process;
    final SimulatedMount mount;
    final Vfs vfs;

    Host(ScriptedCluster test, String name) throws Exception {
      this(test, name, Kernel.NONE);
    }

    Host(ScriptedCluster test, String name, Kernel kernel) throws Exception {
      this.test = test;
      process = test.simulation.newProcess(name, 0);
      mount = test.mount(process, SimulatedMount.options(true, TIMEOUT));
      vfs = call(() -> new DataMount(mount, kernel).vfs());
    }

    <T> T call(Callable<T> call) throws Exception {
      return test.await(test.start(process, call));
    }

    long open(InodeId file, int flags) throws Exception {
      return call(
          () -> {
            OpenResult opened = vfs.requests().open(file, flags, 1);
            vfs.requests().finishOpen(opened, flags);
            return opened.handle();
          });
    }

    void use(InodeId file, int flags) throws Exception {
      long handle = open(file, flags);
      call(
          () -> {
            vfs.handles().release(handle);
            return true;
          });
    }

    void read(InodeId file) throws Exception {
      use(file, OpenFlags.READ_ONLY);
    }

    Attributes stat(InodeId file) throws Exception {
      return call(() -> vfs.requests().getattr(file));
    }

    long daysUnread(InodeId file) throws Exception {
      return days(test, stat(file));
    }

    void lease(InodeId file) throws Exception {
      test.until(
          "a lease",
          () -> stat(file).nlink() > 0 && mount.namespace().leasedAttributes(file) != null);
    }

    void touch(InodeId file, Duration age) throws Exception {
      call(() -> vfs.requests().setattr(aged(test, file, age)));
    }
  }

  private static long days(ScriptedCluster test, Attributes file) {
    return Duration.ofSeconds(test.simulation.driver().now().getSeconds() - file.atimeSeconds())
        .toDays();
  }

  private static long storedDays(ScriptedCluster test, InodeId file) throws Exception {
    return days(test, test.observer.namespace().freshAttributes(file));
  }

  private static SetAttributes.Builder aged(ScriptedCluster test, InodeId file, Duration age) {
    long seconds = test.simulation.driver().now().getSeconds() - age.toSeconds();
    return SetAttributes.newBuilder()
        .setInode(file.value())
        .setAtime(Timestamp.newBuilder().setSeconds(seconds));
  }

  /** Sets the time as release 0.9 does. */
  private static InodeId file(ScriptedCluster test, String name, Duration age) throws Exception {
    InodeId file = test.create(InodeId.ROOT, name, FileType.REGULAR);
    test.observer.namespace().setAttributes(aged(test, file, age));
    return file;
  }

  private static InodeId link(ScriptedCluster test, String name) throws Exception {
    Create.Builder create =
        ScriptedCluster.entry(InodeId.ROOT, name, FileType.SYMLINK)
            .setSymlinkTarget(name("target"));
    InodeId link = test.observer.namespace().mutator().create(create).id();
    test.observer.namespace().setAttributes(aged(test, link, OLD));
    return link;
  }

  /** Counts the files in each entry that records reads. */
  private static List<Integer> entries(ScriptedCluster test) {
    List<Integer> sizes = new ArrayList<>();
    test.raft.addHook(
        (step, group, entry, leader) -> {
          if (step == Step.COMMITTED && entry.hasRecordReads()) {
            sizes.add(entry.getRecordReads().getInodesCount());
          }
        });
    return sizes;
  }

  @Test
  void a_read_changes_only_a_due_access_time_and_a_lease_holder_sees_it_without_a_request() {
    ScriptedCluster.run(
        3,
        test -> {
          InodeId used = file(test, "used", OLD);
          InodeId recent = file(test, "recent", Duration.ofHours(23));
          InodeId idle = file(test, "idle", OLD);
          Host reader = new Host(test, "reader");
          Host purger = new Host(test, "purger");
          purger.lease(used);
          purger.lease(idle);
          Attributes before = purger.stat(used);
          long recentBefore = reader.stat(recent).atimeSeconds();
          int requests = purger.mount.requests("GET_INODES", "GET_VERSIONS");
          List<Integer> entries = entries(test);

          reader.read(used);
          reader.read(recent);
          reader.use(idle, OpenFlags.READ_ONLY | OpenFlags.NO_ATIME);
          reader.use(idle, OpenFlags.WRITE_ONLY);
          assertThat(reader.mount.requests("RECORD_READS")).as("no read waits").isZero();
          test.pause(ARRIVAL);
          reader.read(used);
          purger.read(used);
          test.pause(ARRIVAL);

          Attributes after = test.observer.namespace().freshAttributes(used);
          assertThat(days(test, after)).isZero();
          assertThat(after.withAtime(before.atimeSeconds())).isEqualTo(before);
          assertThat(purger.stat(used)).isEqualTo(after);
          assertThat(reader.stat(used)).isEqualTo(after);
          assertThat(purger.mount.requests("GET_INODES", "GET_VERSIONS")).isEqualTo(requests);
          assertThat(purger.mount.requests("RECORD_READS")).isZero();
          assertThat(storedDays(test, idle)).isEqualTo(40);
          assertThat(test.observer.namespace().freshAttributes(recent).atimeSeconds())
              .isEqualTo(recentBefore);
          assertThat(entries).containsExactly(1);
        });
  }

  @Test
  void a_symbolic_link_counts_as_read_when_it_is_followed_but_not_by_a_stat() {
    ScriptedCluster.run(
        3,
        test -> {
          InodeId followed = link(test, "python");
          InodeId idle = link(test, "idle");
          Host reader = new Host(test, "reader");
          Host purger = new Host(test, "purger");
          purger.lease(followed);
          reader.call(() -> reader.vfs.requests().readlink(followed));
          reader.stat(idle);
          test.pause(ARRIVAL);

          assertThat(purger.daysUnread(followed)).isZero();
          assertThat(purger.daysUnread(idle)).isEqualTo(40);
        });
  }

  @Test
  void many_hosts_that_read_the_same_files_cost_one_update_for_each_file() {
    ScriptedCluster.run(
        1,
        test -> {
          List<InodeId> files = new ArrayList<>();
          List<Host> hosts = new ArrayList<>();
          for (int i = 0; i < 10; i++) {
            files.add(file(test, "file" + i, OLD));
            hosts.add(new Host(test, "host" + i));
          }
          List<Integer> entries = entries(test);
          for (Host host : hosts) {
            for (InodeId file : files) {
              host.read(file);
            }
          }
          test.pause(ARRIVAL);

          assertThat(entries.stream().mapToInt(Integer::intValue).sum()).isEqualTo(files.size());
          assertThat(entries).hasSizeLessThanOrEqualTo(2);
          for (Host host : hosts) {
            assertThat(host.mount.requests("RECORD_READS")).isLessThanOrEqualTo(1);
            assertThat(host.daysUnread(files.get(9))).isZero();
          }
        });
  }

  @ParameterizedTest
  @ValueSource(strings = {"briefly", "long", "new leader", "split"})
  void a_holder_that_was_cut_off_learns_of_the_reads_that_it_has_missed(String how) {
    ScriptedCluster.run(
        3,
        test -> {
          InodeId used = file(test, "used", OLD);
          InodeId idle = file(test, "idle", OLD);
          Host reader = new Host(test, "reader");
          Host purger = new Host(test, "purger");
          purger.lease(used);
          purger.lease(idle);
          reader.read(used);
          test.pause(Duration.ofSeconds(1));
          test.isolate(purger.process);
          test.pause(Duration.ofSeconds(how.equals("long") ? 40 : 5));
          assertThat(storedDays(test, used)).isZero();
          if (how.equals("new leader")) {
            test.deposeLeaderOf(used);
          } else if (how.equals("split")) {
            new Splits(test.cluster, test.admin).split(test.observer.meta().groupOf(used));
          }
          test.heal();
          test.pause(ARRIVAL.multipliedBy(2));

          assertThat(purger.daysUnread(used)).isZero();
          assertThat(purger.daysUnread(idle)).isEqualTo(40);
        });
  }

  @Test
  void a_report_survives_an_outage_and_an_unmount_sends_the_last_one() {
    ScriptedCluster.run(
        1,
        test -> {
          InodeId first = file(test, "first", OLD);
          InodeId last = file(test, "last", OLD);
          Host reader = new Host(test, "reader");
          reader.read(first);
          test.isolate(reader.process);
          test.pause(TIMEOUT.plus(ARRIVAL));
          assertThat(storedDays(test, first)).isEqualTo(40);
          test.heal();
          test.until("the report", () -> storedDays(test, first) == 0);

          reader.read(last);
          reader.call(
              () -> {
                reader.vfs.accessTimes().close();
                return true;
              });
          assertThat(storedDays(test, last)).isZero();
        });
  }

  @Test
  void a_file_that_stays_open_stays_read_and_a_time_that_is_set_after_a_read_wins() {
    ScriptedCluster.run(
        1,
        test -> {
          Duration almostDue = DAY.minusMinutes(2);
          InodeId mapped = file(test, "mapped", almostDue);
          InodeId closed = file(test, "closed", almostDue);
          InodeId restored = file(test, "restored", OLD);
          Host reader = new Host(test, "reader");
          reader.open(mapped, OpenFlags.READ_ONLY);
          reader.read(closed);
          reader.open(closed, OpenFlags.READ_ONLY | OpenFlags.NO_ATIME);
          reader.read(restored);
          reader.touch(restored, OLD);
          test.pause(Duration.ofMinutes(5).plus(ARRIVAL));

          assertThat(storedDays(test, mapped)).isZero();
          assertThat(storedDays(test, closed)).isEqualTo(1);
          assertThat(storedDays(test, restored)).isEqualTo(40);
        });
  }

  @Test
  void a_time_that_is_set_while_an_earlier_read_is_being_reported_wins() {
    ScriptedCluster.run(
        1,
        test -> {
          InodeId file = file(test, "restored", OLD);
          Host reader = new Host(test, "reader");
          reader.read(file);
          test.until("the report", () -> reader.mount.requests("RECORD_READS") > 0);
          reader.touch(file, OLD);
          test.pause(ARRIVAL);

          assertThat(storedDays(test, file)).isEqualTo(40);
          assertThat(reader.daysUnread(file)).isEqualTo(40);
        });
  }

  @Test
  void without_opens_a_stat_counts_only_for_a_file_that_the_kernel_can_read_without_a_request() {
    ScriptedCluster.run(
        1,
        test -> {
          InodeId cached = file(test, "cached", DAY.minusSeconds(20));
          InodeId cold = file(test, "cold", OLD);
          InodeId idle = file(test, "idle", OLD);
          InodeId empty = file(test, "empty", OLD);
          for (InodeId file : List.of(cached, cold, idle)) {
            test.observer
                .namespace()
                .setAttributes(SetAttributes.newBuilder().setInode(file.value()).setLength(1));
          }
          Host reader =
              new Host(
                  test,
                  "reader",
                  new Kernel() {
                    @Override
                    public boolean skipsOpens() {
                      return true;
                    }
                  });
          for (InodeId file : List.of(cached, cold)) {
            reader.call(
                () -> {
                  reader
                      .vfs
                      .requests()
                      .read(new FileRequests.Io(1, file, 0, 0, 0, true), ByteBuffer.allocate(4096));
                  return true;
                });
          }
          test.pause(Duration.ofSeconds(30));
          assertThat(storedDays(test, cached)).isEqualTo(1);
          reader.stat(cached);
          reader.stat(idle);
          reader.stat(empty);
          test.pause(ARRIVAL);

          assertThat(storedDays(test, cached)).isZero();
          assertThat(storedDays(test, cold)).isZero();
          assertThat(storedDays(test, empty)).as("the empty file").isZero();
          assertThat(storedDays(test, idle)).isEqualTo(40);
        });
  }

  @Test
  void a_file_from_before_the_tracking_looks_read_at_its_start_until_a_program_sets_the_time() {
    ScriptedCluster.run(
        1,
        2,
        ScriptedCluster.inBucket().setUntrackedReads(true),
        test -> {
          InodeId file = file(test, "old", OLD);
          Host host = new Host(test, "host");
          assertThat(host.daysUnread(file)).isZero();
          ScriptedCluster.chmod(test.observer, file, 0600);
          test.pause(ARRIVAL);
          assertThat(host.daysUnread(file)).isZero();
          List<Attributes> listed = new ArrayList<>();
          host.call(
              () -> {
                host.vfs
                    .directories()
                    .readWithAttributes(
                        host.vfs.directories().open(InodeId.ROOT),
                        0,
                        (entry, inode, type, next, attributes, leased) ->
                            !entry.equals(name("old")) || listed.add(attributes));
                return true;
              });
          assertThat(listed).containsExactly(host.stat(file));

          host.touch(file, OLD);
          assertThat(new Host(test, "other").daysUnread(file)).isEqualTo(40);
          host.read(file);
          test.pause(ARRIVAL);
          assertThat(host.daysUnread(file)).isZero();
        });
  }
}
