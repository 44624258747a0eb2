package io.curvefs.client.meta.namespace;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.cache.InodeCache;
import io.curvefs.client.meta.cache.InodeCache.FirstChunks;
import io.curvefs.client.meta.session.MutationResult;
import io.curvefs.client.meta.session.MutationSender.MutationCall;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtentsOrBuilder;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReplaceExtentsOrBuilder;
import io.curvefs.slice.AppendPlacement;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BiPredicate;

/**
 * Applies this mount's commits and merges to the leased chunks of a file, so that its next open
 * needs no request.
 *
 * <p>Invariant: cached chunks describe the content of the data version that they are cached with.
 * Every change to the content advances that version, so a commit that has replaced it was the only
 * change, and a merge that returns the same one met none. In any other case the next open fetches
 * the chunks. Thread-safe.
 *
 * <p>Reopening a log for each line costs only the commit. An open for writing is never served by
 * {@code open_cache} alone, nor on volumes, where the leader may move the blocks of a closed file.
 */
final class OwnChunkChanges {
  /** Bounds the size of a record, and the time to encode it for each commit. */
  private static final int EXTENTS_MAX = 64;

  private final InodeCache cache;

  OwnChunkChanges(InodeCache cache) {
    this.cache = cache;
  }

  /** Sends a commit and caches its result. */
  Attributes commit(CommitExtentsOrBuilder commit, MutationCall send) throws ErrorCodeException {
    return run(
        new InodeId(commit.getInode()),
        send,
        true,
        (after, chunks) -> {
          for (ChunkExtents added : commit.getChunksList()) {
            chunks
                .computeIfAbsent(added.getIndex(), index -> Chunk.newBuilder())
                .addAllExtents(added.getExtentsList());
          }
          // The metaserver skips the extents that an earlier attempt has added.
          return !commit.getRepeated()
              && !commit.getShared()
              && !AppendPlacement.hasMoved(commit, after.getLength());
        });
  }

  /** Sends a merge and caches its result. */
  void replace(ReplaceExtentsOrBuilder replace, MutationCall send) throws ErrorCodeException {
    run(
        new InodeId(replace.getInode()),
        send,
        false,
        (after, chunks) -> {
          Chunk.Builder chunk = chunks.get(replace.getIndex());
          List<Extent> before = chunk == null ? List.of() : chunk.getExtentsList();
          if (chunk == null || !before.equals(replace.getBeforeList())) {
            return false;
          }
          chunk.clearExtents().addAllExtents(replace.getAfterList());
          return true;
        });
  }

  /**
   * Sends a mutation.
   *
   * @param advancesVersion whether the mutation advances the data version
   * @param change applies the mutation, given its result, to chunks by index, and returns whether
   *     that was possible
   */
  @CanIgnoreReturnValue
  private Attributes run(
      InodeId file,
      MutationCall send,
      boolean advancesVersion,
      BiPredicate<Inode, Map<Integer, Chunk.Builder>> change)
      throws ErrorCodeException {
    long requestSequence = cache.currentSequence();
    OpenedInode before = cache.open(file);
    MutationResult result = send.run();
    Attributes changed = Attributes.of(result.reply());
    long basis = advancesVersion ? changed.previousDataVersion() : changed.dataVersion();
    if (before == null || !before.isVerified() || before.attributes().dataVersion() != basis) {
      return cache.putMutated(result);
    }
    Map<Integer, Chunk.Builder> chunks = new TreeMap<>();
    for (IndexedChunk chunk : before.chunks().getChunksList()) {
      chunks.put(chunk.getIndex(), chunk.getChunk().toBuilder());
    }
    int known = before.chunks().getChunksKnown();
    if (!change.test(result.reply().getInode(), chunks)
        || chunks.values().stream().mapToInt(Chunk.Builder::getExtentsCount).sum() > EXTENTS_MAX) {
      return cache.putMutated(result);
    }
    FileChunks.Builder after = FileChunks.newBuilder().setChunksKnown(known);
    chunks.forEach(
        (index, chunk) -> {
          if (index < known) {
            after.addChunks(IndexedChunk.newBuilder().setIndex(index).setChunk(chunk));
          }
        });
    return cache.putMutated(
        result, new FirstChunks(after.build(), before.requestedAt()), requestSequence);
  }
}
