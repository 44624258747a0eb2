package io.curvefs.client.file.volume;

import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.cache.NotCachedException;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.cached.VolumeFileVersion;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.Executor;

/**
 * Loads cache blocks from the volumes. Thread-safe.
 *
 * <p>Invariant: a load succeeds only if the file still has the block's data version and history
 * <i>after</i> the device has answered. A file loses extents only together with its version, so the
 * data is the file's own, however old the extents in the id are.
 */
final class VolumeBlockLoader implements CacheMissBlockLoader {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;
  private static final ByteBuffer ZEROS = ByteBuffer.allocate(64 << 10).asReadOnlyBuffer();

  private final VolumeIoContext store;
  private final Executor threads;

  /**
   * @param threads load whole blocks. They bound the device's queue, and are not interrupted like
   *     those of a warmup, which would close the device
   */
  VolumeBlockLoader(VolumeIoContext store, Executor threads) {
    this.store = store;
    this.threads = threads;
  }

  @Override
  public void load(SliceBlockId id, int offset, int length, List<ByteBuffer> into)
      throws IOException {
    if (!(id.origin() instanceof SliceBlockId.OnVolumes file) || id.isCacheOnly()) {
      throw new NotCachedException(id);
    }
    long start = VolumeFileVersion.offsetOf(id.index()) + offset;
    if (length < id.length()) {
      read(file, start, length, into);
    } else {
      ParallelTransferRunner transfer = new ParallelTransferRunner(threads, store.scheduler());
      transfer.submit(() -> read(file, start, length, into));
      transfer.await();
    }
    if (store.meta().currentDataVersion(new InodeId(file.inode())) != file.dataVersion()
        || store.meta().history() != file.history()
        || file.history() == VolumeFileVersion.UNKNOWN_HISTORY) {
      throw new ErrorCodeException(ErrorCode.CHANGED, "the file changed while it was being cached");
    }
  }

  private void read(SliceBlockId.OnVolumes file, long start, int length, List<ByteBuffer> into)
      throws IOException {
    BlockRunMap runs = new BlockRunMap();
    file.extents().forEach(extent -> runs.put(BlockRun.of(ChunkLayout.chunkIndex(start), extent)));
    ScatterTarget target = new ScatterTarget(new ArrayDeque<>(into));
    for (BlockRun run : runs.within(start / BLOCK, (start + length - 1) / BLOCK + 1)) {
      VolumeReader.readRun(store.devices(), run, start, length, Long.MAX_VALUE, target);
    }
  }

  /** Fills buffers one after the other with data that arrives in order. */
  private record ScatterTarget(Queue<ByteBuffer> unfilled) implements VolumeReader.ReadTarget {
    @Override
    public void put(int at, ByteBuffer bytes) {
      for (int from = bytes.position(); from < bytes.limit(); ) {
        ByteBuffer next = unfilled.element();
        int count = Math.min(next.remaining(), bytes.limit() - from);
        next.put(bytes.slice(from, count));
        from += count;
        if (!next.hasRemaining()) {
          unfilled.remove();
        }
      }
    }

    @Override
    public void zeros(int at, int count) {
      for (int done = 0; done < count; done += ZEROS.capacity()) {
        put(at + done, ZEROS.slice(0, Math.min(ZEROS.capacity(), count - done)));
      }
    }
  }
}
