package io.curvefs.client.file.object;

import io.curvefs.client.file.object.RangeMap.Part;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.ExpectedExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.ServedSpans;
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
      if (!block.isAppend()) { // an append replaces nothing at its provisional offset
        add(
            block,
            written.computeIfAbsent(block.chunk(), index -> new RangeMap<>(Optional.empty())));
      }
    }
    written.forEach(
        (index, bases) -> {
          for (Part<Optional<WriteOrigin>> part : bases.within(0, Long.MAX_VALUE)) {
            WriteOrigin base = part.value().orElse(WriteOrigin.NONE);
            // Without any data version, no change can be shown to be later than an unknown base.
            if (!base.equals(WriteOrigin.NONE) && !base.with(null).equals(WriteOrigin.UNKNOWN)) {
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
    for (Extent extent : block.survivingExtents()) {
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
    RangeMap<WriteOrigin> joined = new RangeMap<>(WriteOrigin.NONE);
    for (Part<WriteOrigin> part : chunks.getOrDefault(chunk, List.of())) {
      joined.put(part.begin(), part.end(), part.value().with(null));
    }
    List<Extent> extents = new ArrayList<>();
    for (Part<WriteOrigin> part : joined.within(0, Long.MAX_VALUE)) {
      Optional.ofNullable(part.value().extent(part.begin(), part.end())).ifPresent(extents::add);
    }
    return extents;
  }

  /** See {@link ServedExtents#unordered}. */
  CommitBases unordered(ServedExtents served, boolean hasAllNotices) {
    Map<Integer, List<Part<WriteOrigin>>> left = new TreeMap<>();
    chunks.forEach(
        (index, parts) ->
            left.put(
                index,
                parts.stream()
                    .flatMap(part -> served.unordered(part, hasAllNotices).stream())
                    .toList()));
    return new CommitBases(left);
  }

  /**
   * Returns the data version up to which all bases include the changes of other mounts, or 0 if
   * there is no base. That of an append has no version of its own.
   */
  long includedVersion(ServedExtents served) {
    return all().stream()
        .mapToLong(part -> part.value().version())
        .map(version -> version > 0 ? version : served.pagesVersion())
        .filter(version -> version > 0)
        .map(served::unchangedSince)
        .min()
        .orElse(0);
  }

  /** Returns the condition that no other mount has changed a base, if there is any. */
  Optional<ExpectedExtents> condition(ServedExtents served, List<Long> ownWriters) {
    return spans(served, ownWriters)
        .map(
            spans -> {
              ExpectedExtents.Builder expected =
                  ExpectedExtents.newBuilder()
                      .setVersion(spans.getVersion())
                      .setServed(spans)
                      .setIncomplete(all().stream().anyMatch(part -> part.value().slice() == null));
              for (int index : chunks.keySet()) {
                expected.addChunks(
                    ChunkExtents.newBuilder().setIndex(index).addAllExtents(extents(index)));
              }
              return expected.build();
            });
  }

  /** Like {@link #condition}, without the extents. */
  Optional<ServedSpans> spans(ServedExtents served, List<Long> ownWriters) {
    if (chunks.isEmpty()) {
      return Optional.empty();
    }
    FileSpans spans = new FileSpans();
    long oldest = Long.MAX_VALUE;
    boolean isOverwritten = false;
    for (Part<WriteOrigin> part : all()) {
      spans.add(FileSpans.of(part.begin(), part.end()));
      oldest = Math.min(oldest, part.value().version());
      isOverwritten |=
          part.value().slice() == null && served.isOverwritten(part.begin(), part.end());
    }
    return Optional.of(
        ServedSpans.newBuilder()
            .setVersion(isOverwritten ? -1 : served.unchangedSince(oldest))
            .addAllSpans(spans.toList())
            .addAllIgnoredWriters(ownWriters)
            .build());
  }
}
