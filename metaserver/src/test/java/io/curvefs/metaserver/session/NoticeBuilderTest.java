package io.curvefs.metaserver.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.ChangeNotice;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.PunchHole;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.FileSpans;
import org.junit.jupiter.api.Test;

class NoticeBuilderTest {
  private static Inode file(long length) {
    return Inode.newBuilder().setId(7).setLength(length).build();
  }

  private static MutateRequest.Builder commit(int chunk, int offset, int length, boolean appends) {
    Extent.Builder extent = Extent.newBuilder().setChunkOffset(offset).setLength(length);
    return MutateRequest.newBuilder()
        .setCommit(
            CommitExtents.newBuilder()
                .setAppend(appends)
                .addChunks(ChunkExtents.newBuilder().setIndex(chunk).addExtents(extent)));
  }

  @Test
  void an_overwrite_names_its_bytes_and_no_growth() {
    long chunk = ChunkLayout.CHUNK_BYTES;

    ChangeNotice notice =
        NoticeBuilder.of(commit(1, 10, 5, false), file(2 * chunk), true, file(2 * chunk));

    assertThat(notice.getOverwrittenList()).containsExactly(FileSpans.of(chunk + 10, chunk + 15));
    assertThat(notice.hasGrown()).isFalse();
    assertThat(notice.getTruncated()).isFalse();
  }

  @Test
  void the_upload_of_marked_blocks_proves_no_overwrite_because_a_reader_may_have_its_data() {
    MutateRequest.Builder request = commit(0, 10, 5, false);
    assertThat(NoticeBuilder.of(request, file(100), true, file(100)).getWidened()).isFalse();

    request.getCommitBuilder().addStagedBuilder();
    assertThat(NoticeBuilder.of(request, file(100), true, file(100)).getWidened()).isFalse();

    Inode marked = file(100).toBuilder().addPending(PendingWrite.getDefaultInstance()).build();
    assertThat(NoticeBuilder.of(request, marked, true, file(100)).getWidened()).isTrue();
  }

  @Test
  void a_write_across_the_end_overwrites_only_the_former_bytes() {
    ChangeNotice notice = NoticeBuilder.of(commit(0, 90, 30, false), file(100), true, file(120));

    assertThat(notice.getOverwrittenList()).containsExactly(FileSpans.of(90, 100));
    assertThat(notice.getGrown()).isEqualTo(FileSpans.of(100, 120));
  }

  @Test
  void an_append_overwrites_nothing_whatever_its_provisional_offset() {
    ChangeNotice notice = NoticeBuilder.of(commit(0, 50, 20, true), file(100), true, file(120));

    assertThat(notice.getOverwrittenList()).isEmpty();
    assertThat(notice.getGrown()).isEqualTo(FileSpans.of(100, 120));
  }

  @Test
  void after_a_concurrent_change_every_written_byte_may_be_overwritten_or_new() {
    ChangeNotice notice = NoticeBuilder.of(commit(0, 100, 20, false), file(100), false, file(120));

    assertThat(notice.getOverwrittenList()).containsExactly(FileSpans.of(100, 120));
    assertThat(notice.hasGrown()).isTrue();
  }

  @Test
  void a_truncation_overwrites_everything_beyond_the_new_end() {
    MutateRequest.Builder request =
        MutateRequest.newBuilder().setSetAttributes(SetAttributes.newBuilder().setLength(40));

    ChangeNotice notice = NoticeBuilder.of(request, file(100), true, file(40));

    assertThat(notice.getTruncated()).isTrue();
    assertThat(notice.getOverwrittenList()).containsExactly(FileSpans.of(40, Long.MAX_VALUE));
  }

  @Test
  void a_pending_mark_overwrites_the_stated_bytes_or_else_all() {
    MutateRequest.Builder request =
        MutateRequest.newBuilder().setMarkPending(MarkPending.getDefaultInstance());
    Inode marked =
        file(100).toBuilder().addPending(PendingWrite.newBuilder().setLength(150)).build();

    ChangeNotice unstated = NoticeBuilder.of(request, file(100), true, marked);
    request.getMarkPendingBuilder().addWritten(FileSpans.of(80, 150));
    ChangeNotice stated = NoticeBuilder.of(request, file(100), true, marked);

    assertThat(unstated.getOverwrittenList()).containsExactly(FileSpans.of(0, 100));
    assertThat(stated.getOverwrittenList()).containsExactly(FileSpans.of(80, 100));
    assertThat(stated.getGrown()).isEqualTo(FileSpans.of(100, 150));
  }

  @Test
  void a_hole_overwrites_its_blocks() {
    MutateRequest.Builder request =
        MutateRequest.newBuilder()
            .setPunchHole(PunchHole.newBuilder().setFirstBlock(1).setCount(2));

    assertThat(NoticeBuilder.of(request, file(1 << 20), true, file(1 << 20)).getOverwrittenList())
        .containsExactly(FileSpans.of(4096, 3 * 4096));
  }
}
