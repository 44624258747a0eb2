package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.KernelInode.PAGE;
import static io.curvefs.simulation.pagecache.ScriptedHosts.LEASE;
import static io.curvefs.simulation.pagecache.ScriptedHosts.filled;
import static io.curvefs.simulation.pagecache.ScriptedHosts.writeAndSync;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.pagecache.ScriptedHosts.Host;
import io.curvefs.simulation.pagecache.ScriptedHosts.Storage;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Counts the requests and notices that it takes for open files to follow other hosts' writes. */
@Tag("extended")
class NoticeCostTest {
  private static final int CROWD = 20;
  private static final int LINES = 100;
  private static final int LINE_BYTES = 50;

  /** With the first write, just enough for a compaction in the leader. */
  private static final int OVERWRITES = 31;

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_file_that_no_other_host_has_open_costs_only_its_commits(boolean followsElection) {
    ScriptedHosts.run(
        hosts -> {
          Host only = hosts.add();
          Descriptor file = hosts.fill(only, 2);
          Host former = hosts.add();
          hosts.openAndRead(former, hosts.file).close();
          if (followsElection) {
            hosts.cluster.deposeLeaderOf(hosts.file);
          }
          hosts.cluster.pause(LEASE.multipliedBy(2));
          writeAndSync(file, 0, filled(2, 10));
          file.pread(0, 2 * PAGE);
          int requests = only.requests();
          int commits = only.mount().requests("COMMIT");
          int notices = only.notices() + former.notices();

          for (int i = 0; i < 5; i++) {
            writeAndSync(file, i, filled(3, 10));
            assertThat(file.pread(i, 10)).isEqualTo(filled(3, 10));
            assertThat(only.kernel().requests().getattr(hosts.file)).isEqualTo(2 * PAGE);
          }
          file.pwrite(0, filled(4, 10));
          file.close();

          assertThat(only.mount().requests("COMMIT") - commits).isEqualTo(6);
          assertThat(only.requests() - requests).isEqualTo(6);
          assertThat(only.notices() + former.notices()).isEqualTo(notices);
        });
  }

  @Test
  void a_file_that_another_host_reads_costs_one_wait_and_one_acknowledgement_for_each_fsync() {
    ScriptedHosts.run(
        hosts -> {
          Host writer = hosts.add();
          Descriptor written = hosts.fill(writer, 1);
          Host reader = hosts.add();
          hosts.openAndRead(reader, hosts.file);
          hosts.settle();
          writeAndSync(written, 0, filled(2, 10));
          int writerRequests = writer.requests();
          int readerRequests = reader.requests();
          int notices = reader.notices();

          for (int i = 0; i < 5; i++) {
            writeAndSync(written, 0, filled(3 + i, 10));
          }

          assertThat(writer.requests() - writerRequests).isEqualTo(10);
          assertThat(reader.requests() - readerRequests).isEqualTo(5);
          assertThat(reader.notices() - notices).isEqualTo(5);
        });
  }

  @Test
  void a_commit_beyond_a_hole_leaves_the_ranks_in_that_hole_alone() {
    ScriptedHosts.run(
        hosts -> {
          Host first = hosts.add();
          Descriptor low = first.open(hosts.file, Flags.O_RDWR);
          Descriptor high = hosts.add().open(hosts.file, Flags.O_RDWR);
          hosts.settle();
          low.pwrite(0, filled(2, PAGE));
          low.pwrite(PAGE, filled(2, PAGE));
          long kernelReads = first.kernelReads();

          writeAndSync(high, 4 * PAGE, filled(3, PAGE));

          assertThat(first.mount().requests("COMMIT")).isZero();
          assertThat(low.pread(0, PAGE)).isEqualTo(filled(2, PAGE));
          assertThat(first.kernelReads()).isEqualTo(kernelReads);
          assertThat(low.pread(3 * PAGE, PAGE)).isEqualTo(filled(0, PAGE));
          assertThat(low.pread(4 * PAGE, PAGE)).isEqualTo(filled(3, PAGE));
        });
  }

  @Test
  void compaction_causes_no_notice() {
    ScriptedHosts.run(
        hosts -> {
          Host writer = hosts.add();
          Descriptor written = hosts.fill(writer, 1);
          Host reader = hosts.add();
          Descriptor read = hosts.openAndRead(reader, hosts.file);
          hosts.settle();
          int notices = reader.notices();
          for (int i = 0; i < OVERWRITES; i++) {
            writeAndSync(written, 100 * i, filled(2, 10));
          }
          byte[] content = read.pread(0, PAGE);
          long kernelReads = reader.kernelReads();
          Callable<Integer> extents =
              () ->
                  writer
                      .mount()
                      .namespace()
                      .chunks(hosts.file, 0, 1)
                      .getChunks(0)
                      .getChunk()
                      .getExtentsCount();

          hosts.cluster.until("the leader compacts the chunk", () -> extents.call() == 1);
          hosts.settle();

          assertThat(read.pread(0, PAGE)).isEqualTo(content);
          assertThat(reader.notices() - notices).isEqualTo(OVERWRITES);
          assertThat(reader.kernelReads()).isEqualTo(kernelReads);
        });
  }

