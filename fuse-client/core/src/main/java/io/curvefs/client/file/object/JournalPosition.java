package io.curvefs.client.file.object;

import io.curvefs.proto.Inode;
import io.curvefs.proto.StagedBlocks;
import io.curvefs.slice.PendingWrites;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * The position of a block in a write-back journal.
 *
 * @param writer the id that the journal chose when it was opened; 0 if there is none
 * @param sequence the number of the block's record, durable or not; 0 if the block bypasses the
 *     journal
 * @param watermark once the block is committed, the file's records up to this number are committed
 *     or obsolete. A block that bypasses the journal has a watermark too. For example, if the disk
 *     reports an error for record 7 and the block is uploaded from memory instead, the next mount
 *     may still find record 7, and must not commit it again
 */
public record JournalPosition(long writer, long sequence, long watermark) {
  static final JournalPosition NONE = new JournalPosition(0, 0, 0);

  public static JournalPosition of(long writer, long sequence) {
    return new JournalPosition(writer, sequence, sequence);
  }

  /** Returns whether the file's watermark shows that the record is committed or obsolete. */
  public boolean isCoveredIn(Inode file) {
    return sequence <= PendingWrites.watermark(file, writer);
  }

  /** Returns the range of each journal that a commit of these blocks completes, oldest first. */
  public static List<StagedBlocks> ranges(List<PendingBlock> blocks) {
    Map<Long, StagedBlocks.Builder> byWriter = new LinkedHashMap<>();
    for (PendingBlock block : blocks) {
      JournalPosition at = block.position();
      if (at.writer != 0 && at.watermark != 0) {
        StagedBlocks.Builder range =
            byWriter.computeIfAbsent(
                at.writer,
                writer -> StagedBlocks.newBuilder().setWriter(writer).setFirst(at.sequence));
        long appended = block.isAppend() ? block.id().length() : 0;
        range.setLast(at.watermark).setAppendedBytes(range.getAppendedBytes() + appended);
      }
    }
    return byWriter.values().stream().map(StagedBlocks.Builder::build).toList();
  }
}
