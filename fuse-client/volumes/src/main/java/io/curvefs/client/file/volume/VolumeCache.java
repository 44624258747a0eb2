package io.curvefs.client.file.volume;

import io.curvefs.cache.BlockCache;
import io.curvefs.client.file.cached.MountReadAhead;
import io.curvefs.client.file.cached.VolumeFileVersion;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * The block cache of a mount, with its admission policy and read-ahead state.
 *
 * @param isEnabled whether the mount has a disk cache or memcached servers now
 */
record VolumeCache(
    BlockCache blocks,
    BooleanSupplier isEnabled,
    MountReadAhead readAhead,
    VersionAdmission admission,
    LongSupplier nanoTime) {
  /** Starts loading a small file that is likely to be read next. */
  void prefetch(FileChunks chunks, long history) {
    if (!isEnabled.getAsBoolean()) {
      return;
    }
    VolumeFileVersion file = VolumeFileVersion.of(chunks.getInode(), history);
    boolean isAdmitted = admission.admits(file, chunks.getInode().getCtime().getSeconds());
    for (IndexedChunk chunk : chunks.getChunksList()) {
      file.blocksOf(chunk).forEach(id -> blocks.prefetch(isAdmitted ? id : id.asKey()));
    }
  }
}
