package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.KernelInode.PAGE;
import static io.curvefs.simulation.pagecache.ScriptedHosts.LEASE;
import static io.curvefs.simulation.pagecache.ScriptedHosts.filled;
import static io.curvefs.simulation.pagecache.ScriptedHosts.writeAndSync;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.MountTraffic;
import io.curvefs.simulation.pagecache.ScriptedHosts.Host;
import io.curvefs.simulation.pagecache.ScriptedHosts.Storage;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** An open file follows another host's changes at awkward moments. All times are simulated. */
@Tag("extended")
class OpenFileFollowsTest {
  private static final Duration PROMPTLY = Duration.ofSeconds(1);
  private static final Duration A_FEW_SECONDS = Duration.ofSeconds(4);

  @Test
  void a_dead_watcher_of_several_files_delays_the_writer_once_for_a_lease() {
    ScriptedHosts.run(
        hosts -> {
          Host writer = hosts.add();
          Host reader = hosts.add();
          List<Descriptor> files = new ArrayList<>();
          for (int i = 0; i < 3; i++) {
            InodeId inode = hosts.cluster.create(InodeId.ROOT, "file" + i, FileType.REGULAR);
            files.add(writer.open(inode, Flags.O_RDWR));
            writeAndSync(files.get(i), 0, filled(1, PAGE));
            hosts.openAndRead(reader, inode);
          }
          hosts.settle();
          reader.mount().process().kill();

          assertThat(hosts.timeOf(() -> writeAndSync(files.get(0), 0, filled(2, 10))))
              .isBetween(LEASE.minusSeconds(3), LEASE.plusSeconds(2));
          for (Descriptor file : files) {
            assertThat(hosts.timeOf(() -> writeAndSync(file, 0, filled(3, 10))))
                .isLessThan(PROMPTLY);
          }
        });
  }

  /** The longer pause also ends the session. */
  @ParameterizedTest
  @ValueSource(ints = {0, 30})
  void a_paused_mount_answers_nothing_stale_when_it_resumes(int furtherSeconds) {
    ScriptedHosts.run(
        hosts -> {
          Descriptor written = hosts.fill(hosts.add(), 64);
          Host reader = hosts.add();
          Descriptor read = hosts.openAndRead(reader, hosts.file);
          hosts.settle();
          reader.mount().process().suspend();
          writeAndSync(written, 0, filled(2, PAGE));
          writeAndSync(written, 63L * PAGE, filled(2, 2 * PAGE));
          hosts.cluster.pause(Duration.ofSeconds(furtherSeconds));
          CompletableFuture<Boolean> answered = new CompletableFuture<>();
          reader.mount().traffic().holdResponses(KeepOpenRequest.class::isInstance, answered);
          hosts.cluster.simulation.driver().completeOnTimeout(answered, true, PROMPTLY);
          reader.mount().process().resume();

          assertThat(
                  reader.kernel().requests().read(hosts.file, read.handle, 63L * PAGE, PAGE, false))
              .isEqualTo(filled(2, PAGE));
          assertThat(reader.kernel().requests().getattr(hosts.file)).isEqualTo(65L * PAGE);
          assertThat(read.pread(0, PAGE)).isEqualTo(filled(2, PAGE));
        });
  }

