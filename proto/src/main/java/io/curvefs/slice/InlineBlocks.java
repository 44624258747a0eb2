package io.curvefs.slice;

import com.google.protobuf.ByteString;
import io.curvefs.proto.InlineBlock;
import java.time.Duration;
import java.util.List;
import java.util.zip.CRC32C;

/** The limits and the checksum of blocks that are sent in their commit. */
public final class InlineBlocks {
  /** Maximum total size of the inline blocks of one commit. */
  public static final int COMMIT_BYTES_MAX = 64 << 10;

  /** Maximum number of inline blocks in one commit. */
  public static final int COMMIT_BLOCKS_MAX = 64;

  /** How long a mount collects the inline blocks of a log before it merges them. */
  public static final Duration MERGE_DELAY = Duration.ofSeconds(45);

  private InlineBlocks() {}

  /** Returns the inline block with all the data of a slice. */
  public static InlineBlock of(long slice, ByteString data) {
    return InlineBlock.newBuilder().setSlice(slice).setData(data).setCrc32C(checksum(data)).build();
  }

  /** Returns whether the block's data matches its checksum. */
  public static boolean isIntact(InlineBlock block) {
    return checksum(block.getData()) == block.getCrc32C();
  }

  /** Returns the total size of the blocks' data. */
  public static long bytes(List<InlineBlock> blocks) {
    return blocks.stream().mapToLong(block -> block.getData().size()).sum();
  }

  private static int checksum(ByteString data) {
    CRC32C crc = new CRC32C();
    crc.update(data.asReadOnlyByteBuffer());
    return (int) crc.getValue();
  }
}
