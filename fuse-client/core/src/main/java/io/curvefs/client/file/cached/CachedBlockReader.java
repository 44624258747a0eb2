package io.curvefs.client.file.cached;

import io.curvefs.cache.BlockCache;
import io.curvefs.cache.ReadMode;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.readahead.FileRange;
import io.curvefs.cache.readahead.ReadAheadPlanner;
import io.curvefs.cache.readahead.ReadPattern;
import io.curvefs.client.file.ReadPatternTracker;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads the blocks of one open file through the cache, and prefetches the next ones. Thread-safe.
 */
public final class CachedBlockReader {
  private final MountReadAhead mount;
  private final BlockCache cache;
  private final InodeId inode;
  private final FileReadAhead readAhead;

  /**
   * Shared by all handles, because the kernel's page cache spreads one stream's requests over them.
   */
  private final AtomicReference<@Nullable ReadPatternTracker> tracker = new AtomicReference<>();

  /** The blocks of a file. Thread-safe and repeatable; may ask a metaserver. */
  @FunctionalInterface
  public interface BlockLayout {
    /** Visits the blocks that overlap a range in order, each with the file range that it covers. */
    void forEach(FileRange range, BiConsumer<SliceBlockId, FileRange> block)
        throws ErrorCodeException;
  }

  public CachedBlockReader(MountReadAhead mount, InodeId inode) {
    this.mount = mount;
    this.cache = mount.cache;
    this.inode = inode;
    this.readAhead = new FileReadAhead(cache, mount.streamedFiles);
  }

  /** Returns the file's tracker for a new handle. */
  public ReadPatternTracker stream(long readAheadBytesMax) {
    ReadPatternTracker shared =
        Objects.requireNonNull(
            tracker.updateAndGet(
                known ->
                    known != null
                        ? known
                        : new ReadPatternTracker(
                            readAheadBytesMax,
                            new ReadAheadPlanner(mount.credit),
                            mount.nanoTime)));
    mount.columnar.onOpen(inode, shared);
    return shared;
  }

  /** Records a read and starts the prefetches that follow from it. */
  public Read begin(
      ReadPatternTracker stream, BlockLayout layout, long offset, int length, long fileLength) {
    mount.columnar.beforeRead(inode, stream, offset, fileLength);
    Read read =
        new Read(
            stream,
            layout,
            fileLength,
            stream.onRead(offset, length, fileLength, readAhead.limits(stream)));
    read.prefetch(read.advice.ahead(), read.advice.pattern());
    return read;
  }

  /** One read, with the advice of its stream. */
  public final class Read {
    private final ReadPatternTracker stream;
    private final BlockLayout layout;
    private final long fileLength;
    private final ReadAheadPlanner.ReadAheadAdvice advice;

    private Read(
        ReadPatternTracker stream,
        BlockLayout layout,
        long fileLength,
        ReadAheadPlanner.ReadAheadAdvice advice) {
      this.stream = stream;
      this.layout = layout;
      this.fileLength = fileLength;
      this.advice = advice;
    }

    /**
     * Fills {@code dst} from an offset within a block.
     *
     * @param covered the file range of the block
     */
    public void copy(SliceBlockId id, FileRange covered, int within, ByteBuffer dst)
        throws IOException {
      ReadMode mode = cache.modeFor(id, advice.pattern());
      if (mode == ReadMode.STREAM) {
        readAhead.hold(id, covered, stream);
      }
      if (expectsPrefetched(mode, id) && !cache.isInMemory(id) && readAhead.isNewStall(id)) {
        prefetch(
            stream.stalled(fileLength, readAhead.limits(stream), readAhead.grownWindowBytesMax()),
            ReadPattern.LONG_RUN);
      }
      cache.read(mode, id, within, dst, advice.extraBytes());
    }

    /** Records that the read was served by {@link BlockCache#borrow}. */
    public void onBorrowed(SliceBlockId id, FileRange covered) {
      if (advice.pattern() != ReadPattern.RANDOM) {
        readAhead.hold(id, covered, stream);
      }
    }

    /** Whether a wait for the block would show that the read-ahead window is too small. */
    private boolean expectsPrefetched(ReadMode mode, SliceBlockId id) {
      return switch (mode) {
        case WHOLE -> false;
        case STREAM -> advice.pattern() == ReadPattern.LONG_RUN;
        // A tensor that is copied backwards starts with a jump into the read-ahead window.
        case RANGE -> readAhead.holds(id);
      };
    }

    private void prefetch(List<FileRange> ranges, ReadPattern pattern) {
      try {
        for (FileRange range : ranges) {
          layout.forEach(
              range,
              (id, covered) -> {
                if (cache.isWorthStreaming(id, pattern)) {
                  readAhead.hold(id, covered, stream);
                  cache.prefetch(id);
                }
              });
        }
      } catch (ErrorCodeException e) {
        // The read itself will report the error.
      }
    }
  }

  /** See {@link ColumnarFiles#onEndRead}. */
  public void onEndRead(ReadPatternTracker stream, ByteBuffer data, int length) {
    mount.columnar.onEndRead(inode, stream, data, length);
  }

  /** Whether the block is neither on disk nor in memory. */
  public boolean isCold(SliceBlockId id) {
    return cache.isWorthStreaming(id, ReadPattern.SHORT_RUN) && !cache.isInMemory(id);
  }

  /** See {@link FileReadAhead#renew}. */
  public void renew() {
    readAhead.renew();
  }

  /** Called after the file's last handle is closed. The file may be opened again. */
  public void onLastClose() {
    readAhead.releaseAll();
    ReadPatternTracker ended = tracker.getAndSet(null);
    if (ended != null) {
      ended.onClose();
      mount.columnar.onClose(ended);
    }
  }
}
