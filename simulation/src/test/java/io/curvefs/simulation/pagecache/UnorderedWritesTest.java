package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.KernelInode.PAGE;
import static io.curvefs.simulation.pagecache.ScriptedHosts.LEASE;
import static io.curvefs.simulation.pagecache.ScriptedHosts.filled;
import static io.curvefs.simulation.pagecache.ScriptedHosts.writeAndSync;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import io.curvefs.client.file.FileIo;
import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedBucket;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.pagecache.ScriptedHosts.Host;
import io.curvefs.simulation.pagecache.ScriptedHosts.Storage;
import java.io.IOException;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Two hosts change one range, with write-back journals or while one of them gets no notices. */
class UnorderedWritesTest {
  /** Too large to be sent in a commit. */
  private static final int PAGES = 80;

  private static final int BYTES = PAGES * PAGE;
  private static final SimulatedBucket.Faults OUTAGE = new SimulatedBucket.Faults(1, 0, 0, 0);

  /** A program that has read the whole file, which is filled with ones. */
  private static final class Writer {
    final ScriptedHosts hosts;
    final Host host;
    final Descriptor file;
    final byte[] data;

    Writer(ScriptedHosts hosts, Storage storage) throws Exception {
      this.hosts = hosts;
      host = hosts.add(storage);
      file = host.open(hosts.file, Flags.O_RDWR);
      data = file.pread(0, BYTES);
      hosts.settle();
    }

    /** Sets each other element of the first bytes, and writes all of those back. */
    void change(int parity, int elementBytes, int bytes, boolean isMapped) throws IOException {
      Descriptor.Mapping mapping = isMapped ? file.mmap() : null;
      for (int at = parity * elementBytes; at < bytes; at += 2 * elementBytes) {
        byte[] element = filled(2 + parity, elementBytes);
        System.arraycopy(element, 0, data, at, elementBytes);
        if (mapping != null) {
          mapping.store(at, element);
        }
      }
      if (mapping == null) {
        file.pwrite(0, Arrays.copyOf(data, bytes));
      }
    }

    CompletableFuture<Boolean> startSync() {
      return hosts.cluster.start(
          host.mount().process(),
          () -> {
            file.fsync();
            return true;
          });
    }

    SimulatedProcess process() {
      return host.mount().process();
    }
  }

  private static void run(ScriptedHosts.Script script) {
    ScriptedHosts.run(
        hosts -> {
          hosts.fill(hosts.add(), PAGES).close();
          script.run(hosts);
        });
  }

  private static void assertBothChanges(int elementBytes, int bytes, Writer... writers)
      throws IOException {
    byte[] expected = filled(1, BYTES);
    for (int at = 0; at < bytes; at++) {
      expected[at] = (byte) (2 + at / elementBytes % 2);
    }
    for (Writer writer : writers) {
      assertThat(Arrays.mismatch(writer.file.pread(0, BYTES), expected)).isEqualTo(-1);
    }
  }

  @ParameterizedTest
  @CsvSource({
    "WRITE_BACK, 64, 1, true",
    "WRITE_BACK, 1, 1, false",
    "WRITE_BACK, 64, 80, false",
    "BUCKET, 1024, 80, true"
  })
  void simultaneous_syncs_keep_both_changes_despite_a_journal(
      Storage second, int elementBytes, int pages, boolean isMapped) {
    run(
        hosts -> {
          Writer one = new Writer(hosts, Storage.WRITE_BACK);
          Writer other = new Writer(hosts, second);
          one.change(0, elementBytes, pages * PAGE, isMapped);
          other.change(1, elementBytes, pages * PAGE, isMapped);

          for (CompletableFuture<Boolean> sync : List.of(one.startSync(), other.startSync())) {
            hosts.cluster.await(sync);
          }
          assertBothChanges(elementBytes, pages * PAGE, one, other);
        });
  }

