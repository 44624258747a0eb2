package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.google.common.primitives.Bytes;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.FileWriters;
import io.curvefs.client.file.object.PeriodicFlush;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.testing.FaultyLink;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.objectstore.fault.FaultyObjectStore.Operation;
import io.curvefs.proto.MutateRequest;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A dead writer's unacknowledged data does not change a file that another mount has changed. */
@Tag("extended")
class LateDataTest extends WritebackFixture {
  private static final byte[] FIRST = random(1, 100_000);
  private static final byte[] LATE = random(2, 200_000);
  private static final byte[] THEIRS = random(3, 300_000);
  private static final int THREAD = 4242;
  private static final int SHELL = 4000;

  private InodeId file;

  @BeforeEach
  void create() throws Exception {
    file = write("download", new byte[0]);
    awaitThat(
        "the leader orders writes",
        () -> {
          other.vfs.attributes().set(set(file).setLength(0));
          return other.meta.reads().chunks(file, 0, 1).getInodes(0).hasHistory();
        });
  }

  private static void append(LocalMount where, long handle, byte[] data) throws IOException {
    where.vfs.handles().onWrite(handle, THREAD);
    where.vfs.writes().append(handle, ByteBuffer.wrap(data));
  }

  /** Returns a handle with committed data, and more that waits for the store. */
  private long startDownload(boolean usesJournal) throws IOException {
    return startDownload(usesJournal, THREAD);
  }

  private long startDownload(boolean usesJournal, int opener) throws IOException {
    long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    mount.vfs.handles().onOpened(handle, opener);
    mount.data.find(file).setBypassesJournal(!usesJournal);
    append(mount, handle, FIRST);
    mount.data.find(file).drain();
    objects.hold(Operation.PUT);
    append(mount, handle, LATE);
    if (usesJournal) {
      mount.data.find(file).makeDurable();
    }
    return handle;
  }

  private void finishElsewhere() throws IOException {
    long handle = other.vfs.handles().open(file, OpenMode.WRITE).handle();
    append(other, handle, THEIRS);
    other.vfs.handles().release(handle);
  }

  /** Continues the flush that the killed program has left behind. */
  private void drainQuietly() throws Exception {
    objects.heal();
    var unused = catchThrowable(() -> mount.data.find(file).drain());
    awaitUploaded();
  }

  private void expireSession() throws IOException {
    try (FaultyLink link = new FaultyLink(cluster)) {
      link.expire(mount.meta.session(), mount.meta.fileSystem());
    }
  }

  /** Elects new leaders, whose first change of the file makes its data version jump. */
  private void elect() throws Exception {
    long now = Instant.now().getEpochSecond();
    awaitThat("a leader would start a new epoch", () -> Instant.now().getEpochSecond() > now);
    cluster.restart();
  }

  /** Ends the mount as SIGTERM does, with its backlog, and mounts again. */
  private void stopAndMountAgain() throws IOException {
    mount.vfs.refuseWrites();
    assertThat(mount.data.flushForUnmount()).isEmpty();
    crash(false);
  }

  private void assertEndsAs(byte[]... parts) throws IOException {
    for (LocalMount where : List.of(other, mount)) {
      assertThat(Arrays.mismatch(read(where, file), Bytes.concat(parts))).isEqualTo(-1);
    }
  }

  @Test
  void a_rebooted_host_leaves_a_finished_download_alone_and_keeps_a_copy() throws Exception {
    startDownload(true);
    finishElsewhere();
    crash(false);
    awaitUploaded();

    assertEndsAs(FIRST, THEIRS);
    assertThat(staged().damaged())
        .singleElement()
        .asString()
        .contains("200000 bytes", "-inum " + file);
  }

  @Test
  void a_rebooted_host_does_not_append_before_a_successor_that_has_not_committed_yet()
      throws Exception {
    startDownload(true);
    long successor = other.vfs.handles().open(file, OpenMode.WRITE).handle();

    crash(false);
    awaitUploaded();
    append(other, successor, THEIRS);
    other.vfs.handles().release(successor);

    assertEndsAs(FIRST, THEIRS);
    assertThat(staged().damaged()).singleElement().asString().contains("200000 bytes");
  }

