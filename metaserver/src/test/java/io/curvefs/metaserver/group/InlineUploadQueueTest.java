package io.curvefs.metaserver.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.state.InlineBlockRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.QueuedUpload;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

class InlineUploadQueueTest {
  private static final int FILE_SYSTEM = 1;
  private static final long INODE = 7;
  private static final long SLICE = 9;

  private final WriteSet rows = new WriteSet(new MemoryRows());

  private InlineUploadQueue startTerm() {
    return new InlineUploadQueue(new InlineBlockRows(rows, FILE_SYSTEM));
  }

  private void addUnreferencedBlock() {
    byte[] block = InlineBlock.newBuilder().setSlice(SLICE).build().toByteArray();
    RowView.Row row = new RowView.Row(RowKeys.inlineBlock(FILE_SYSTEM, INODE, SLICE), block);
    InlineBlockRows.requeue(rows, FILE_SYSTEM, row, 5);
  }

  private static List<QueuedUpload> uploads(InlineUploadQueue queue, boolean keepsGarbage) {
    queue.catchUp();
    assertThat(queue.startDue(0, true, (inode, index) -> keepsGarbage)).isEmpty();
    return queue.startDue(Duration.ofSeconds(2).toNanos(), true, (inode, index) -> keepsGarbage);
  }

  @Test
  void an_unreferenced_block_is_uploaded_while_a_merge_may_need_it() {
    InlineUploadQueue queue = startTerm();
    addUnreferencedBlock();
    assertThat(uploads(queue, true)).extracting(QueuedUpload::getSlice).containsExactly(SLICE);
  }

  @Test
  void any_other_unreferenced_block_is_dropped_without_an_upload() {
    InlineUploadQueue queue = startTerm();
    addUnreferencedBlock();
    assertThat(uploads(queue, false)).isEmpty();
    assertThat(queue.startDrop(false)).hasSize(1);
  }

  @Test
  void a_new_leader_uploads_no_block_whose_garbage_may_have_been_collected() {
    addUnreferencedBlock();
    InlineUploadQueue queue = startTerm();
    assertThat(uploads(queue, true)).isEmpty();
    assertThat(queue.startDrop(false)).hasSize(1);
  }
}