  @ParameterizedTest
  @CsvSource({"false, false", "true, false", "false, true", "true, true"})
  void a_search_for_conflicts_that_a_mark_has_overtaken_drops_no_synced_data(
      boolean wasLate, boolean isMarkInFlight) {
    run(
        hosts -> {
          Writer one = new Writer(hosts, Storage.WRITE_BACK);
          ScriptedHosts.writeAndSync(one.file, 0, one.data); // the journal's claim needs the bucket
          Descriptor other = hosts.add().open(hosts.file, Flags.O_RDWR);
          hosts.settle();
          ScriptedHosts.writeAndSync(other, 100, filled(3, 10));
          CompletableFuture<Void> uploads = hosts.cluster.bucket().stallPutsOf(one.process());
          one.file.pwrite(0, filled(2, BYTES));
          FileIo data = hosts.dataOf(one.host);
          data.makeDurable(); // journaled, but not marked
          hosts.settle();

          CompletableFuture<Void> search = new CompletableFuture<>();
          AtomicBoolean isHeld = new AtomicBoolean();
          one.host
              .mount()
              .traffic()
              .holdResponses(
                  request ->
                      request instanceof ReadRequest read
                          && read.hasGetChunks()
                          && !isHeld.getAndSet(true),
                  search);
          // The writer is dead as the search begins, and another program then continues the file.
          data.setWriters(hasLostSession -> wasLate && !isHeld.get());
          ScriptedHosts.writeAndSync(other, BYTES, filled(3, 10));
          var unused = hosts.cluster.start(one.process(), one.file::fstat);
          hosts.cluster.until("the search has begun", isHeld::get);
          hosts.cluster.pause(Duration.ofMillis(100));
          CompletableFuture<Void> mark = new CompletableFuture<>();
          one.host
              .mount()
              .traffic()
              .holdResponses(
                  request ->
                      isMarkInFlight
                          && request instanceof MutateRequest mutate
                          && mutate.hasMarkPending(),
                  mark);
          CompletableFuture<Boolean> synced =
              hosts.cluster.start(
                  one.process(),
                  () -> {
                    one.file.fsync();
                    return true;
                  });
          hosts.cluster.pause(Duration.ofMillis(500));
          search.complete(null);
          hosts.cluster.pause(Duration.ofMillis(500));
          mark.complete(null);
          hosts.cluster.await(synced);
          hosts.settle();
          uploads.complete(null);

          assertThat(Arrays.mismatch(other.pread(0, BYTES), filled(2, BYTES))).isEqualTo(-1);
        });
  }

  @Test
  void on_a_volume_a_page_that_a_write_has_replaced_whole_is_merged_when_it_is_mapped() {
    ScriptedHosts.run(
        Storage.VOLUME,
        false,
        hosts -> {
          // Without leases, all bytes of a write count as changed, as with O_WRONLY.
          Descriptor mapped =
              hosts.fill(hosts.add(SimulatedMount.options(false, Scenario.LIVENESS_BOUND)), 1);
          Descriptor other = hosts.add().open(hosts.file, Flags.O_RDWR);
          hosts.settle();

          mapped.mmap().store(0, filled(2, 1));
          writeAndSync(other, 1, filled(3, 1));
          mapped.fsync();

          assertThat(other.pread(0, 3)).containsExactly(2, 3, 1);
        });
  }

  @ParameterizedTest
  @EnumSource(names = {"BUCKET", "WRITE_BACK"})
  void a_merge_waits_for_synced_data_in_another_hosts_journal(Storage second) {
    run(
        hosts -> {
          Writer one = new Writer(hosts, Storage.WRITE_BACK);
          Writer other = new Writer(hosts, second);
          one.change(0, 4, BYTES, false);
          other.change(1, 4, BYTES, false);
          CompletableFuture<Void> uploads = hosts.cluster.bucket().stallPutsOf(one.process());
          one.file.fsync();

          CompletableFuture<Boolean> sync = other.startSync();
          hosts.cluster.pause(Duration.ofSeconds(8));
          assertThat(sync).isNotDone();
          uploads.complete(null);
          hosts.cluster.await(sync);
          assertBothChanges(4, BYTES, one, other);
        });
  }

  @ParameterizedTest
  @EnumSource(names = {"BUCKET", "WRITE_BACK"})
  void a_mapped_page_does_not_repeat_its_hosts_append_over_another_hosts(Storage storage) {
    int bytes = 20 * PAGE; // too many for the commit itself
    ScriptedHosts.run(
        hosts -> {
          Host here = hosts.add(storage);
          Host there = hosts.add();
          Descriptor mapped = here.open(hosts.file, Flags.O_RDWR);
          ScriptedHosts.writeAndSync(mapped, 0, filled(1, 100));
          hosts.settle();
          Descriptor.Mapping mapping = mapped.mmap();
          mapping.load(0, 100);
          Descriptor other = there.open(hosts.file, Flags.O_WRONLY_APPEND);
          here.open(hosts.file, Flags.O_RDWR_APPEND).pwrite(0, filled(2, bytes));
          mapping.store(0, filled(4, 10));
          ScriptedHosts.writeAndSync(other, 0, filled(3, 50));

          mapping.msync();

          byte[] content = there.open(hosts.file, Flags.O_RDONLY).readToEnd(0);
          assertThat(content).hasSize(150 + bytes).startsWith(filled(4, 10));
          assertThat(content).containsSequence(filled(3, 50)).containsSequence(filled(2, bytes));
        });
  }

  @Test
  void journaled_writers_of_separate_ranges_need_one_mark_each_and_no_upload() {
    run(
        hosts -> {
          List<Writer> writers =
              List.of(new Writer(hosts, Storage.WRITE_BACK), new Writer(hosts, Storage.WRITE_BACK));
          hosts.cluster.bucket().setFaults(OUTAGE);
          writers.get(0).file.pwrite(0, filled(2, BYTES));
          writers.get(1).file.pwrite(BYTES, filled(3, BYTES));

          for (CompletableFuture<Boolean> sync : writers.stream().map(Writer::startSync).toList()) {
            hosts.cluster.await(sync);
          }
          for (Writer writer : writers) {
            assertThat(writer.host.mount().requests("MARK_PENDING")).isEqualTo(1);
          }
        });
  }