  @Test
  void a_notice_that_overtakes_the_response_to_an_open_is_not_lost() {
    ScriptedHosts.run(
        hosts -> {
          Host reader = hosts.add();
          Descriptor written = hosts.fill(hosts.add(), 1);
          hosts.openAndRead(reader, hosts.file).close();
          hosts.settle();
          written.ftruncate(PAGE + 1); // ends the reader's lease, so that its open is a request
          CompletableFuture<Boolean> synced = new CompletableFuture<>();
          reader.mount().traffic().holdResponses(ReadRequest.class::isInstance, synced);
          CompletableFuture<Descriptor> opened =
              hosts.cluster.start(
                  reader.mount().process(),
                  () -> {
                    KernelRequests.Opened open =
                        reader.kernel().requests().open(hosts.file, Flags.O_RDONLY, 1);
                    KernelInode inode = reader.kernel().inode(hosts.file);
                    if (!open.reply().keepPages()) {
                      inode.dropPages(0, Long.MAX_VALUE);
                    }
                    return new Descriptor(
                        reader.kernel(),
                        inode,
                        Flags.O_RDONLY,
                        open.handle(),
                        open.reply().isDirect());
                  });
          hosts.cluster.pause(Duration.ofMillis(200));
          int notices = reader.notices();

          writeAndSync(written, 0, filled(2, 2 * PAGE));
          assertThat(reader.notices() - notices).isEqualTo(1);
          assertThat(opened).isNotDone();
          synced.complete(true);

          Descriptor read = hosts.cluster.await(opened);
          assertThat(read.sendfile(0, 3 * PAGE)).isEqualTo(filled(2, 2 * PAGE));
          writeAndSync(written, 0, filled(3, 3 * PAGE));
          assertThat(read.sendfile(0, 4 * PAGE)).isEqualTo(filled(3, 3 * PAGE));
        });
  }

  private static CompletableFuture<Descriptor> startOpen(ScriptedHosts hosts, Host reader) {
    return hosts.cluster.start(
        reader.mount().process(), () -> reader.open(hosts.file, Flags.O_RDONLY));
  }

  @ParameterizedTest
  @EnumSource(names = {"BUCKET", "VOLUME"})
  void an_open_that_the_first_report_of_open_files_lacks_gets_the_changes_before_that_report(
      Storage storage) {
    ScriptedHosts.run(
        storage,
        false,
        hosts -> {
          Descriptor written = hosts.fill(hosts.add(), 1);
          Host reader = hosts.add();
          CompletableFuture<Boolean> polled = new CompletableFuture<>();
          CompletableFuture<Boolean> reported = new CompletableFuture<>();
          MountTraffic traffic = reader.mount().traffic();
          traffic.holdResponses(KeepOpenRequest.class::isInstance, polled);
          traffic.holdResponses(
              request -> request instanceof ReadRequest read && read.hasOpen(), reported);
          CompletableFuture<Descriptor> opened = startOpen(hosts, reader);
          hosts.cluster.pause(PROMPTLY.multipliedBy(2));

          writeAndSync(written, 0, filled(2, 2 * PAGE));
          polled.complete(true);
          hosts.cluster.pause(PROMPTLY);
          assertThat(opened).isNotDone();
          reported.complete(true);

          assertThat(hosts.cluster.await(opened).sendfile(0, 3 * PAGE))
              .isEqualTo(filled(2, 2 * PAGE));
        });
  }

  @Test
  void a_new_mounts_open_waits_until_writers_wait_for_that_mount() {
    ScriptedHosts.run(
        hosts -> {
          Descriptor written = hosts.fill(hosts.add(), 1);
          Host reader = hosts.add();
          CompletableFuture<Boolean> polled = new CompletableFuture<>();
          reader.mount().traffic().holdResponses(KeepOpenRequest.class::isInstance, polled);
          CompletableFuture<Descriptor> opened = startOpen(hosts, reader);
          hosts.cluster.pause(A_FEW_SECONDS);

          writeAndSync(written, 0, filled(2, PAGE + 1));
          hosts.cluster.simulation.driver().completeOnTimeout(polled, true, PROMPTLY);

          assertThat(hosts.cluster.await(opened).sendfile(0, 2 * PAGE))
              .isEqualTo(filled(2, PAGE + 1));
        });
  }

