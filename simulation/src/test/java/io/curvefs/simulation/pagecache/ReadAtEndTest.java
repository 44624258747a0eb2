package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.KernelInode.PAGE;
import static io.curvefs.simulation.pagecache.ScriptedHosts.LEASE;
import static io.curvefs.simulation.pagecache.ScriptedHosts.filled;
import static io.curvefs.simulation.pagecache.ScriptedHosts.writeAndSync;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.simulation.pagecache.ScriptedHosts.Host;
import io.curvefs.simulation.pagecache.ScriptedHosts.Storage;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** A read with O_RDWR does not end before another host's unflushed extension of the file. */
@Tag("extended")
class ReadAtEndTest {
  @ParameterizedTest
  @EnumSource
  void a_read_includes_the_unflushed_extension_of_another_host(Storage storage) {
    ScriptedHosts.run(
        storage,
        false,
        hosts -> {
          Host second = hosts.add();
          Host first = hosts.add();
          hosts.settle();
          Descriptor alone = hosts.fill(first, 1);
          assertThat(alone.pread(PAGE, PAGE)).isEmpty(); // the kernel caches the length
          Descriptor late = second.open(hosts.file, Flags.O_RDWR);

          late.pwrite(PAGE, filled(2, PAGE));
          assertThat(alone.pread(PAGE, 2 * PAGE)).isEqualTo(filled(2, PAGE));
          late.pwrite(2 * PAGE, filled(3, PAGE));
          assertThat(alone.pread(2 * PAGE, 2 * PAGE)).isEqualTo(filled(3, PAGE));
          alone.pwrite(3 * PAGE, filled(4, PAGE));
          assertThat(late.pread(3 * PAGE, 2 * PAGE)).isEqualTo(filled(4, PAGE));
        });
  }

  @Test
  void opens_under_a_lease_are_found_although_the_leader_has_not_seen_them() {
    ScriptedHosts.run(
        hosts -> {
          Host writer = hosts.add();
          Host reader = hosts.add();
          hosts.fill(writer, 1).close();
          hosts.openAndRead(reader, hosts.file).close();
          hosts.cluster.pause(LEASE.multipliedBy(2));
          hosts.openAndRead(writer, hosts.file).close();
          hosts.openAndRead(reader, hosts.file).close();
          hosts.settle();
          int opens = writer.mount().requests("OPEN") + reader.mount().requests("OPEN");
          Descriptor written = writer.open(hosts.file, Flags.O_RDWR);
          Descriptor read = reader.open(hosts.file, Flags.O_RDWR);
          assertThat(writer.mount().requests("OPEN") + reader.mount().requests("OPEN"))
              .isEqualTo(opens);

          written.pwrite(PAGE, filled(2, 10));

          assertThat(read.pread(PAGE, PAGE)).isEqualTo(filled(2, 10));
        });
  }

  @Test
  void a_host_that_has_only_read_is_found_once_it_reopens_the_file_for_writing() {
    ScriptedHosts.run(
        hosts -> {
          Descriptor first = hosts.fill(hosts.add(), 1);
          Host other = hosts.add();
          hosts.openAndRead(other, hosts.file);
          hosts.settle();
          writeAndSync(first, 0, filled(1, 10));
          assertThat(first.pread(PAGE, PAGE)).isEmpty();
          hosts.cluster.pause(LEASE.multipliedBy(2));
          hosts.openAndRead(other, hosts.file);

          other.open(hosts.file, Flags.O_RDWR).pwrite(PAGE, filled(2, 10));

          assertThat(first.pread(PAGE, PAGE)).isEqualTo(filled(2, 10));
        });
  }

  @Test
  void each_rank_is_notified_of_the_others_once() {
    ScriptedHosts.run(
        hosts -> {
          List<Host> ranks = new ArrayList<>();
          List<Descriptor> files = new ArrayList<>();
          for (int i = 0; i < 6; i++) {
            ranks.add(hosts.add());
            files.add(ranks.get(i).open(hosts.file, Flags.O_RDWR));
          }
          hosts.settle();
          int notices = ranks.stream().mapToInt(Host::notices).sum();

          for (int i = 0; i < files.size(); i++) {
            files.get(i).pwrite((long) i * PAGE, filled(i + 1, PAGE));
          }

          assertThat(ranks.stream().mapToInt(Host::notices).sum() - notices).isBetween(5, 6);
          assertThat(files.get(0).pread(5 * PAGE, 2 * PAGE)).isEqualTo(filled(6, PAGE));
        });
  }

  @Test
  void a_host_that_is_alone_again_is_notified_of_the_next_writer() {
    ScriptedHosts.run(
        hosts -> {
          Descriptor first = hosts.fill(hosts.add(), 1);
          Host other = hosts.add();
          hosts.settle();
          for (int page = 1; page <= 2; page++) {
            try (Descriptor late = other.open(hosts.file, Flags.O_RDWR)) {
              late.pwrite((long) page * PAGE, filled(2, PAGE));
              assertThat(first.pread((long) page * PAGE, 2 * PAGE)).isEqualTo(filled(2, PAGE));
            }
            hosts.cluster.pause(LEASE.multipliedBy(2));
            assertThat(first.pread((page + 1L) * PAGE, PAGE)).isEmpty();
            assertThat(first.pread((page + 1L) * PAGE, PAGE)).isEmpty(); // caches the length
          }
        });
  }

