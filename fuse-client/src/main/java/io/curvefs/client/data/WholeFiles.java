package io.curvefs.client.data;

import io.curvefs.cache.BlockId;
import io.curvefs.cache.WholeFile;
import io.curvefs.error.RefusedException;
import io.curvefs.proto.Extent;
import io.curvefs.slice.Layout;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;

/**
 * Asks the disk cache to store files whole, for their next open. This requires listing every block,
 * so it runs in the background, with at most one task per file however often it is opened.
 * Thread-safe.
 */
final class WholeFiles {
  /** The queue limit. Further files are skipped until a later open. */
  static final int WAITING_MAX = 1000;

  private final Disk disk;
  private final Executor background;
  private final Set<WholeFile> waiting = ConcurrentHashMap.newKeySet();

  /** Stores the part of a file that starts at an offset; see {@code BlockCache.keepWhole}. */
  @FunctionalInterface
  interface Disk {
    boolean keepWhole(WholeFile file, long offset, List<BlockId> blocks);
  }

  /** Supplies a file's chunks at one data version, or none if the version has changed. */
  @FunctionalInterface
  interface Chunks {
    List<Extent> extentsAt(long dataVersion, int index) throws RefusedException;
  }

  WholeFiles(Disk disk, Executor background) {
    this.disk = disk;
    this.background = background;
  }

  void keep(WholeFile file, Chunks chunks) {
    if (waiting.size() < WAITING_MAX && waiting.add(file)) {
      background.execute(
          () -> {
            try {
              tell(file, chunks);
            } catch (RefusedException e) {
              // The next open tries again.
            } finally {
              waiting.remove(file);
            }
          });
    }
  }

  private void tell(WholeFile file, Chunks chunks) throws RefusedException {
    for (int chunk = 0; chunk < Layout.chunkCount(file.length()); chunk++) {
      long offset = (long) chunk * Layout.CHUNK_BYTES;
      int length = (int) Math.min(Layout.CHUNK_BYTES, file.length() - offset);
      List<BlockId> blocks = Blocks.wholeOnly(chunks.extentsAt(file.version(), chunk), length);
      if (blocks.isEmpty() || !disk.keepWhole(file, offset, blocks)) {
        return;
      }
    }
  }
}