  @Test
  void a_first_reader_without_a_lease_uses_no_length_from_before_its_open() {
    ScriptedHosts.run(
        hosts -> {
          Host writer = hosts.add();
          hosts.fill(writer, 1).close();
          Descriptor log = writer.open(hosts.file, Flags.O_WRONLY_APPEND);
          Host reader = hosts.add();
          reader.open(hosts.file, Flags.O_WRONLY_APPEND); // so the kernel may cache the length
          hosts.openAndRead(reader, hosts.file).close();
          hosts.settle();
          reader.mount().traffic().loseRequests(KeepOpenRequest.class::isInstance);
          hosts.cluster.pause(LEASE.plus(A_FEW_SECONDS));

          Descriptor read = reader.open(hosts.file, Flags.O_RDONLY);
          assertThat(hosts.timeOf(() -> writeAndSync(log, PAGE, filled(2, 1))))
              .isLessThan(PROMPTLY);

          assertThat(read.pread(0, 2 * PAGE)).hasSize(PAGE + 1);
        });
  }

  @ParameterizedTest
  @EnumSource
  void a_background_commit_reaches_an_open_mapping(Storage storage) {
    ScriptedHosts.run(
        storage,
        false,
        hosts -> {
          Host writer = hosts.add();
          Descriptor written = hosts.fill(writer, 1);
          Descriptor.Mapping header = hosts.openAndRead(hosts.add(), hosts.file).mmap();
          hosts.settle();
          NamespaceClient observer = hosts.add().mount().namespace();
          long version = observer.freshAttributes(hosts.file).dataVersion();

          written.pwrite(0, filled(2, 10));
          hosts.cluster.until(
              "the write is committed",
              () -> observer.freshAttributes(hosts.file).dataVersion() > version);
          hosts.cluster.pause(PROMPTLY);

          assertThat(header.load(0, 10)).isEqualTo(filled(2, 10));
        });
  }

  @ParameterizedTest
  @CsvSource({
    "BUCKET, false",
    "BUCKET, true",
    "WRITE_BACK, false",
    "WRITE_BACK, true",
    "VOLUME, false"
  })
  void two_hosts_that_sync_one_mapped_file_at_once_both_return(Storage storage, boolean isOld) {
    ScriptedHosts.run(
        storage,
        isOld,
        hosts -> {
          List<Descriptor.Mapping> mappings = new ArrayList<>();
          List<Descriptor> files = openOnTwoHosts(hosts, mappings);
          for (int round = 2; round < 7; round++) {
            mappings.get(0).store(0, filled(round, PAGE));
            mappings.get(1).store(PAGE, filled(round, PAGE));

            assertThat(timeOfBoth(hosts, files, Descriptor::fsync)).isLessThan(A_FEW_SECONDS);
            for (Descriptor.Mapping mapping : mappings) {
              assertThat(mapping.load(0, 2 * PAGE)).isEqualTo(filled(round, 2 * PAGE));
            }
          }
        });
  }

  @ParameterizedTest
  @ValueSource(longs = {1, 2, 3, 4, 5, 6})
  void the_length_has_the_synced_appends_of_all_hosts_whatever_is_uploaded(long seed) {
    Random random = new Random(seed);
    ScriptedHosts.run(
        hosts -> {
          List<Host> writers =
              List.of(hosts.add(Storage.WRITE_BACK), hosts.add(Storage.WRITE_BACK), hosts.add());
          List<Descriptor> logs = new ArrayList<>();
          for (Host writer : writers) {
            Descriptor log = writer.open(hosts.file, Flags.O_RDWR_APPEND);
            writeAndSync(log, 0, filled(1, 20 * PAGE)); // the journal's claim needs the bucket
            logs.add(log);
          }
          Descriptor follower = hosts.add().open(hosts.file, Flags.O_RDONLY);
          hosts.settle();
          Map<Host, CompletableFuture<Void>> stalls = new HashMap<>();
          long length = follower.fstat();
          for (int step = 0; step < 40; step++) {
            Host slow = writers.get(random.nextInt(2));
            CompletableFuture<Void> stall = stalls.remove(slow);
            if (stall == null) {
              stalls.put(slow, hosts.cluster.bucket().stallPutsOf(slow.mount().process()));
            } else {
              stall.complete(null); // its commits race with the next mark
            }
            int bytes = 20 * PAGE + random.nextInt(PAGE); // too many for the commit itself
            writeAndSync(logs.get(random.nextInt(logs.size())), 0, filled(1, bytes));
            length += bytes;

            assertThat(follower.fstat()).as("after step %d", step).isEqualTo(length);
            for (Descriptor log : logs) {
              assertThat(log.fstat()).as("of a writer after step %d", step).isEqualTo(length);
            }
          }
          stalls.values().forEach(stall -> stall.complete(null));
          assertThat(follower.readToEnd(0)).hasSize((int) length);
        });
  }

