package io.curvefs.slice;

import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtentsOrBuilder;
import io.curvefs.proto.Extent;
import io.curvefs.proto.SliceCopy;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * The extents of an append, placed one after the other from a file offset.
 *
 * <p>A slice belongs to one chunk, because each chunk's row decides alone which objects are
 * garbage. The part of a slice that reaches into the next chunk is therefore read from a copy.
 *
 * @param end the file's length with the append
 * @param uncopied the slices that need a copy and have none; unless it is empty, the extents must
 *     not be committed
 */
public record AppendPlacement(List<ChunkExtents> chunks, long end, Set<Long> uncopied) {
  /** The largest write that is never split between two commits. */
  public static final int ATOMIC_BYTES_MAX = 1 << 20;

  public static AppendPlacement at(long offset, CommitExtentsOrBuilder append) {
    Map<Long, Long> copies = new HashMap<>();
    for (SliceCopy copy : append.getCopiesList()) {
      copies.put(copy.getSlice(), copy.getCopy());
    }
    Map<Long, Integer> firstChunks = new HashMap<>();
    Map<Integer, ChunkExtents.Builder> chunks = new TreeMap<>();
    Set<Long> uncopied = new TreeSet<>();
    long at = offset;
    for (Extent extent : extents(append)) {
      for (int done = 0; done < extent.getLength(); ) {
        int index = ChunkLayout.chunkIndex(at);
        int from = ChunkLayout.chunkOffset(at);
        int length = Math.min(extent.getLength() - done, ChunkLayout.CHUNK_BYTES - from);
        long slice = extent.getSlice();
        if (firstChunks.computeIfAbsent(slice, id -> index) != index) {
          if (!copies.containsKey(slice)) {
            uncopied.add(slice);
          }
          slice = copies.getOrDefault(slice, slice);
        }
        chunks
            .computeIfAbsent(index, i -> ChunkExtents.newBuilder().setIndex(i))
            .addExtents(
                extent.toBuilder()
                    .setChunkOffset(from)
                    .setLength(length)
                    .setSlice(slice)
                    .setSliceOffset(extent.getSliceOffset() + done));
        done += length;
        at += length;
      }
    }
    return new AppendPlacement(
        chunks.values().stream().map(ChunkExtents.Builder::build).toList(), at, uncopied);
  }

  /** Returns the extents of a commit in order. */
  public static List<Extent> extents(CommitExtentsOrBuilder commit) {
    List<Extent> all = new ArrayList<>();
    commit.getChunksList().forEach(chunk -> all.addAll(chunk.getExtentsList()));
    return all;
  }

  /** Returns the offset of an append, given the file's length just after it. */
  public static long offset(CommitExtentsOrBuilder append, long lengthAfter) {
    return lengthAfter - extents(append).stream().mapToLong(Extent::getLength).sum();
  }

  /**
   * Whether a commit has put its extents elsewhere than its request said.
   *
   * @param lengthAfter the file's length just after the commit
   */
  public static boolean hasMoved(CommitExtentsOrBuilder commit, long lengthAfter) {
    if (!commit.getAppend()) {
      return false;
    }
    return !at(offset(commit, lengthAfter), commit)
        .chunks
        .equals(
            commit.getChunksList().stream()
                .map(chunk -> chunk.toBuilder().clearOrigins().build())
                .toList());
  }
}
