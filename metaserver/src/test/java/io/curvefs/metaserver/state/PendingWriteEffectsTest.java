package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.StagedBlocks;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.PendingWrites;
import java.util.List;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** How pending marks are set and ended. Each block of these tests has 100 bytes. */
class PendingWriteEffectsTest {
  private static final long WRITER = 11;
  private static final ByteString NAME = ByteString.copyFromUtf8("f");

  private final Machine machine = new Machine(1);
  private final PendingWriteRows index = new PendingWriteRows(machine.rows, Machine.FILE_SYSTEM);
  private long file;

  @BeforeEach
  void create() throws Exception {
    MutateRequest.Builder request = MutateRequest.newBuilder();
    request.getCreateBuilder().setParent(1).setName(NAME).setType(FileType.REGULAR);
    file = machine.execute(request).getInode().getId();
  }

  @AfterEach
  void check() {
    Invariants.check(Machine.FILE_SYSTEM, List.of(machine.rows));
  }

  private Inode inode() {
    return machine.namespace().inode(new InodeId(file));
  }

  private List<Inode> indexed() {
    return index.files(index.scan(null, 10));
  }

  private static Timestamp at(long seconds) {
    return Timestamp.newBuilder().setSeconds(seconds).build();
  }

  private MutateRequest.Builder mark(long writer, long sequence) {
    MutateRequest.Builder request = MutateRequest.newBuilder();
    request
        .getMarkPendingBuilder()
        .setInode(file)
        .setMtime(at(sequence))
        .getWriteBuilder()
        .setWriter(writer)
        .setSequence(sequence)
        .setLength(100 * sequence)
        .setHost("gpu7");
    return request;
  }

  private MutateRequest.Builder commit(long first, long last) {
    MutateRequest.Builder request = MutateRequest.newBuilder();
    request
        .getCommitBuilder()
        .setInode(file)
        .setLength(100 * last)
        .setMtime(at(last))
        .addStaged(StagedBlocks.newBuilder().setWriter(WRITER).setFirst(first).setLast(last));
    return request;
  }

  private MutateRequest.Builder truncate(long length) {
    MutateRequest.Builder request = MutateRequest.newBuilder();
    request.getSetAttributesBuilder().setInode(file).setLength(length);
    return request;
  }

  private MutateRequest.Builder copy(Inode source) {
    MutateRequest.Builder request = MutateRequest.newBuilder();
    request
        .getCreateBatchBuilder()
        .setParent(1)
        .addEntriesBuilder()
        .setName(ByteString.copyFromUtf8("copy"))
        .setInode(source);
    return request;
  }

  private void markAppends(long writer, long first, long last) throws Exception {
    MutateRequest.Builder request = mark(writer, last);
    request.getMarkPendingBuilder().getWriteBuilder().setAppended(true);
    for (long sequence = first; sequence <= last; sequence++) {
      request.getMarkPendingBuilder().addAppendsBuilder().setSequence(sequence).setBytes(100);
    }
    machine.execute(request);
  }

  private void commitAppends(long first, long last) throws Exception {
    long bytes = 100 * (last - first + 1);
    MutateRequest.Builder request = commit(first, last);
    request.getCommitBuilder().setLength(inode().getLength() + bytes);
    request.getCommitBuilder().getStagedBuilder(0).setAppendedBytes(bytes);
    machine.execute(request);
  }

  private void assertMarksHaveLength(long length) {
    assertThat(inode().getPendingList()).extracting(PendingWrite::getLength).containsOnly(length);
  }

  @Test
  void each_marked_append_counts_once_for_the_length() throws Exception {
    markAppends(WRITER, 1, 2);
    markAppends(WRITER + 1, 1, 1);
    assertMarksHaveLength(300);

    commitAppends(1, 1);
    assertMarksHaveLength(300);
    markAppends(WRITER, 2, 3); // the writer has missed the response to its first mark
    assertMarksHaveLength(400);

    commitAppends(2, 4); // overtakes the next mark
    assertMarksHaveLength(500);
    markAppends(WRITER, 4, 5);
    assertMarksHaveLength(600);

    MutateRequest.Builder discard = MutateRequest.newBuilder();
    discard.getDiscardPendingBuilder().setInode(file).addWriters(WRITER + 1);
    machine.execute(discard);
    assertMarksHaveLength(500);
  }

