package io.curvefs.slice;

import io.curvefs.proto.Extent;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;

/**
 * The visible contents of a chunk whose extents overlap, with newer extents hiding older ones.
 * Immutable.
 */
public final class VisibleExtents {
  /** The visible extents by chunk offset. Gaps are holes. */
  private final NavigableMap<Integer, Extent> visible;

  private VisibleExtents(NavigableMap<Integer, Extent> visible) {
    this.visible = visible;
  }

  /**
   * Resolves the overlaps between extents.
   *
   * @param extents oldest first
   */
  public static VisibleExtents of(List<Extent> extents) {
    NavigableMap<Integer, Extent> visible = new TreeMap<>();
    for (Extent extent : extents) {
      int from = extent.getChunkOffset();
      int to = from + extent.getLength();
      splitAt(visible, from);
      splitAt(visible, to);
      visible.subMap(from, to).clear();
      if (extent.getSlice() != 0) {
        visible.put(from, extent);
      }
    }
    return new VisibleExtents(visible);
  }

  /**
   * Returns what {@link #extentsIn} would, but resolves only the extents that overlap the range. A
   * chunk that was written in place can have thousands, and each read asks for a few.
   *
   * @param extents oldest first
   */
  public static List<Extent> inRange(List<Extent> extents, int from, int to) {
    List<Extent> overlapping = new ArrayList<>();
    for (Extent extent : extents) {
      if (extent.getChunkOffset() < to && extent.getChunkOffset() + extent.getLength() > from) {
        overlapping.add(extent);
      }
    }
    return of(overlapping).extentsIn(from, to);
  }

  /** Splits the extent that spans this offset, so that an extent boundary falls there. */
  private static void splitAt(NavigableMap<Integer, Extent> visible, int offset) {
    Map.Entry<Integer, Extent> before = visible.lowerEntry(offset);
    if (before == null) {
      return;
    }
    Extent piece = before.getValue();
    int end = piece.getChunkOffset() + piece.getLength();
    if (end <= offset) {
      return;
    }
    visible.put(piece.getChunkOffset(), part(piece, piece.getChunkOffset(), offset));
    visible.put(offset, part(piece, offset, end));
  }

  /** Returns the part of an extent between two chunk offsets. */
  public static Extent part(Extent extent, int from, int to) {
    return extent.toBuilder()
        .setChunkOffset(from)
        .setLength(to - from)
        .setSliceOffset(extent.getSliceOffset() + (from - extent.getChunkOffset()))
        .build();
  }

  /**
   * Returns the visible extents of a range, in order and without overlap. Gaps are holes and read
   * as zeros.
   *
   * @param from the chunk offset of the first byte
   * @param to the chunk offset after the last byte
   */
  public List<Extent> extentsIn(int from, int to) {
    List<Extent> pieces = new ArrayList<>();
    Map.Entry<Integer, Extent> first = visible.floorEntry(from);
    int start = first == null ? from : first.getKey();
    for (Extent piece : visible.subMap(start, to).values()) {
      int pieceFrom = Math.max(from, piece.getChunkOffset());
      int pieceTo = Math.min(to, piece.getChunkOffset() + piece.getLength());
      if (pieceFrom < pieceTo) {
        pieces.add(part(piece, pieceFrom, pieceTo));
      }
    }
    return pieces;
  }

  /** Like {@link #extentsIn}, with an extent of slice 0 for each hole. */
  public List<Extent> withHoles(int from, int to) {
    return withHoles(extentsIn(from, to), from, to);
  }

  /** Adds the holes to the visible extents of a range. */
  public static List<Extent> withHoles(List<Extent> pieces, int from, int to) {
    List<Extent> all = new ArrayList<>();
    int at = from;
    for (Extent piece : pieces) {
      addHole(all, at, piece.getChunkOffset());
      all.add(piece);
      at = piece.getChunkOffset() + piece.getLength();
    }
    addHole(all, at, to);
    return all;
  }

  private static void addHole(List<Extent> extents, int from, int to) {
    if (from < to) {
      extents.add(Extent.newBuilder().setChunkOffset(from).setLength(to - from).build());
    }
  }

  /** Whether two extents refer to the same stored bytes where they overlap. */
  public static boolean hasSameData(Extent a, Extent b) {
    return a.getSlice() == b.getSlice()
        && (a.getSlice() == 0
            || a.getSliceOffset() - a.getChunkOffset() == b.getSliceOffset() - b.getChunkOffset());
  }

  /** Whether all of an extent or hole is visible. */
  public boolean shows(Extent extent) {
    return withHoles(extent.getChunkOffset(), extent.getChunkOffset() + extent.getLength()).stream()
        .allMatch(piece -> hasSameData(extent, piece));
  }

  /** Returns all visible extents: the shortest list that yields the same contents. */
  public List<Extent> flattened() {
    return List.copyOf(visible.values());
  }

  /** Bytes of the chunk that are backed by objects. */
  public long allocated() {
    long sum = 0;
    for (Extent piece : visible.values()) {
      sum += piece.getLength();
    }
    return sum;
  }
}
