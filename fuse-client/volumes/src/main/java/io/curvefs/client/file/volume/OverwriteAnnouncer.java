package io.curvefs.client.file.volume;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.cache.readahead.FileRange;
import io.curvefs.client.file.AttributesToCommit;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.Timestamp;
import io.curvefs.space.VolumeLayout;
import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * Raises a file's data version before its committed bytes are overwritten in place. Otherwise a
 * writer that dies before its commit would leave caches that differ from the volumes, under the
 * current version. Thread-safe.
 *
 * <p>One announcement covers a file's overwrites for {@link #INTERVAL}, so that a database does not
 * pay two log entries for each fsync. Reads {@linkplain VersionAdmission store} no version that
 * young. Close-to-open consistency depends only on the commit.
 */
final class OverwriteAnnouncer {
  private static final Duration INTERVAL = Duration.ofSeconds(2);
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  /** A conflict with a version that was just fetched shows that another mount has raised it. */
  private static final int ATTEMPTS = 2;

  private final VolumeMetadataClient meta;
  private final Cache<InodeId, Boolean> announced;

  OverwriteAnnouncer(VolumeMetadataClient meta, LongSupplier nanoTime) {
    this.meta = meta;
    this.announced =
        Caffeine.newBuilder()
            .ticker(nanoTime::getAsLong)
            .expireAfterWrite(INTERVAL)
            .executor(Runnable::run)
            .build();
  }

  /** Returns whether these pages needed an announcement. The caller holds the ordering lock. */
  boolean announce(
      InodeId inode, DirtyPages pages, BlockMapCache committed, UncommittedVolumeWrites writes)
      throws ErrorCodeException {
    if (announced.getIfPresent(inode) != null || !overwrites(pages, committed)) {
      return false;
    }
    Timestamp time = writes.lastChange();
    CommitBlocks.Builder empty =
        CommitBlocks.newBuilder().setInode(inode.value()).setMtime(time).setChanged(time);
    for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
      long base = committed.version().dataVersion();
      writes.requireMayOverwrite();
      try {
        writes.onAnnounced(
            base, meta.commit(empty.setBasedOn(base), AttributesToCommit.NONE, null));
        break;
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.CHANGED) {
          throw e;
        }
        committed.invalidate();
      }
    }
    announced.put(inode, true);
    return true;
  }

  private static boolean overwrites(DirtyPages pages, BlockMapCache committed)
      throws ErrorCodeException {
    for (FileRange range : pages.rangesBefore(committed.version().length())) {
      for (BlockRun run :
          committed.locateToWrite(range.offset() / BLOCK, (range.end() - 1) / BLOCK + 1).runs()) {
        if (!run.isHole()) {
          return true;
        }
      }
    }
    return false;
  }
}