  @Test
  void appends_extend_the_file_past_a_write_in_place_but_not_past_their_own_sum() throws Exception {
    markAppends(WRITER, 1, 2);
    MutateRequest.Builder mixed = mark(WRITER + 1, 2);
    mixed.getMarkPendingBuilder().getWriteBuilder().setLength(300);
    mixed.getMarkPendingBuilder().addAppendsBuilder().setSequence(1).setBytes(100);
    machine.execute(mixed);
    assertMarksHaveLength(300);
    MutateRequest.Builder append = commit(1, 1);
    append.getCommitBuilder().getStagedBuilder(0).setWriter(WRITER + 1).setAppendedBytes(100);
    machine.execute(append);
    assertMarksHaveLength(300);

    MutateRequest.Builder inPlace = mark(WRITER + 2, 1);
    inPlace.getMarkPendingBuilder().getWriteBuilder().setLength(300);
    machine.execute(inPlace);
    assertThat(PendingWrites.visibleLength(inode())).isEqualTo(301);
  }

  @Test
  void a_held_format_version_keeps_the_marks_of_the_previous_release() throws Exception {
    machine.countsMarkedAppends = false;
    markAppends(WRITER, 1, 2);

    assertThat(inode().getPending(0).getAppendedBytes()).isZero();
    assertMarksHaveLength(200);
  }

  @Test
  void marks_from_before_the_format_version_rose_keep_their_appends() throws Exception {
    machine.countsMarkedAppends = false;
    markAppends(WRITER + 1, 1, 1);
    markAppends(WRITER, 1, 3);
    machine.countsMarkedAppends = true;

    markAppends(WRITER + 1, 2, 2);
    assertThat(PendingWrites.visibleLength(inode())).isEqualTo(400);
    markAppends(WRITER, 4, 4);
    assertThat(PendingWrites.visibleLength(inode())).isEqualTo(500);
  }