  @Test
  void a_follower_sees_a_journaled_append_of_a_host_that_has_missed_the_growth() {
    int bytes = 20 * PAGE; // too many for the commit itself
    ScriptedHosts.run(
        hosts -> {
          Host journaled = hosts.add(Storage.WRITE_BACK);
          Host other = hosts.add();
          Descriptor late = journaled.open(hosts.file, Flags.O_WRONLY_APPEND);
          Descriptor log = other.open(hosts.file, Flags.O_WRONLY_APPEND);
          Descriptor follower = other.open(hosts.file, Flags.O_RDONLY);
          hosts.settle();
          CompletableFuture<Void> uploads =
              hosts.cluster.bucket().stallPutsOf(journaled.mount().process());
          late.pwrite(0, filled(2, bytes));
          writeAndSync(log, 0, filled(1, 50 + bytes));
          assertThat(follower.readToEnd(0)).hasSize(50 + bytes);
          late.fsync();

          CompletableFuture<byte[]> read =
              hosts.cluster.start(other.mount().process(), () -> follower.readToEnd(50 + bytes));
          hosts.cluster.pause(Duration.ofSeconds(1));
          uploads.complete(null);

          assertThat(hosts.cluster.await(read)).isEqualTo(filled(2, bytes));
        });
  }

  /** Each host has a dirty page that the other's truncation makes it drop. */
  @ParameterizedTest
  @CsvSource({"BUCKET, false", "BUCKET, true", "WRITE_BACK, false", "VOLUME, false"})
  void two_hosts_that_truncate_one_mapped_file_at_once_both_return(Storage storage, boolean isOld) {
    ScriptedHosts.run(
        storage,
        isOld,
        hosts -> {
          List<Descriptor.Mapping> mappings = new ArrayList<>();
          List<Descriptor> files = openOnTwoHosts(hosts, mappings);
          for (int pages = 7; pages > 2; pages--) {
            long length = (long) pages * PAGE;
            mappings.get(0).store(0, filled(pages, PAGE));
            mappings.get(1).store(PAGE, filled(pages, PAGE));

            assertThat(timeOfBoth(hosts, files, file -> file.ftruncate(length)))
                .isLessThan(A_FEW_SECONDS);
            assertThat(timeOfBoth(hosts, files, Descriptor::fsync)).isLessThan(A_FEW_SECONDS);
            for (Descriptor file : files) {
              assertThat(file.pread(0, 8 * PAGE))
                  .hasSize(pages * PAGE)
                  .startsWith(filled(pages, 2 * PAGE));
            }
          }
        });
  }

  @FunctionalInterface
  private interface Call {
    void run(Descriptor file) throws IOException;
  }

  private static List<Descriptor> openOnTwoHosts(
      ScriptedHosts hosts, List<Descriptor.Mapping> mappings) throws Exception {
    List<Descriptor> files =
        List.of(hosts.fill(hosts.add(), 8), hosts.add().open(hosts.file, Flags.O_RDWR));
    for (Descriptor file : files) {
      Descriptor.Mapping mapping = file.mmap();
      assertThat(mapping.load(0, 8 * PAGE)).isEqualTo(filled(1, 8 * PAGE));
      mappings.add(mapping);
    }
    hosts.settle();
    return files;
  }

  private static Duration timeOfBoth(ScriptedHosts hosts, List<Descriptor> files, Call call)
      throws Exception {
    SimulatedProcess driver = hosts.cluster.simulation.driver();
    return hosts.timeOf(
        () ->
            files.stream()
                .map(file -> driver.spawn(() -> call.run(file)))
                .toList()
                .forEach(driver::join));
  }
}
