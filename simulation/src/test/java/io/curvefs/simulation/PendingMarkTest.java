package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.writeback.RestoreAfterLossJob;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.proto.AwaitUploads;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.FileType;
import io.curvefs.proto.HeldJournal;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.StagedBlocks;
import io.curvefs.slice.FileSpans;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** How the metaservers answer readers of a file with a pending mark. */
class PendingMarkTest {
  private static final long WRITER = 77;
  private static final Duration SESSION_END = Duration.ofSeconds(25);

  private static final class Hosts {
    final ScriptedCluster test;
    final InodeId file;
    final RaftGroupId group;
    SimulatedMount writer;

    Hosts(ScriptedCluster test) throws Exception {
      this.test = test;
      file = test.create(InodeId.ROOT, "f", FileType.REGULAR);
      group = test.observer.meta().groupOf(file);
      writer = mountWithoutActors("writer", WRITER);
    }

    SimulatedMount mountWithoutActors(String host, long writerId) throws Exception {
      SimulatedMount mount = test.mount(test.simulation.newProcess(host, 0), true);
      HeldJournal journal =
          HeldJournal.newBuilder().addWriters(writerId).setAcceptsWrites(true).build();
      boolean isAvailable =
          on(
              mount,
              () -> {
                mount.meta().pendingWrites().hold(() -> journal);
                return mount.meta().pendingWrites().isAvailable();
              });
      assertThat(isAvailable).isTrue();
      return mount;
    }

    <T> T on(SimulatedMount mount, Callable<T> call) throws Exception {
      return test.await(test.start(mount.process(), call));
    }

    void mark(long sequence) throws Exception {
      MarkPending.Builder mark =
          MarkPending.newBuilder()
              .setInode(file.value())
              .setWrite(
                  writer
                      .meta()
                      .pendingWrites()
                      .newMark()
                      .setWriter(WRITER)
                      .setSequence(sequence)
                      .setLength(sequence));
      assertThat(on(writer, () -> writer.namespace().content().markPending(mark))).isNotNull();
    }

    void commit(long sequence) throws Exception {
      CommitExtents.Builder commit =
          CommitExtents.newBuilder()
              .setInode(file.value())
              .setLength(sequence)
              .addStaged(StagedBlocks.newBuilder().setWriter(WRITER).setLast(sequence));
      on(writer, () -> writer.namespace().content().commit(commit));
    }

    CompletableFuture<ReadReply> await(long sequence, Duration wait) {
      AwaitUploads.File awaited =
          AwaitUploads.File.newBuilder()
              .setInode(file.value())
              .addMarks(JournalMark.newBuilder().setWriter(WRITER).setSequence(sequence))
              .build();
      return test.observer.meta().pendingWrites().await(group, List.of(awaited), wait);
    }

    boolean isLost() throws Exception {
      return test.await(await(1, Duration.ZERO)).getLostWritersList().contains(WRITER);
    }

    void assertHeldFor(Duration time) throws Exception {
      long end = test.simulation.nanos() + time.toNanos();
      while (test.simulation.nanos() < end) {
        assertThat(isLost()).isFalse();
        test.pause(Duration.ofMillis(300));
      }
    }
  }

  @Test
  void one_commit_answers_all_waiters_although_the_file_is_marked_again() {
    ScriptedCluster.run(
        1,
        test -> {
          Hosts hosts = new Hosts(test);
          AtomicInteger entries = new AtomicInteger();
          hosts.mark(2);
          test.raft.addHook(
              (step, group, entry, leader) -> {
                if (step == Step.APPLIED) {
                  entries.incrementAndGet();
                }
              });
          List<CompletableFuture<ReadReply>> waiters = new ArrayList<>();
          for (int i = 0; i < 200; i++) {
            waiters.add(hosts.await(2, Duration.ofSeconds(2)));
          }
          hosts.mark(3);
          hosts.commit(1);
          test.pause(Duration.ofMillis(300));
          assertThat(waiters).noneMatch(CompletableFuture::isDone);

          hosts.commit(2);
          test.pause(Duration.ofMillis(300));

          assertThat(waiters).allMatch(CompletableFuture::isDone);
          assertThat(test.await(waiters.get(0)).getInodes(0).getLength()).isEqualTo(2);
          assertThat(entries).as("one mark and two commits").hasValue(3);
          test.checkRows();
        });
  }

  private static MarkPending.Builder markOfPage(
      Hosts hosts, SimulatedMount mount, long writer, long sequence, long page) {
    return MarkPending.newBuilder()
        .setInode(hosts.file.value())
        .setOrdered(true)
        .addWritten(FileSpans.of(page * 4096, (page + 1) * 4096))
        .setWrite(
            mount
                .meta()
                .pendingWrites()
                .newMark()
                .setWriter(writer)
                .setSequence(sequence)
                .setLength(3 * 4096));
  }

  @ParameterizedTest
  @CsvSource({"0, false", "1, false", "2, true"})
  void a_page_that_lacks_any_block_of_another_hosts_mark_is_not_marked(int page, boolean isMarked) {
    ScriptedCluster.run(
        1,
        test -> {
          Hosts hosts = new Hosts(test);
          SimulatedMount first = hosts.writer;
          for (int block = 0; block < 2; block++) {
            MarkPending.Builder mark = markOfPage(hosts, first, WRITER, block + 1, block);
            hosts.on(first, () -> first.namespace().content().markPending(mark));
          }
          SimulatedMount second = hosts.mountWithoutActors("second", WRITER + 1);
          long version = test.observer.namespace().freshAttributes(hosts.file).dataVersion();

          MarkPending.Builder mark = markOfPage(hosts, second, WRITER + 1, 1, page);
          mark.getServedBuilder().setVersion(version).addAllSpans(mark.getWrittenList());

          assertThat(hosts.on(second, () -> second.namespace().content().markPending(mark) != null))
              .isEqualTo(isMarked);
        });
  }

