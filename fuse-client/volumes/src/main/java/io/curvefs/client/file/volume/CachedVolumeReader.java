package io.curvefs.client.file.volume;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagedBytesRange;
import io.curvefs.cache.readahead.FileRange;
import io.curvefs.client.file.ReadPatternTracker;
import io.curvefs.client.file.cached.CachedBlockReader;
import io.curvefs.client.file.cached.VolumeFileVersion;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.BlockExtent;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads the committed data of one file through the block cache. A version that is not {@linkplain
 * VersionAdmission admitted} is only looked up, because a warmup may have stored it. The caller
 * reads from the volumes whatever this class cannot serve. Thread-safe.
 *
 * <p>Invariant: a read is served only at a data version that is leased, or was the latest within
 * {@code attr_timeout}. The caller's attributes may have any age, because a read with O_DIRECT
 * never makes the kernel refresh them, and another mount's overwrite must still become visible.
 */
final class CachedVolumeReader {
  private static final Logger log = LoggerFactory.getLogger(CachedVolumeReader.class);
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  /**
   * After a failure, reads skip the cache for this long, so that a database does not pay for a miss
   * each time.
   */
  private static final long BYPASS_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final VolumeCache cache;
  private final VolumeMetadataClient meta;
  private final BlockMapCache committed;
  private volatile long bypassEnd;
  private volatile @Nullable ReadPatternTracker stream;
  final CachedBlockReader blocks;

  CachedVolumeReader(
      VolumeCache cache, VolumeMetadataClient meta, InodeId inode, BlockMapCache committed) {
    this.meta = meta;
    this.cache = cache;
    this.committed = committed;
    this.blocks = new CachedBlockReader(cache.readAhead(), inode);
    this.bypassEnd = cache.nanoTime().getAsLong();
  }

  /** Reads a range within the file and advances the position of {@code dst}, or returns false. */
  boolean tryRead(
      ReadPatternTracker handle, long offset, int length, ByteBuffer dst, Attributes attributes)
      throws ErrorCodeException {
    Layout layout = recentLayoutOf(attributes);
    if (layout == null) {
      return false;
    }
    ReadPatternTracker shared = streamOf(handle);
    try {
      CachedBlockReader.Read read =
          blocks.begin(shared, layout, offset, length, attributes.length());
      for (int done = 0; done < length; ) {
        int index = VolumeFileVersion.indexAt(offset + done);
        FileRange covered = layout.file.rangeOf(index);
        int within = (int) (offset + done - covered.offset());
        int count = (int) Math.min(length - done, covered.length() - within);
        SliceBlockId id = layout.blockAt(index);
        if (id == null) {
          new VolumeReader.BufferTarget(dst).zeros(done, count);
        } else {
          read.copy(id, covered, within, dst.slice(dst.position() + done, count));
        }
        done += count;
      }
    } catch (IOException e) {
      bypass(attributes, e);
      return false;
    }
    dst.position(dst.position() + length);
    if (offset + length == attributes.length()) {
      blocks.onEndRead(shared, dst, length);
    }
    return true;
  }

  /** See {@link io.curvefs.client.file.FileIo#borrow}. */
  @Nullable PagedBytesRange borrow(
      ReadPatternTracker handle, long offset, int length, Attributes attributes)
      throws ErrorCodeException {
    Layout layout = offset < attributes.length() ? recentLayoutOf(attributes) : null;
    if (layout == null || !committed.isAt(layout.version)) {
      return null;
    }
    int index = VolumeFileVersion.indexAt(offset);
    FileRange covered = layout.file.rangeOf(index);
    SliceBlockId id = layout.file.block(index, List.of());
    PagedBytesRange range =
        offset + length > covered.end()
            ? null
            : cache.blocks().borrow(id, (int) (offset - covered.offset()), length);
    if (range != null) {
      blocks
          .begin(streamOf(handle), layout, offset, length, attributes.length())
          .onBorrowed(id, covered);
    }
    return range;
  }

