package io.curvefs.client.file.object;

import io.curvefs.client.file.object.RangeMap.Part;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.ExpectedExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSpan;
import io.curvefs.slice.FileSpans;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The bases of the bytes of one commit, by chunk. If several blocks have written a byte, the first
 * one's base applies, unless one of them has none.
 */
record CommitBases(Map<Integer, List<Part<WriteOrigin>>> chunks) {
  static CommitBases of(List<PendingBlock> blocks) {
    Map<Integer, List<Part<WriteOrigin>>> chunks = new TreeMap<>();
    if (blocks.stream().allMatch(block -> block.bases() == null)) {
      return new CommitBases(chunks);
    }
    Map<Integer, RangeMap<Optional<WriteOrigin>>> written = new TreeMap<>();
    for (PendingBlock block : blocks) {
      add(block, written.computeIfAbsent(block.chunk(), index -> new RangeMap<>(Optional.empty())));
    }
    written.forEach(
        (index, bases) -> {
          for (Part<Optional<WriteOrigin>> part : bases.within(0, Long.MAX_VALUE)) {
            WriteOrigin base = part.value().orElse(WriteOrigin.NONE);
            if (!base.equals(WriteOrigin.NONE)) {
              chunks
                  .computeIfAbsent(index, absent -> new ArrayList<>())
                  .add(new Part<>(part.begin(), part.end(), base));
            }
          }
        });
    return new CommitBases(chunks);
  }

  private static void add(PendingBlock block, RangeMap<Optional<WriteOrigin>> written) {
    RangeMap<WriteOrigin> bases =
        Optional.ofNullable(block.bases()).orElseGet(() -> new RangeMap<>(WriteOrigin.NONE));
    for (Extent extent : block.extents()) {
      FileSpan span = FileSpans.of(block.chunk(), extent);
      for (Part<WriteOrigin> part : bases.within(span.getBegin(), span.getEnd())) {
        boolean replaces = part.value().equals(WriteOrigin.NONE);
        written.update(
            part.begin(),
            part.end(),
            earlier -> replaces || earlier.isEmpty() ? Optional.of(part.value()) : earlier);
      }
    }
  }

  private List<Part<WriteOrigin>> all() {
    return chunks.values().stream().flatMap(List::stream).toList();
  }

  /** Returns the extents of a chunk's known bases. */
  List<Extent> extents(int chunk) {
    List<Extent> extents = new ArrayList<>();
    for (Part<WriteOrigin> part : chunks.getOrDefault(chunk, List.of())) {
      Optional.ofNullable(part.value().extent(part.begin(), part.end())).ifPresent(extents::add);
    }
    return extents;
  }

  /** Returns the condition that no other mount has changed a known base, if there is any. */
  Optional<ExpectedExtents> condition(ServedExtents served) {
    ExpectedExtents.Builder expected = ExpectedExtents.newBuilder();
    for (int index : chunks.keySet()) {
      List<Extent> extents = extents(index);
      if (!extents.isEmpty()) {
        expected.addChunks(ChunkExtents.newBuilder().setIndex(index).addAllExtents(extents));
      }
    }
    return all().stream()
        .filter(part -> part.value().slice() != null)
        .map(part -> part.value().version())
        .min(Long::compare)
        .map(oldest -> expected.setVersion(served.unchangedSince(oldest)).build());
  }

  /** Whether another mount has overwritten bytes whose base is unknown. */
  boolean hasUnknownConflict(ServedExtents served) {
    return all().stream()
        .anyMatch(
            part -> part.value().slice() == null && served.isOverwritten(part.begin(), part.end()));
  }
}