  @Test
  void a_rebooted_host_yields_to_a_write_in_another_chunk() throws Exception {
    long far = 20L * ChunkLayout.CHUNK_BYTES;
    long theirs = other.vfs.handles().open(file, OpenMode.WRITE).handle();
    long ours = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    objects.hold(Operation.PUT);
    mount.vfs.writes().writeFully(ours, 0, ByteBuffer.wrap(LATE));
    mount.data.find(file).makeDurable();
    other.vfs.writes().writeFully(theirs, far, ByteBuffer.wrap(THEIRS));
    other.vfs.handles().release(theirs);
    crash(false);
    awaitUploaded();

    assertThat(read(other, file, 0, LATE.length)).containsOnly(0);
  }

  @ParameterizedTest
  @CsvSource({"false,false", "false,true", "true,false", "true,true"})
  void the_flush_of_a_killed_program_succeeds_only_in_an_unchanged_file(
      boolean usesJournal, boolean isChanged) throws Exception {
    mount.vfs.handles().onAbandoned(startDownload(usesJournal));
    if (isChanged) {
      finishElsewhere();
    }
    drainQuietly();

    assertEndsAs(FIRST, isChanged ? THEIRS : LATE);
  }

  @ParameterizedTest
  @CsvSource({"false,false", "false,true", "true,false", "true,true"})
  void after_a_partition_only_a_live_program_adds_its_lines(boolean usesJournal, boolean isKilled)
      throws Exception {
    long handle = startDownload(usesJournal);
    mount.vfs.handles().setKillDetector(thread -> isKilled && thread == THREAD);
    expireSession();
    finishElsewhere();
    objects.heal();
    Throwable failure = catchThrowable(() -> mount.vfs.writes().flushOnClose(handle));
    awaitUploaded();

    assertThat(failure != null).isEqualTo(isKilled);
    assertEndsAs(FIRST, THEIRS, isKilled ? new byte[0] : LATE);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_stalled_host_does_not_append_before_a_successor_that_has_not_committed_yet(
      boolean usesJournal) throws Exception {
    long handle = startDownload(usesJournal);
    mount.vfs.handles().setKillDetector(thread -> thread == THREAD);
    expireSession();
    long successor = other.vfs.handles().open(file, OpenMode.WRITE).handle();

    objects.heal();
    var unused = catchThrowable(() -> mount.vfs.writes().flushOnClose(handle));
    awaitUploaded();
    append(other, successor, THEIRS);
    other.vfs.handles().release(successor);

    assertEndsAs(FIRST, THEIRS);
  }

  @ParameterizedTest
  @CsvSource({"false,false", "false,true", "true,false", "true,true"})
  void a_stalled_host_resumes_from_a_length_without_the_appends_that_it_drops(
      boolean usesJournal, boolean statsFirst) throws Exception {
    startDownload(usesJournal);
    mount.vfs.handles().setKillDetector(thread -> thread == THREAD);
    int session = mount.meta.pendingWrites().session();
    expireSession();
    awaitThat("the mount notices", () -> mount.meta.pendingWrites().session() != session);

    try {
      if (statsFirst) {
        assertThat(mount.vfs.requests().getattr(file).length()).isEqualTo(FIRST.length);
      }
      long successor = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
      mount.vfs.writes().append(successor, ByteBuffer.wrap(THEIRS));
      objects.heal();
      mount.vfs.writes().flush(successor);
    } finally {
      objects.heal(); // or a failure would block the unmount
    }
    awaitUploaded();

    assertEndsAs(FIRST, THEIRS);
  }

  @Test
  void stat_awaits_the_outcome_of_a_late_commit_that_spans_a_partition() throws Exception {
    try (FaultyLink link = new FaultyLink(cluster)) {
      cluster.connectThrough(link.address());
      try (LocalMount cut = new LocalMount(cluster, fileSystem)) {
        cluster.connectThrough(null);
        long handle = cut.vfs.handles().open(file, OpenMode.WRITE).handle();
        append(cut, handle, LATE);
        cut.vfs.handles().setKillDetector(thread -> true);
        SessionId session = cut.meta.session();
        CompletableFuture<Boolean> sent = new CompletableFuture<>();
        link.healExcept(
            request -> {
              boolean isCommit = request instanceof MutateRequest change && change.hasCommit();
              if (isCommit) {
                sent.complete(true);
              }
              return isCommit;
            });
        new Thread(new FutureTask<>(() -> catchThrowable(cut.data.find(file)::drain))).start();
        sent.get();
        link.expire(session, cut.meta.fileSystem());
        awaitThat("the mount notices", () -> cut.meta.pendingWrites().session() != session.value());

        FutureTask<Long> length = new FutureTask<>(() -> cut.vfs.requests().getattr(file).length());
        Thread stat = new Thread(length);
        stat.start();
        awaitThat("stat ends or waits", () -> length.isDone() || waitsForPendingBlocks(stat));
        link.heal();

        assertThat(length.get()).isZero();
      }
    }
  }

  @Test
  void a_program_that_starts_during_a_comparison_of_marked_blocks_keeps_its_writes()
      throws Exception {
    long theirs = other.vfs.handles().open(file, OpenMode.WRITE).handle();
    long ours = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    objects.hold(Operation.PUT);
    mount.vfs.writes().writeFully(ours, 0, ByteBuffer.wrap(LATE));
    mount.vfs.writes().flush(ours);
    mount.vfs.writes().writeFully(ours, LATE.length, ByteBuffer.wrap(FIRST));
    other.vfs.writes().writeFully(theirs, LATE.length + FIRST.length, ByteBuffer.wrap(THEIRS));
    other.vfs.handles().release(theirs);
    Attributes changed = mount.namespace.freshAttributes(file);
    AtomicBoolean hadNoWriter = new AtomicBoolean(true);
    mount.data.find(file).setWriters(hasLostSession -> hadNoWriter.getAndSet(false));

    var unused = mount.data.find(file).withUncommitted(() -> changed);

    objects.heal();
    mount.vfs.writes().flush(ours);
    mount.vfs.handles().release(ours);
    awaitUploaded();
    assertEndsAs(LATE, FIRST, THEIRS);
  }

  @Test
  void a_new_writer_gets_no_acknowledgement_for_appends_that_are_being_dropped() throws Exception {
    mount.vfs.handles().onAbandoned(startDownload(true));
    CompletableFuture<Boolean> judged = new CompletableFuture<>();
    CompletableFuture<String> path = new CompletableFuture<>();
    mount
        .data
        .find(file)
        .setWriters(
            new FileWriters() {
              @Override
              public boolean areDead(boolean hasLostSession) {
                return !judged.isDone(); // or the open would drop them itself
              }

              @Override
              public String describe(InodeId inode) {
                judged.complete(true);
                return path.join();
              }
            });
    expireSession();
    objects.heal();
    judged.get();

    long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    append(mount, handle, THEIRS);
    mount.data.find(file).makeDurable();
    FutureTask<Throwable> sync =
        new FutureTask<>(() -> catchThrowable(() -> mount.vfs.writes().flush(handle)));
    Thread syncing = new Thread(sync);
    syncing.start();
    awaitThat("fsync ends or waits", () -> sync.isDone() || waitsForPendingBlocks(syncing));
    path.complete("download");
    awaitUploaded();

    assertEndsAs(FIRST);
    assertThat(sync.get()).as("the error of fsync").isInstanceOf(IOException.class);
  }

  /**
   * Late data that is still in memory misses the commit of the closed part, which ends its mark.
   */
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void late_data_yields_to_a_successor_that_waits_for_the_closed_part(boolean isJournaled)
      throws Exception {
    objects.hold(Operation.PUT);
    long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    append(mount, handle, FIRST);
    mount.vfs.writes().flushOnClose(handle);
    append(mount, handle, LATE);
    if (isJournaled) {
      mount.data.find(file).makeDurable();
    }
    mount.vfs.handles().onAbandoned(handle);
    FutureTask<OpenResult> successor =
        new FutureTask<>(() -> other.vfs.handles().open(file, OpenMode.RETRIED_APPEND));
    new Thread(successor).start();
    awaitThat("the successor waits", () -> other.vfs.pending().waiting() == 1);
    objects.heal();
    long resumed = successor.get().handle();
    drainQuietly();
    append(other, resumed, THEIRS);
    other.vfs.handles().release(resumed);

    assertEndsAs(FIRST, THEIRS);
  }

  @Test
  void late_data_yields_to_a_successor_that_also_waits_for_the_store() throws Exception {
    long killed = other.vfs.handles().open(file, OpenMode.WRITE).handle();
    append(other, killed, LATE);
    other.vfs.handles().onAbandoned(killed);
    long successor = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    mount.data.find(file).setBypassesJournal(true);
    objects.hold(Operation.PUT);
    append(mount, successor, THEIRS);
    long version = other.namespace.freshAttributes(file).dataVersion();
    PeriodicFlush.tick(mount.data.find(file));
    PeriodicFlush.tick(mount.data.find(file));
    awaitThat(
        "the version advances",
        () -> other.namespace.freshAttributes(file).dataVersion() > version);

    assertThatThrownBy(other.data.find(file)::drain).isInstanceOf(IOException.class);
    objects.heal();
    mount.vfs.writes().flushOnClose(successor);
    assertEndsAs(THEIRS);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_killed_rank_adds_its_last_lines_before_it_exits(boolean usesJournal) throws Exception {
    long handle = startDownload(usesJournal);
    mount.vfs.handles().setKillDetector(thread -> true);
    finishElsewhere();
    objects.heal();
    mount.vfs.writes().flushOnClose(handle);
    mount.vfs.handles().release(handle);
    awaitUploaded();

    assertEndsAs(FIRST, THEIRS, LATE);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void the_next_job_on_the_same_host_neither_adopts_late_data_nor_fails(boolean usesJournal)
      throws Exception {
    mount.vfs.handles().onAbandoned(startDownload(usesJournal));
    finishElsewhere();
    long next = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    objects.heal();
    append(mount, next, FIRST);
    mount.vfs.writes().flushOnClose(next);
    awaitUploaded();

    assertEndsAs(FIRST, THEIRS, FIRST);
  }

  @ParameterizedTest
  @CsvSource({"false,false", "false,true", "true,false", "true,true"})
  void an_election_neither_counts_as_a_change_nor_hides_one(boolean usesJournal, boolean isChanged)
      throws Exception {
    long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    FileIo data = mount.data.find(file);
    data.setBypassesJournal(!usesJournal);
    objects.hold(Operation.PUT);
    mount.vfs.writes().writeFully(handle, 0, ByteBuffer.wrap(FIRST));
    FutureTask<Throwable> commit = new FutureTask<>(() -> catchThrowable(data::drain));
    Thread committing = new Thread(commit);
    committing.start();
    awaitThat("the first part is sealed", () -> waitsForPendingBlocks(committing));
    mount.vfs.writes().writeFully(handle, FIRST.length, ByteBuffer.wrap(LATE));
    if (isChanged) {
      other.vfs.attributes().set(set(file).setLength(1));
    }
    long before = other.namespace.freshAttributes(file).dataVersion();
    elect();
    objects.heal();
    assertThat(commit.get()).isNull();
    assertThat(other.namespace.freshAttributes(file).dataVersion()).isGreaterThan(before + 2);

    mount.vfs.handles().onAbandoned(handle);
    drainQuietly();

    assertEndsAs(FIRST, isChanged ? new byte[0] : LATE);
  }

  @ParameterizedTest
  @CsvSource({"false,false", "true,false", "true,true"})
  void the_kill_of_a_child_during_a_stall_does_not_end_the_log_of_its_shell(
      boolean usesJournal, boolean restartsWorker) throws Exception {
    long handle = startDownload(usesJournal, SHELL);
    if (restartsWorker) {
      crashWorker();
      objects.hold(Operation.PUT);
    }
    append(mount, handle, THEIRS);
    if (usesJournal) {
      mount.data.find(file).makeDurable();
    }
    mount.vfs.handles().setKillDetector(thread -> thread == THREAD);
    expireSession();
    objects.heal();
    mount.vfs.writes().flushOnClose(handle);
    mount.vfs.writes().append(handle, ByteBuffer.wrap(THEIRS));
    mount.vfs.writes().flushOnClose(handle);
    awaitUploaded();

    assertEndsAs(FIRST, LATE, THEIRS, THEIRS);
  }

  @ParameterizedTest
  @ValueSource(ints = {THREAD, SHELL, SHELL - 2}) // the last has exited, like a script's 'date'
  void after_its_launcher_has_exited_a_log_continues_unless_its_first_writer_is_killed(
      int firstWriter) throws Exception {
    int launcher = SHELL - 1;
    boolean hasScript = firstWriter != THREAD;
    mount
        .vfs
        .handles()
        .setKillDetector(
            new CallerThreads() {
              @Override
              public boolean isKilled(int thread) {
                return thread == THREAD;
              }

              @Override
              public boolean isRunning(int thread) {
                return thread == SHELL;
              }
            });
    long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    mount.vfs.handles().onOpened(handle, launcher);
    mount.vfs.handles().onWrite(handle, firstWriter);
    append(mount, handle, LATE);
    expireSession();
    finishElsewhere();
    Throwable failure = catchThrowable(() -> mount.vfs.writes().flushOnClose(handle));
    awaitUploaded();

    assertThat(failure == null).isEqualTo(hasScript);
    assertEndsAs(THEIRS, hasScript ? LATE : new byte[0]);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void an_orderly_stop_that_sets_no_mark_keeps_appends_only_in_an_unchanged_file(boolean isChanged)
      throws Exception {
    objects.hold(Operation.PUT);
    long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    mount.vfs.writes().writeFully(handle, 0, ByteBuffer.wrap(FIRST));
    append(mount, handle, LATE);
    assertThat(mount.data.flushForUnmount()).isEmpty();
    assertThat(other.namespace.freshAttributes(file).pending()).isEmpty();
    if (isChanged) {
      finishElsewhere();
    }
    crash(false);
    awaitUploaded();

    assertEndsAs(isChanged ? THEIRS : Bytes.concat(FIRST, LATE));
  }

  @Test
  void an_orderly_stop_keeps_the_appends_of_an_open_file() throws Exception {
    long handle = startDownload(true);
    append(mount, handle, THEIRS);
    assertThat(mount.data.flushForUnmount()).isEmpty();
    assertThat(other.namespace.freshAttributes(file).pending()).hasSize(1);
    crash(false);
    awaitUploaded();

    assertEndsAs(FIRST, LATE, THEIRS);
    assertThat(staged().damaged()).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void an_orderly_stop_does_not_acknowledge_half_a_save(boolean isSavedElsewhere) throws Exception {
    objects.hold(Operation.PUT);
    long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    mount.vfs.writes().writeFully(handle, 0, ByteBuffer.wrap(LATE));
    assertThat(mount.data.flushForUnmount()).isEmpty();
    assertThat(other.namespace.freshAttributes(file).pending()).isEmpty();
    if (isSavedElsewhere) {
      long theirs = other.vfs.handles().open(file, OpenMode.WRITE).handle();
      other.vfs.writes().writeFully(theirs, 0, ByteBuffer.wrap(FIRST));
      other.vfs.handles().release(theirs);
    }
    stopAndMountAgain();
    awaitUploaded();

    assertEndsAs(isSavedElsewhere ? FIRST : LATE);
  }

  @Test
  void an_orderly_stop_does_not_revive_the_expired_appends_of_a_killed_program() throws Exception {
    startDownload(true);
    mount.vfs.handles().setKillDetector(thread -> thread == THREAD);
    int session = mount.meta.pendingWrites().session();
    expireSession();
    awaitThat("the mount notices", () -> mount.meta.pendingWrites().session() != session);
    long successor = other.vfs.handles().open(file, OpenMode.WRITE).handle();

    objects.heal();
    var unused = mount.data.flushForUnmount();
    crash(false);
    awaitUploaded();
    append(other, successor, THEIRS);
    other.vfs.handles().release(successor);

    assertEndsAs(FIRST, THEIRS);
  }

  /** Restores a backup while no host has a mount. The journal stays as it is. */
  private void restore(byte[] backup) throws IOException {
    LossySegments journal = segments.copy();
    mount.crash();
    other.close();
    cluster.restore(backup);
    other = new LocalMount(cluster, fileSystem);
    segments = journal;
    mount = mounted(false);
  }

  @Test
  void a_restore_keeps_only_the_unmarked_appends_that_were_journaled_before_it() throws Exception {
    byte[] backup = cluster.backUp();
    restore(backup);
    objects.hold(Operation.PUT);
    long closed = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    append(mount, closed, FIRST);
    mount.vfs.handles().release(closed);
    restore(backup); // which loses the mark of that close
    awaitUploaded();
    assertEndsAs(FIRST);

    startDownload(true);
    crash(false);
    awaitUploaded();

    assertEndsAs(FIRST, FIRST);
    assertThat(staged().damaged()).singleElement().asString().contains("200000 bytes");
  }
}
