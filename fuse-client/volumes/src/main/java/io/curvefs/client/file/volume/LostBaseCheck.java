package io.curvefs.client.file.volume;

import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.OtherWrites;
import io.curvefs.client.file.PageChecksums;
import io.curvefs.client.file.StrandedWrites;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileSpan;
import io.curvefs.slice.FileSpans;
import io.curvefs.space.VolumeLayout;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the blocks of one file that have an {@link UncopiedBlock} from undoing another mount's
 * bytes. They are read like those with {@link RepeatedBytes}, and checked in place of a merge.
 * Thread-safe.
 */
final class LostBaseCheck {
  private static final Logger log = LoggerFactory.getLogger(LostBaseCheck.class);
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  private final VolumeMetadataClient meta;
  private final InodeId inode;
  private final ServedBytes served;

  /** The leader's last answer for the whole file, which saves a request for each block. */
  private volatile @Nullable Answer last;

  private record Answer(long since, long version, OtherWrites writes) {}

  LostBaseCheck(VolumeMetadataClient meta, InodeId inode, ServedBytes served) {
    this.meta = meta;
    this.inode = inode;
    this.served = served;
  }

  /**
   * @param current the block's content in a data version, with zeros beyond the end of the file
   * @throws ErrorCodeException if the uncommitted data must be dropped
   */
  void require(DirtyPages pages, long block, ByteBuffer current, long version)
      throws ErrorCodeException {
    UncopiedBlock base = pages.lostBase(block);
    if (base == null
        || served.isUnchanged(base.version(), version)
        || base.checksum() == PageChecksums.of(current)) {
      return;
    }
    ByteBuffer written = ByteBuffer.allocate(BLOCK).put(0, current, 0, BLOCK);
    pages.copyBlock(block, written);
    boolean hasEvidence = base.checksum() != PageChecksums.UNKNOWN || served.hasOtherWriter();
    if (!written.equals(current)
        && inFile(base.version(), version).mayBeUndone(hasEvidence)
        && ask(base.version(), FileSpans.of(block * BLOCK, (block + 1) * BLOCK))
            .mayBeUndone(true)) {
      log.warn(
          "inode {}: the writes are dropped, because another host may have written to a mapped page whose earlier content this mount no longer knows: give each host whole pages",
          inode);
      throw FileIo.dataDropped(inode);
    }
  }

  private OtherWrites inFile(long since, long version) throws ErrorCodeException {
    Answer known = last;
    if (known == null || known.since != since || !served.isUnchanged(known.version, version)) {
      known = new Answer(since, version, ask(since, FileSpans.ALL));
      last = known;
    }
    return known.writes;
  }

  private OtherWrites ask(long since, FileSpan span) throws ErrorCodeException {
    return meta.otherWrites(inode, new StrandedWrites(meta.latestSession(), since, List.of(span)));
  }
}