  @Test
  void a_lone_journaled_writer_needs_no_upload_even_after_an_election() {
    run(
        hosts -> {
          Writer only = new Writer(hosts, Storage.WRITE_BACK);
          hosts.cluster.bucket().setFaults(OUTAGE);
          for (int round = 2; round < 6; round++) {
            writeAndSync(only.file, 0, filled(round, BYTES));
            hosts.cluster.deposeLeaderOf(hosts.file);
            hosts.settle();
          }
          assertThat(only.host.mount().requests("MARK_PENDING")).isEqualTo(4);
        });
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_crashed_hosts_unmerged_pages_are_kept_unless_they_would_undo_a_change(boolean isShared) {
    run(
        hosts -> {
          Writer crashing = new Writer(hosts, Storage.WRITE_BACK);
          Writer first = isShared ? new Writer(hosts, Storage.BUCKET) : crashing;
          first.change(0, 4, isShared ? BYTES : PAGE, false);
          if (!isShared) {
            first.file.fsync();
            hosts.settle();
          }
          hosts.cluster.bucket().stallPutsOf(crashing.process());
          crashing.change(1, 4, BYTES, isShared);
          if (isShared) {
            first.file.fsync(); // makes the other kernel write its pages back
          }
          hosts.cluster.pause(Duration.ofMinutes(1));

          hosts.crashAndRecover(crashing.host);

          byte[] stored = hosts.add().open(hosts.file, Flags.O_RDONLY).pread(0, BYTES);
          assertThat(Arrays.mismatch(stored, first.data)).isEqualTo(-1);
        });
  }

  @Test
  void a_crashed_hosts_pages_are_kept_beside_an_earlier_change_of_another_range() {
    run(
        hosts -> {
          Writer crashing = new Writer(hosts, Storage.WRITE_BACK);
          Descriptor other = hosts.add().open(hosts.file, Flags.O_RDWR);
          writeAndSync(other, BYTES - PAGE, filled(9, PAGE));
          Arrays.fill(crashing.data, BYTES - PAGE, BYTES, (byte) 9);
          hosts.settle();
          crashing.file.pread(BYTES - PAGE, PAGE);
          hosts.cluster.bucket().stallPutsOf(crashing.process());
          crashing.change(1, 4, BYTES - PAGE, false);
          hosts.cluster.pause(Duration.ofMinutes(1));

          hosts.crashAndRecover(crashing.host);

          byte[] stored = hosts.add().open(hosts.file, Flags.O_RDONLY).pread(0, BYTES);
          assertThat(Arrays.mismatch(stored, crashing.data)).isEqualTo(-1);
        });
  }

  @ParameterizedTest
  @EnumSource(names = {"BUCKET", "WRITE_BACK"})
  void a_writer_whose_served_data_is_gone_gets_an_error_and_undoes_nothing(Storage storage) {
    run(
        hosts -> {
          Writer one = new Writer(hosts, Storage.BUCKET);
          Writer other = new Writer(hosts, storage);
          one.change(0, 4, BYTES, false);
          hosts.forgetServedData(other.host);
          other.change(1, 4, BYTES, false);
          one.file.fsync();

          assertThatIOException().isThrownBy(other.file::fsync);
          assertThatIOException().isThrownBy(other.file::close);
          hosts.settle();
          assertThat(Arrays.mismatch(one.file.pread(0, BYTES), one.data)).isEqualTo(-1);
        });
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_write_of_a_host_that_is_cut_off_is_merged_unless_it_follows_the_sync(boolean follows) {
    run(
        hosts -> {
          Writer absent = new Writer(hosts, Storage.BUCKET);
          Writer other = new Writer(hosts, Storage.BUCKET);
          hosts.cluster.isolate(absent.process());
          hosts.cluster.pause(LEASE.plusSeconds(1));
          if (!follows) {
            absent.change(0, 4, PAGE, false);
          }
          hosts.cluster.pause(Duration.ofSeconds(2));
          other.change(1, 4, PAGE, false);
          other.file.fsync();
          if (follows) {
            absent.change(0, 4, PAGE, false);
          }
          hosts.cluster.heal();
          hosts.cluster.until(
              "the host has caught up",
              () -> absent.host.mount().meta().watches().isCurrent(hosts.file));
          absent.file.fsync();

          if (follows) {
            assertThat(other.file.pread(0, BYTES)).isEqualTo(absent.data);
          } else {
            assertBothChanges(4, PAGE, absent, other);
          }
        });
  }
}