  @Test
  void a_new_leader_finds_the_writers() {
    ScriptedHosts.run(
        hosts -> {
          Descriptor read = hosts.fill(hosts.add(), 1);
          Host writer = hosts.add();
          hosts.settle();
          writer.open(hosts.file, Flags.O_RDWR).pwrite(PAGE, filled(2, 10));
          hosts.cluster.deposeLeaderOf(hosts.file);

          assertThat(read.pread(PAGE, PAGE)).isEqualTo(filled(2, 10));
        });
  }

  @Test
  void two_hosts_that_read_the_end_at_once_do_not_wait_for_each_other() {
    ScriptedHosts.run(
        hosts -> {
          Descriptor one = hosts.fill(hosts.add(), 1);
          Host host = hosts.add();
          Descriptor other = host.open(hosts.file, Flags.O_RDWR);
          hosts.settle();
          one.pwrite(PAGE, filled(2, 10));
          other.pwrite(PAGE + 10, filled(2, 10));

          Duration time =
              hosts.timeOf(
                  () -> {
                    var read =
                        hosts.cluster.start(host.mount().process(), () -> other.pread(PAGE, PAGE));
                    assertThat(one.pread(PAGE, PAGE)).hasSize(20);
                    assertThat(hosts.cluster.await(read)).hasSize(20);
                  });

          assertThat(time).isLessThan(Duration.ofSeconds(1));
        });
  }

  @Test
  void a_stalled_host_delays_only_the_first_extension_and_only_briefly() {
    ScriptedHosts.run(
        hosts -> {
          Host stalled = hosts.add();
          stalled.open(hosts.file, Flags.O_RDWR);
          Descriptor written = hosts.add().open(hosts.file, Flags.O_RDWR);
          hosts.settle();
          stalled.mount().process().suspend();

          assertThat(hosts.timeOf(() -> written.pwrite(0, filled(1, 10))))
              .isLessThan(Duration.ofSeconds(3));
          assertThat(hosts.timeOf(() -> written.pwrite(10, filled(1, 10))))
              .isLessThan(Duration.ofSeconds(1));
        });
  }

  @Test
  void a_stalled_host_delays_the_reads_only_once() {
    ScriptedHosts.run(
        hosts -> {
          Descriptor read = hosts.fill(hosts.add(), 1);
          Host stalled = hosts.add();
          stalled.open(hosts.file, Flags.O_RDWR);
          hosts.settle();
          stalled.mount().process().suspend();

          assertThat(hosts.timeOf(() -> read.pread(PAGE, 1))).isLessThan(LEASE.plusSeconds(2));
          assertThat(hosts.timeOf(() -> read.pread(PAGE, 1))).isLessThan(Duration.ofSeconds(1));
        });
  }

  @Test
  void a_writer_with_followers_and_appenders_reads_the_end_without_a_request() {
    ScriptedHosts.run(
        hosts -> {
          Host writer = hosts.add();
          Host follower = hosts.add();
          Descriptor followed = follower.open(hosts.file, Flags.O_RDONLY);
          Descriptor log = follower.open(hosts.file, Flags.O_RDWR_APPEND);
          hosts.settle();
          Descriptor written = hosts.fill(writer, 1);
          written.pread(PAGE, 1);
          hosts.settle();
          followed.pread(0, 2 * PAGE);
          int requests = writer.requests() + follower.requests();

          for (int i = 0; i < 5; i++) {
            written.pwrite(PAGE + i, filled(2, 1));
            assertThat(written.pread(PAGE, PAGE)).hasSize(i + 1);
            assertThat(followed.pread(PAGE, PAGE)).isEmpty();
            assertThat(log.pread(PAGE, PAGE)).isEmpty();
          }

          assertThat(writer.requests() + follower.requests()).isEqualTo(requests);
        });
  }

  @Test
  void writers_that_do_not_read_announce_themselves_once_and_flush_nothing() {
    ScriptedHosts.run(
        hosts -> {
          Host first = hosts.add();
          Host second = hosts.add();
          hosts.settle();
          Descriptor one = first.open(hosts.file, Flags.O_RDWR);
          Descriptor other = second.open(hosts.file, Flags.O_RDWR);
          hosts.settle(); // a mount's first report of its open files causes a notice too
          int firstHad = first.notices();
          int secondHad = second.notices();

          for (int i = 0; i < 5; i++) {
            other.pwrite((10 + i) * PAGE, filled(2, PAGE));
            one.pwrite(i * PAGE, filled(1, PAGE));
          }

          assertThat(first.notices() - firstHad).isOne();
          assertThat(second.notices() - secondHad).isLessThanOrEqualTo(1);
          assertThat(first.mount().requests("COMMIT") + second.mount().requests("COMMIT")).isZero();
        });
  }
}