  private void assertFails(MutateRequest.Builder request, ErrorCode code) {
    assertThatThrownBy(() -> machine.execute(request))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(code));
  }

  @Test
  void stat_shows_the_same_before_during_and_after_the_upload() throws Exception {
    Inode marked = machine.execute(mark(WRITER, 3)).getInode();
    assertThat(marked.getLength()).isZero();
    assertThat(marked.getMtime()).isEqualTo(at(3));
    assertThat(indexed()).containsExactly(marked);

    for (int block = 1; block <= 3; block++) {
      assertThat(inode().getPendingCount()).isOne();
      machine.execute(commit(block, block));
      assertThat(PendingWrites.visibleLength(inode())).isEqualTo(300);
      assertThat(inode().getMtime()).isEqualTo(marked.getMtime());
      assertThat(inode().getCtime()).isEqualTo(marked.getCtime());
    }
    assertThat(indexed()).isEmpty();
  }

  @Test
  void a_commit_beyond_the_mark_sets_the_times() throws Exception {
    machine.execute(mark(WRITER, 1));
    assertThat(machine.execute(commit(1, 2)).getInode().getMtime()).isEqualTo(at(2));
    assertThat(indexed()).isEmpty();
  }

  @Test
  void a_mark_that_arrives_after_its_commit_or_a_later_mark_changes_nothing() throws Exception {
    LogEntry.Builder late = machine.plan(mark(WRITER, 2));
    late.getMutationBuilder().clearRequest();
    Inode committed = machine.execute(commit(1, 2)).getInode();
    assertThat(machine.apply(late).getInode()).isEqualTo(committed);

    Inode marked = machine.execute(mark(WRITER, 5)).getInode();
    assertThat(machine.execute(mark(WRITER, 4)).getInode()).isEqualTo(marked);
  }

  @Test
  void a_late_commit_cannot_undo_a_truncation_to_zero() throws Exception {
    machine.execute(mark(WRITER, 2));
    machine.execute(mark(WRITER + 1, 9));
    LogEntry.Builder late = machine.plan(commit(1, 2));
    late.getMutationBuilder().clearRequest();

    machine.execute(truncate(0));

    assertThat(machine.apply(late).getKind()).isEqualTo(Outcome.Kind.CONFLICT);
    assertThat(PendingWrites.visibleLength(inode())).isZero();
    assertThat(indexed()).isEmpty();
  }

  @Test
  void a_discard_keeps_the_committed_content_and_other_marks() throws Exception {
    machine.execute(mark(WRITER, 5));
    machine.execute(mark(WRITER + 1, 1));
    machine.execute(commit(1, 2));
    MutateRequest.Builder discard = MutateRequest.newBuilder();
    discard.getDiscardPendingBuilder().setInode(file).addWriters(WRITER);

    machine.execute(discard);

    assertThat(PendingWrites.visibleLength(inode())).isEqualTo(200);
    assertThat(inode().getPendingCount()).isOne();
    assertFails(commit(3, 5), ErrorCode.CHANGED);
  }

  @Test
  void the_age_of_a_busy_file_advances_but_never_passes_uncommitted_data() throws Exception {
    Random random = new Random(1);
    TreeMap<Long, Long> markedAt = new TreeMap<>();
    long committed = 0;
    for (long sequence = 1; sequence <= 300; sequence++) {
      machine.execute(mark(WRITER, sequence));
      markedAt.put(sequence, (long) machine.log.size());
      long last = sequence - 1 - random.nextInt(4);
      if (last > committed) {
        machine.execute(commit(committed + 1, last));
        committed = last;
      }
      long oldest = markedAt.get(committed + 1);
      assertThat(inode().getPending(0).getAge().getIndex()).isBetween(oldest - 12, oldest);
    }
  }

  @Test
  void a_fifth_writer_is_refused_before_format_10() throws Exception {
    for (int writer = 1; writer <= JournalCommitWatermarks.FORMAT_9_MAX; writer++) {
      machine.execute(mark(writer, 1));
    }
    assertFails(mark(WRITER, 1), ErrorCode.WRONG_STATE);
    assertThat(machine.execute(mark(1, 2)).getKind()).isEqualTo(Outcome.Kind.APPLIED);
  }

  /** Commits one block of a writer. */
  private MutateRequest.Builder write(long writer, long sequence, int offset) {
    MutateRequest.Builder request = commit(sequence, sequence);
    request.getCommitBuilder().setLength(offset + 100).getStagedBuilder(0).setWriter(writer);
    ChunkExtents.Builder chunk = request.getCommitBuilder().addChunksBuilder();
    chunk.addOriginsBuilder().setWriter(writer).setSequence(sequence).setExtents(1);
    chunk
        .addExtentsBuilder()
        .setSlice(writer << 32 | sequence)
        .setChunkOffset(offset)
        .setLength(100)
        .setSliceLength(100);
    return request;
  }

  @Test
  void a_hundred_writers_mark_and_commit_one_file() throws Exception {
    machine.ordersWrites = true;
    for (int writer = 1; writer <= 100; writer++) {
      machine.execute(mark(writer, 1));
    }
    for (int writer = 100; writer >= 1; writer--) {
      machine.execute(write(writer, 1, 100 * writer));
    }
    assertThat(inode().getAllocated()).isEqualTo(10_000);
    assertThat(indexed()).isEmpty();
    assertFails(write(100, 1, 0), ErrorCode.CHANGED);
  }

  @Test
  void each_block_takes_effect_at_its_first_mark() throws Exception {
    machine.ordersWrites = true;
    machine.execute(mark(WRITER, 1));
    LogEntry.Builder late = machine.plan(write(WRITER, 1, 0));
    late.getMutationBuilder().clearRequest();
    machine.execute(mark(1, 1));
    machine.execute(mark(WRITER, 2));
    machine.execute(write(1, 1, 50));

    assertThat(machine.apply(late).getKind()).isEqualTo(Outcome.Kind.CONFLICT);
    assertFails(write(WRITER, 1, 0), ErrorCode.CHANGED);
    assertThat(machine.execute(write(WRITER, 2, 0)).getKind()).isEqualTo(Outcome.Kind.APPLIED);
  }

  @Test
  void written_ranges_are_exact_while_a_mark_needs_them_and_few_afterwards() throws Exception {
    machine.ordersWrites = true;
    machine.execute(mark(WRITER, 1));
    for (int block = 1; block <= 50; block++) {
      machine.execute(write(1, block, 200 * block));
    }
    assertThat(machine.execute(write(WRITER, 1, 300)).getKind()).isEqualTo(Outcome.Kind.APPLIED);

    machine.execute(write(1, 51, 0));
    assertThat(machine.namespace().chunk(inode(), 0).getWritesCount())
        .isLessThanOrEqualTo(WriteHistory.OLD_RANGES_MAX);
  }

  @Test
  void a_sole_writer_with_a_backlog_needs_one_step() throws Exception {
    machine.ordersWrites = true;
    for (int block = 1; block <= 50; block++) {
      machine.execute(mark(WRITER, 10 * block));
      machine.execute(write(WRITER, block, 0));
    }
    assertThat(inode().getPending(0).getStepsCount()).isOne();
  }

  private void displaceWatermark() throws Exception {
    for (int writer = 1; writer <= JournalCommitWatermarks.FORMAT_9_MAX; writer++) {
      MutateRequest.Builder other = commit(1, 1);
      other.getCommitBuilder().getStagedBuilder(0).setWriter(writer);
      machine.execute(other);
    }
  }

  /** Many hosts close one file at once. No commit would ever end that mark. */
  @Test
  void a_mark_that_its_commit_may_have_overtaken_is_refused() throws Exception {
    machine.execute(commit(1, 2));
    displaceWatermark();
    assertFails(mark(WRITER, 2), ErrorCode.WRONG_STATE);

    machine.execute(commit(3, 3));
    machine.execute(mark(WRITER, 4));
    displaceWatermark();
    machine.execute(mark(WRITER, 5));
    machine.execute(mark(PendingWrites.writerOfGap(WRITER), 5));
    assertThat(inode().getPendingList()).extracting(it -> it.getSequence()).containsExactly(5L, 5L);
  }

  @Test
  void a_removed_file_keeps_its_mark_until_it_is_reclaimed() throws Exception {
    machine.hasTrash = true;
    machine.execute(mark(WRITER, 2));
    MutateRequest.Builder unlink = MutateRequest.newBuilder();
    unlink.getUnlinkBuilder().setParent(1).setName(NAME);
    machine.execute(unlink);
    machine.execute(commit(1, 1));
    assertThat(indexed()).singleElement().matches(Inode::hasTrashed);

    MutateRequest.Builder empty = MutateRequest.newBuilder();
    empty.getEmptyTrashBuilder().addInodes(file).setUntil(Long.MAX_VALUE);
    machine.execute(empty);
    machine.reclaim(List.of(file));
    assertThat(index.scan(null, 10)).isEmpty();
  }

  @Test
  void clones_and_truncations_that_have_not_waited_are_refused() throws Exception {
    machine.execute(mark(WRITER, 2));
    MutateRequest.Builder share = MutateRequest.newBuilder();
    share.getShareChunksBuilder().setInode(file);
    MutateRequest.Builder batch = MutateRequest.newBuilder();
    batch.getShareFilesBuilder().addFiles(share.getShareChunks());

    for (MutateRequest.Builder request : List.of(share, batch, truncate(50), copy(inode()))) {
      assertFails(request, ErrorCode.UPLOAD_PENDING);
    }

    share.getShareChunksBuilder().setDespitePending(true);
    assertThat(machine.execute(share).getKind()).isEqualTo(Outcome.Kind.APPLIED);
  }

  @Test
  void a_recovered_file_keeps_its_length_and_host() throws Exception {
    machine.execute(mark(WRITER, 2));

    file = machine.execute(copy(PendingWrites.withLostMark(inode()))).getNumber();

    assertThat(indexed()).hasSize(2);
    assertThat(PendingWrites.visibleLength(inode())).isEqualTo(200);
    assertThat(inode().getPending(0).getHost()).isEqualTo("gpu7");
    machine.execute(truncate(0));
    assertThat(indexed()).hasSize(1);
  }

  @Test
  void a_restored_mark_ends_if_the_journal_still_has_its_blocks() throws Exception {
    machine.execute(mark(WRITER, 2));
    WriteSet restore = new WriteSet(machine.rows);
    restore.put(
        RowKeys.inode(Machine.FILE_SYSTEM, file),
        PendingWrites.withRestoredMarks(inode()).toByteArray());
    machine.rows.write(restore);

    machine.execute(commit(1, 1));
    assertThat(indexed()).hasSize(1);
    machine.execute(commit(2, 2));
    assertThat(indexed()).isEmpty();
  }
}
