package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.ScriptedHosts.filled;
import static io.curvefs.simulation.pagecache.ScriptedHosts.writeAndSync;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.MessageLite;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.simulation.MountTraffic;
import io.curvefs.simulation.pagecache.ScriptedHosts.Host;
import io.curvefs.simulation.pagecache.ScriptedHosts.Storage;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * With write-back, a background commit is applied before a sync of its data, but its response is
 * late. The sync must still wait until the readers have acknowledged that commit's notice.
 */
@Tag("extended")
class OvertakenSyncTest {
  private static final int PAGE = 4096;

  /** Too large to travel in its commit. */
  private static final int PART = 32 * PAGE;

  /** A file of four parts that two hosts have open. */
  private static final class SharedFile {
    final Host writer;
    final Host reader;
    final Descriptor written;
    final Descriptor read;

    SharedFile(ScriptedHosts hosts) throws Exception {
      writer = hosts.add(Storage.WRITE_BACK);
      reader = hosts.add();
      written = hosts.fill(writer, 4 * PART / PAGE);
      read = hosts.openAndRead(reader, hosts.file);
      hosts.settle();
    }

    /** Returns the future that releases the reader's acknowledgements. */
    CompletableFuture<Boolean> delayResponsesAndAcknowledgements() {
      writer.mount().traffic().holdResponses(OvertakenSyncTest::commits, after(writer, 20));
      CompletableFuture<Boolean> acknowledged = after(reader, 7);
      reader.mount().traffic().holdRequests(OvertakenSyncTest::acknowledges, acknowledged);
      return acknowledged;
    }
  }

  private static boolean commits(MessageLite request) {
    return request instanceof MutateRequest mutate && mutate.hasCommit();
  }

  private static boolean acknowledges(MessageLite request) {
    return request instanceof KeepOpenRequest report && report.getAcknowledgedNoticesCount() > 0;
  }

  private static void awaitNotice(ScriptedHosts hosts, Host reader) throws Exception {
    int before = reader.notices();
    hosts.cluster.until("the commit has caused a notice", () -> reader.notices() > before);
  }

  private static CompletableFuture<Boolean> after(Host host, int seconds) {
    return host.mount()
        .process()
        .completeOnTimeout(new CompletableFuture<>(), true, Duration.ofSeconds(seconds));
  }

  @Test
  void the_sync_waits_if_its_mark_finds_all_data_committed() {
    ScriptedHosts.run(
        hosts -> {
          SharedFile file = new SharedFile(hosts);
          CompletableFuture<Boolean> acknowledged = file.delayResponsesAndAcknowledgements();
          file.writer
              .mount()
              .traffic()
              .holdRequests(
                  request -> request instanceof MutateRequest mutate && mutate.hasMarkPending(),
                  after(file.writer, 4));

          writeAndSync(file.written, 0, filled(2, PAGE));

          assertThat(acknowledged).isDone();
          assertThat(file.read.sendfile(0, PAGE)).isEqualTo(filled(2, PAGE));
        });
  }

  @Test
  void the_sync_waits_if_its_mark_only_adds_data_that_no_reader_watches() {
    ScriptedHosts.run(
        hosts -> {
          SharedFile file = new SharedFile(hosts);
          writeAndSync(
              file.written, PART, filled(2, PART)); // the reader now watches the first part
          hosts.settle();
          CompletableFuture<Boolean> acknowledged = file.delayResponsesAndAcknowledgements();
          file.written.pwrite(4 * PART, filled(3, PART));
          hosts.dataOf(file.writer).makeDurable();
          awaitNotice(hosts, file.reader);

          writeAndSync(file.written, 2 * PART, filled(4, PART));

          assertThat(acknowledged).isDone();
          assertThat(file.read.sendfile(4 * PART, PAGE)).isEqualTo(filled(3, PAGE));
        });
  }

  @Test
  void the_sync_waits_if_a_stat_has_found_its_data_committed() {
    ScriptedHosts.run(
        hosts -> {
          SharedFile file = new SharedFile(hosts);
          CompletableFuture<Void> uploads =
              hosts.cluster.bucket().stallPutsOf(file.writer.mount().process());
          Descriptor log = file.writer.open(hosts.file, Flags.O_WRONLY_APPEND);
          writeAndSync(log, 0, filled(2, PART));
          log.pwrite(0, filled(3, PART));
          hosts.dataOf(file.writer).makeDurable();
          CompletableFuture<Boolean> acknowledged = file.delayResponsesAndAcknowledgements();
          uploads.complete(null);
          awaitNotice(hosts, file.reader);
          assertThat(hosts.statAtLeader(file.writer).length()).isEqualTo(6 * PART);
          assertThat(hosts.dataOf(file.writer).isDirty()).isFalse();
          assertThat(acknowledged).isNotDone();

          log.fsync();

          assertThat(acknowledged).isDone();
          assertThat(file.read.sendfile(5 * PART, PAGE)).isEqualTo(filled(3, PAGE));
        });
  }

  @Test
  void a_slow_stat_that_finds_later_data_committed_includes_it() {
    ScriptedHosts.run(
        hosts -> {
          Host writer = hosts.add(Storage.WRITE_BACK);
          MountTraffic traffic = writer.mount().traffic();
          Descriptor written = writer.open(hosts.file, Flags.O_RDWR);
          hosts.settle();
          CompletableFuture<Void> uploads =
              hosts.cluster.bucket().stallPutsOf(writer.mount().process());
          writeAndSync(written, 0, filled(1, PART));
          FileIo data = hosts.dataOf(writer);
          written.pwrite(PART, filled(2, PART));
          data.makeDurable(); // is committed separately, because it may need a merge
          CompletableFuture<Boolean> firstAnswered = new CompletableFuture<>();
          traffic.holdResponses(OvertakenSyncTest::commits, firstAnswered);
          uploads.complete(null);
          NamespaceClient namespace = writer.mount().namespace();
          while (namespace.freshAttributes(hosts.file).length() < PART) {
            hosts.cluster.pause(Duration.ofMillis(10));
          }
          CompletableFuture<Boolean> watermarksRead = new CompletableFuture<>();
          traffic.holdRequests(
              request -> request instanceof ReadRequest read && read.hasGetChunks(),
              watermarksRead);
          CompletableFuture<Attributes> stat =
              hosts.cluster.start(
                  writer.mount().process(),
                  () -> data.withUncommitted(() -> namespace.lastKnown(hosts.file)));
          hosts.settle();
          traffic.holdResponses(OvertakenSyncTest::commits, after(writer, 20));
          firstAnswered.complete(true);
          hosts.settle();
          assertThat(stat).isNotDone();

          watermarksRead.complete(true);

          assertThat(hosts.cluster.await(stat).length()).isEqualTo(2 * PART);
          assertThat(data.isDirty()).isFalse();
        });
  }
}