  @Test
  void readers_of_an_unchanged_file_send_nothing_and_keep_their_pages_through_an_election() {
    ScriptedHosts.run(
        hosts -> {
          hosts.fill(hosts.add(), 1).close();
          hosts.settle();
          Host reader = hosts.add();
          Descriptor read = hosts.openAndRead(reader, hosts.file);
          hosts.openAndRead(hosts.add(), hosts.file);
          hosts.settle();
          read.pread(0, 2 * PAGE);
          int requests = reader.requests();
          long kernelReads = reader.kernelReads();

          for (int i = 0; i < 10; i++) {
            hosts.settle();
            assertThat(read.pread(0, 2 * PAGE)).hasSize(PAGE);
          }
          assertThat(reader.requests()).isEqualTo(requests);

          hosts.cluster.deposeLeaderOf(hosts.file);
          hosts.cluster.pause(LEASE.multipliedBy(2));
          assertThat(read.pread(0, 2 * PAGE)).hasSize(PAGE);
          assertThat(reader.kernelReads()).isEqualTo(kernelReads);
        });
  }

  @ParameterizedTest
  @EnumSource
  void a_reader_of_another_range_gets_one_notice_and_keeps_its_pages(Storage storage) {
    ScriptedHosts.run(
        storage,
        false,
        hosts -> {
          Descriptor written = hosts.fill(hosts.add(), 64);
          hosts.settle();
          Host reader = hosts.add();
          Descriptor read = hosts.openAndRead(reader, hosts.file);
          hosts.settle();
          int notices = reader.notices();
          long kernelReads = reader.kernelReads();

          for (int page = 50; page < 60; page++) {
            writeAndSync(written, (long) page * PAGE, filled(2, PAGE));
            assertThat(read.pread(0, PAGE)).isEqualTo(filled(1, PAGE));
          }
          assertThat(reader.notices() - notices).isEqualTo(1);
          assertThat(reader.kernelReads()).isEqualTo(kernelReads);

          assertThat(read.pread(59L * PAGE, PAGE)).isEqualTo(filled(2, PAGE));
          writeAndSync(written, 59L * PAGE, filled(3, PAGE));
          assertThat(read.pread(59L * PAGE, PAGE)).isEqualTo(filled(3, PAGE));
        });
  }

  @ParameterizedTest
  @EnumSource(names = {"BUCKET", "VOLUME"})
  void a_busy_log_takes_a_few_notices_for_each_host_and_its_followers_see_each_line(
      Storage storage) {
    ScriptedHosts.run(
        storage,
        false,
        hosts -> {
          Map<Host, Descriptor> appenders = openOnCrowd(hosts, Flags.O_WRONLY_APPEND);
          Map<Host, Descriptor> followers = openOnCrowd(hosts, Flags.O_RDONLY);
          hosts.settle();
          Map<Host, Integer> before = new LinkedHashMap<>();
          appenders.keySet().forEach(host -> before.put(host, host.notices()));
          followers.keySet().forEach(host -> before.put(host, host.notices()));
          List<Descriptor> logs = List.copyOf(appenders.values());

          for (int line = 0; line < LINES; line++) {
            byte[] bytes = filled(line + 1, LINE_BYTES);
            writeAndSync(logs.get(line % CROWD), 0, bytes);
            for (Descriptor follower : followers.values()) {
              assertThat(follower.pread((long) line * LINE_BYTES, PAGE)).isEqualTo(bytes);
            }
          }

          assertThat(appenders.keySet().stream().map(host -> host.notices() - before.get(host)))
              .allMatch(notices -> notices <= 1);
          assertThat(followers.keySet().stream().map(host -> host.notices() - before.get(host)))
              .allMatch(notices -> notices <= 3);
        });
  }

  private static Map<Host, Descriptor> openOnCrowd(ScriptedHosts hosts, Flags flags)
      throws Exception {
    Map<Host, Descriptor> opened = new LinkedHashMap<>();
    while (opened.size() < CROWD) {
      Host host = hosts.add();
      opened.put(host, host.open(hosts.file, flags));
    }
    return opened;
  }

  @ParameterizedTest
  @CsvSource({"true, 60", "false, 0"})
  void a_mount_with_open_cache_or_without_leases_gets_no_notice_and_delays_no_writer(
      boolean hasLeases, int openCacheSeconds) {
    MetaOptions usual = SimulatedMount.options(hasLeases, Scenario.LIVENESS_BOUND);
    MetaOptions options =
        new MetaOptions(
            usual.attributeTimeout(),
            usual.entryTimeout(),
            usual.negativeTimeout(),
            Duration.ofSeconds(openCacheSeconds),
            usual.operationMax(),
            usual.knownFiles(),
            hasLeases,
            usual.tokens());
    ScriptedHosts.run(
        hosts -> {
          Host writer = hosts.add();
          Descriptor written = hosts.fill(writer, 1);
          Host reader = hosts.add(options);
          hosts.openAndRead(reader, hosts.file);
          hosts.settle();
          writeAndSync(written, 0, filled(2, 10));
          assertThat(reader.notices()).isZero();
          reader.mount().process().suspend();
          int requests = writer.requests();

          assertThat(hosts.timeOf(() -> writeAndSync(written, 0, filled(3, 10))))
              .isLessThan(Duration.ofSeconds(1));
          assertThat(writer.requests() - requests).isEqualTo(1);
        });
  }

