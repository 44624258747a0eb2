package io.curvefs.slice;

import io.curvefs.proto.Extent;
import io.curvefs.proto.IndexedChunk;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** Separates a chunk's imported extents from its own, so that compaction copies only the latter. */
public final class ImportedExtents {
  private ImportedExtents() {}

  /** Returns the extents that are not imported. */
  public static List<Extent> own(List<Extent> extents) {
    return extents.stream().filter(extent -> !extent.hasImported()).toList();
  }

  /**
   * Returns the extents on top of which a chunk's visible own extents yield its contents: the
   * imported extents that are still visible, and the holes punched into them. The imported extents
   * are not split, because each piece would repeat the key.
   *
   * @param extents all extents of the chunk, oldest first
   */
  public static List<Extent> underlay(List<Extent> extents) {
    if (extents.stream().noneMatch(Extent::hasImported)) {
      return List.of();
    }
    List<Extent> visible = VisibleExtents.of(extents).flattened();
    Set<Long> slices = new HashSet<>();
    visible.stream().filter(Extent::hasImported).forEach(piece -> slices.add(piece.getSlice()));
    List<Extent> underlay = new ArrayList<>();
    extents.stream().filter(extent -> slices.contains(extent.getSlice())).forEach(underlay::add);

    List<Extent> uncovered = new ArrayList<>(underlay);
    visible.forEach(piece -> uncovered.add(hole(piece)));
    VisibleExtents.of(uncovered).flattened().forEach(piece -> underlay.add(hole(piece)));
    return underlay;
  }

  /** Returns how many bytes of a chunk are read from import sources. */
  public static long visibleBytes(List<Extent> extents) {
    return VisibleExtents.of(extents).flattened().stream()
        .filter(Extent::hasImported)
        .mapToLong(Extent::getLength)
        .sum();
  }

  /** Whether any byte of some chunks is read from an import source. */
  public static boolean areVisibleIn(List<IndexedChunk> chunks) {
    return chunks.stream()
        .map(chunk -> chunk.getChunk().getExtentsList())
        .anyMatch(all -> all.stream().anyMatch(Extent::hasImported) && visibleBytes(all) > 0);
  }

  private static Extent hole(Extent range) {
    return Extent.newBuilder()
        .setChunkOffset(range.getChunkOffset())
        .setLength(range.getLength())
        .build();
  }
}
