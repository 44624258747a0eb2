package io.curvefs.client.file.object;

import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.slice.ChunkLayout;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;

/**
 * Asks the disk cache to store files whole, for their next open. This requires listing every block,
 * so it runs in the background, with at most one task per file however often it is opened.
 * Thread-safe.
 */
final class WholeFileCacher {
  /** The queue limit. Further files are skipped until a later open. */
  static final int WAITING_MAX = 1000;

  private final WholeFileSink disk;
  private final Executor background;
  private final Set<FileContentVersionId> waiting = ConcurrentHashMap.newKeySet();

  /** Stores the part of a file that starts at an offset; see {@code BlockCache.cacheWholeFile}. */
  @FunctionalInterface
  interface WholeFileSink {
    boolean keepWhole(FileContentVersionId file, long offset, List<SliceBlockId> blocks);
  }

  /** Supplies a file's chunks at one data version, or none if the version has changed. */
  @FunctionalInterface
  interface VersionedChunkSource {
    List<Extent> extentsAt(long dataVersion, int index) throws ErrorCodeException;
  }

  WholeFileCacher(WholeFileSink disk, Executor background) {
    this.disk = disk;
    this.background = background;
  }

  void keep(FileContentVersionId file, VersionedChunkSource chunks) {
    if (waiting.size() < WAITING_MAX && waiting.add(file)) {
      background.execute(
          () -> {
            try {
              storeWhole(file, chunks);
            } catch (ErrorCodeException e) {
              // The next open tries again.
            } finally {
              waiting.remove(file);
            }
          });
    }
  }

  private void storeWhole(FileContentVersionId file, VersionedChunkSource chunks)
      throws ErrorCodeException {
    for (int chunk = 0; chunk < ChunkLayout.chunkCount(file.length()); chunk++) {
      long offset = (long) chunk * ChunkLayout.CHUNK_BYTES;
      int length = (int) Math.min(ChunkLayout.CHUNK_BYTES, file.length() - offset);
      List<SliceBlockId> blocks =
          ExtentBlocks.wholeOnly(
              new InodeId(file.id()), chunks.extentsAt(file.version(), chunk), length);
      if (blocks.isEmpty() || !disk.keepWhole(file, offset, blocks)) {
        return;
      }
    }
  }
}