  /** See {@link io.curvefs.client.file.FileIo#isCold}. */
  boolean isCold(Attributes attributes) {
    Layout layout = attributes.length() > 0 ? layoutOf(attributes) : null;
    return layout != null && layout.isAdmitted && blocks.isCold(layout.file.block(0, List.of()));
  }

  /**
   * A smaller read from the volumes may still succeed, but must not wait for the metaservers a
   * second time.
   */
  private void bypass(Attributes file, IOException cause) throws ErrorCodeException {
    if (cause instanceof ErrorCodeException refused && refused.isInDoubt()) {
      throw refused;
    }
    log.debug("inode {} is read from the volumes: {}", file.id(), cause.getMessage());
    bypassEnd = cache.nanoTime().getAsLong() + BYPASS_NANOS;
  }

  private ReadPatternTracker streamOf(ReadPatternTracker handle) {
    ReadPatternTracker known = stream;
    if (known == null) {
      known = blocks.stream(handle.readAheadBytesMax());
      stream = known;
    }
    return known;
  }

  private boolean usesCache() {
    return cache.isEnabled().getAsBoolean() && cache.nanoTime().getAsLong() - bypassEnd >= 0;
  }

  /** Like {@link #layoutOf}, but also returns null if the file has a newer version by now. */
  private @Nullable Layout recentLayoutOf(Attributes attributes) throws ErrorCodeException {
    if (!usesCache()) {
      return null;
    }
    long recent;
    try {
      recent = meta.recentDataVersion(attributes.id());
    } catch (ErrorCodeException e) {
      bypass(attributes, e);
      return null;
    }
    if (recent != attributes.dataVersion()) {
      committed.invalidateIfOlderThan(recent);
      return null;
    }
    return layoutOf(attributes);
  }

  private @Nullable Layout layoutOf(Attributes attributes) {
    if (!usesCache()) {
      return null;
    }
    Layout layout = new Layout(attributes);
    return layout.file.isCacheable() ? layout : null;
  }

  /** The blocks of the version that a read has asked for. */
  private final class Layout implements CachedBlockReader.BlockLayout {
    final BlockMapCache.FileVersion version;
    final VolumeFileVersion file;
    final boolean isAdmitted;

    Layout(Attributes attributes) {
      version = new BlockMapCache.FileVersion(attributes.dataVersion(), attributes.length());
      file =
          new VolumeFileVersion(
              attributes.id().value(),
              meta.history(),
              attributes.dataVersion(),
              attributes.length());
      isAdmitted = cache.admission().admits(file, attributes.ctimeSeconds());
    }

    /**
     * Returns null for a hole.
     *
     * @throws ErrorCodeException CHANGED if this mount knows another version
     */
    @Nullable SliceBlockId blockAt(int index) throws ErrorCodeException {
      FileRange range = file.rangeOf(index);
      BlockMapCache.BlockMapping located =
          committed.locateAtAnyAge(range.offset() / BLOCK, (range.end() - 1) / BLOCK + 1);
      if (!located.version().equals(version)) {
        throw new ErrorCodeException(ErrorCode.CHANGED);
      }
      List<BlockExtent> extents = new ArrayList<>();
      for (BlockRun run : located.runs()) {
        if (!run.isHole()) {
          extents.add(run.toExtent());
        }
      }
      return extents.isEmpty() ? null : file.block(index, isAdmitted ? extents : List.of());
    }

    @Override
    public void forEach(FileRange range, BiConsumer<SliceBlockId, FileRange> block)
        throws ErrorCodeException {
      long end = Math.min(range.end(), file.length());
      for (int index = VolumeFileVersion.indexAt(range.offset());
          VolumeFileVersion.offsetOf(index) < end;
          index++) {
        SliceBlockId id = blockAt(index);
        if (id != null) {
          block.accept(id, file.rangeOf(index));
        }
      }
    }
  }
}