  @Test
  void a_mark_is_lost_only_while_no_session_has_its_journal() {
    ScriptedCluster.run(
        3,
        test -> {
          Hosts hosts = new Hosts(test);
          hosts.mark(1);
          test.raft.depose(new RaftGroupId(0), Uncommitted.LOST);
          hosts.assertHeldFor(Duration.ofSeconds(6));
          test.isolate(hosts.writer.process());
          hosts.assertHeldFor(Duration.ofSeconds(10));

          test.until("the session expires", hosts::isLost);
          ReadReply listed =
              test.observer.meta().pendingWrites().list(hosts.group, ByteString.EMPTY);
          assertThat(listed.getLostWritersList()).containsExactly(WRITER);
          assertThat(listed.getInodes(0).getPending(0).getHost()).isEqualTo("writer");
          hosts.mountWithoutActors("emptied", WRITER + 1);
          assertThat(hosts.isLost()).isTrue();

          hosts.writer = hosts.mountWithoutActors("rebooted", WRITER);
          assertThat(hosts.isLost()).as("before the server's next regular heartbeat").isFalse();
          test.raft.depose(new RaftGroupId(0), Uncommitted.LOST);
          hosts.assertHeldFor(Duration.ofSeconds(6));

          test.isolate(hosts.writer.process());
          test.pause(SESSION_END);
          assertThat(hosts.isLost()).isTrue();
          test.cluster.network().heal();
          test.until("the mount opens another session", () -> !hosts.isLost());
        });
  }

  @Test
  void a_mark_recalls_leases_and_the_file_is_not_leased_until_its_commit() {
    ScriptedCluster.run(
        1,
        test -> {
          Hosts hosts = new Hosts(test);
          SimulatedMount reader = test.mount(test.simulation.newProcess("reader", 0), true);
          Callable<Boolean> isLeased =
              () -> reader.namespace().leasedAttributes(hosts.file) != null;
          Callable<Boolean> isLeasedAfterReads =
              () -> {
                reader.namespace().freshAttributes(hosts.file);
                reader.namespace().listWithAttributes(InodeId.ROOT, ByteString.EMPTY);
                return isLeased.call();
              };
          test.until("the reader gets a lease", () -> hosts.on(reader, isLeasedAfterReads));

          hosts.mark(1);

          assertThat(hosts.on(reader, isLeased)).isFalse();
          test.pause(Duration.ofSeconds(5)); // past the cooldown
          assertThat(hosts.on(reader, isLeasedAfterReads)).isFalse();
          hosts.on(
              reader,
              () -> {
                ScriptedCluster.chmod(reader, hosts.file, 0600);
                return true;
              });
          assertThat(hosts.on(reader, isLeased)).isFalse();
          test.raft.depose(hosts.group, Uncommitted.LOST);
          test.pause(Duration.ofSeconds(5));
          hosts.on(reader, () -> reader.namespace().attributes(hosts.file));
          assertThat(hosts.on(reader, isLeased)).isFalse();

          hosts.commit(1);
          test.until("the file is leased again", () -> hosts.on(reader, isLeasedAfterReads));
        });
  }

  @Test
  @Tag("extended")
  void restore_finds_a_removal_that_a_slower_clock_has_dated_before_the_lost_mark() {
    ScriptedCluster.run(
        3,
        test -> {
          Hosts hosts = new Hosts(test);
          InodeId step = InodeId.ROOT;
          for (int i = 0; test.observer.meta().groupOf(step).equals(hosts.group); i++) {
            step = test.create(InodeId.ROOT, "step" + i, FileType.DIRECTORY);
          }
          InodeId previous = test.create(step, "shard", FileType.REGULAR);
          RaftGroupId other = test.observer.meta().groupOf(step);
          while (test.raft.leader(other).equals(test.raft.leader(hosts.group))) {
            test.raft.depose(other, Uncommitted.LOST);
            test.until("an election ends", () -> test.raft.leader(other).isPresent());
          }
          test.observer.namespace().freshAttributes(step);
          test.raft.leader(hosts.group).orElseThrow().setWallClockOffset(Duration.ofSeconds(20));

          hosts.mark(1);
          test.observer.namespace().mutator().unlink(step, ScriptedCluster.name("shard"));
          hosts.writer.process().kill();
          test.until("the mark is lost", hosts::isLost);
          assertThat(
                  test.observer
                      .meta()
                      .reads()
                      .chunks(previous, 0, 1)
                      .getInodes(0)
                      .getTrashed()
                      .getTime())
              .isPositive()
              .isLessThan(
                  test.observer
                      .namespace()
                      .freshAttributes(hosts.file)
                      .pending()
                      .get(0)
                      .getAge()
                      .getTime());

          TreeServices trees = new DataMount(test.observer).vfs().trees();
          TreeJobContext job = new TreeJobContext(JobCaller.ROOT, InodeId.ROOT, 1);
          job.offerInput(ByteString.EMPTY);
          job.run(context -> new RestoreAfterLossJob(trees, context).run());

          assertThat(
                  test.observer.namespace().fetchChildOrNull(step, ScriptedCluster.name("shard")))
              .isEqualTo(previous);
        });
  }
}