  @Test
  void a_crowd_of_ranks_that_extend_a_file_in_turn_keeps_watching_its_growth() {
    ScriptedHosts.run(
        hosts -> {
          List<Descriptor> ranks = new ArrayList<>();
          while (ranks.size() < 12) {
            ranks.add(hosts.add().open(hosts.file, Flags.O_RDWR));
          }
          Host follower = hosts.add();
          Descriptor followed = follower.open(hosts.file, Flags.O_RDONLY);
          hosts.settle();
          for (int i = 0; i < 6; i++) {
            writeAndSync(ranks.get(1), 10 * i, filled(1, 10));
          }
          assertThat(ranks.get(0).pread(0, PAGE)).isEqualTo(filled(1, 60));
          assertThat(followed.pread(0, PAGE)).isEqualTo(filled(1, 60));
          Descriptor latecomer = follower.open(hosts.file, Flags.O_RDWR);
          assertThat(followed.pread(0, PAGE)).isEqualTo(filled(1, 60));

          writeAndSync(ranks.get(1), 60, filled(2, 10));
          writeAndSync(ranks.get(0), 70, filled(3, 10));
          latecomer.pwrite(80, filled(4, 10));

          assertThat(ranks.get(0).pread(60, 10)).isEqualTo(filled(2, 10));
          assertThat(followed.pread(60, 10)).isEqualTo(filled(2, 10));
        });
  }

  @Test
  void an_appender_in_a_crowd_that_starts_to_write_in_place_exposes_no_zeros() {
    ScriptedHosts.run(
        hosts -> {
          Descriptor writer = hosts.add().open(hosts.file, Flags.O_RDWR);
          for (int i = 0; i < 9; i++) {
            hosts.add().open(hosts.file, Flags.O_RDONLY);
          }
          Host late = hosts.add();
          Descriptor appender = late.open(hosts.file, Flags.O_WRONLY_APPEND);
          Descriptor reader = late.open(hosts.file, Flags.O_RDONLY);
          hosts.settle();
          for (int i = 0; i < 6; i++) {
            writeAndSync(writer, 10 * i, filled(1, 10));
          }
          assertThat(reader.pread(0, PAGE)).isEqualTo(filled(1, 60));
          writeAndSync(writer, 60, filled(2, 10));

          KernelInode inode = late.kernel().inode(hosts.file);
          Descriptor afterFcntl =
              new Descriptor(late.kernel(), inode, Flags.O_RDWR, appender.handle, true);
          afterFcntl.pwrite(PAGE, filled(3, 10));

          assertThat(reader.pread(60, 10)).isEqualTo(filled(2, 10));
        });
  }

  @Test
  void hosts_that_reopen_a_log_for_each_line_get_notices_only_at_first() {
    ScriptedHosts.run(
        hosts -> {
          List<Host> all = new ArrayList<>();
          while (all.size() < 12) {
            all.add(hosts.add());
          }
          hosts.settle();
          for (int line = 0; line < 5; line++) {
            for (Host host : all) {
              try (Descriptor log = host.kernel().open(hosts.file, Flags.O_WRONLY_APPEND, false)) {
                log.pwrite(0, filled(1, 10));
              }
            }
          }
          assertThat(all).extracting(Host::notices).allMatch(notices -> notices <= 2);

          Descriptor written = all.get(0).open(hosts.file, Flags.O_WRONLY_APPEND);
          all.get(1).open(hosts.file, Flags.O_WRONLY_APPEND);
          Descriptor read = all.get(1).open(hosts.file, Flags.O_RDONLY);
          assertThat(read.pread(0, PAGE)).isEqualTo(filled(1, 600));
          writeAndSync(written, 0, filled(2, 10));
          assertThat(read.pread(600, PAGE)).isEqualTo(filled(2, 10));
        });
  }

  @Test
  void a_host_that_has_read_its_log_once_gets_no_notice_for_each_line() {
    ScriptedHosts.run(
        hosts -> {
          Descriptor log = hosts.add().open(hosts.file, Flags.O_WRONLY_APPEND);
          Host other = hosts.add();
          other.open(hosts.file, Flags.O_WRONLY_APPEND);
          other.open(hosts.file, Flags.O_RDONLY).close();
          hosts.settle();
          int before = other.notices();

          for (int line = 0; line < 20; line++) {
            writeAndSync(log, 0, filled(1, 10));
          }

          assertThat(other.notices() - before).isOne();
        });
  }
}
