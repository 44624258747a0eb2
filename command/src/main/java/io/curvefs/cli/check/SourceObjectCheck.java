package io.curvefs.cli.check;

import io.curvefs.cli.inspect.ObjectStoreCallPool;
import io.curvefs.cli.inspect.UncachedMetadataReader;
import io.curvefs.client.inspect.SourceObjectRange;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.objectstore.s3.SourcePolicy;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.ScannedChunk;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Verifies that the objects of imported files can still be read. Listings confirm most objects, and
 * a conditional GET decides for the others. Files without a name are not checked, because a refresh
 * leaves outdated versions in the trash. Not thread-safe; single use.
 */
final class SourceObjectCheck {
  private static final int THREADS = 32;

  /** Takes 64 MiB of memory at the peak. */
  private static final int OBJECTS_PER_PASS = 4_000_000;

  /** Why an imported object cannot be read. */
  enum SourceProblem {
    CHANGED,
    MISSING,
    ARCHIVED
  }

  /** An object that a file needs and cannot read. */
  record StaleObject(InodeId file, ImportedObject object, SourceProblem problem) {}

  /**
   * The result of the check.
   *
   * @param objects the imported objects, counted once per file that references them
   * @param bytes the data that files read from them
   * @param staleObjects the first {@link ObjectIntegrityCheck#DAMAGES_MAX} of the {@code stale}
   * @param unreadableSources the reason by source id, for sources that were not checked completely
   */
  record SourceCheckResult(
      long objects,
      long bytes,
      long stale,
      List<StaleObject> staleObjects,
      Map<Integer, String> unreadableSources) {
    static final SourceCheckResult NO_IMPORTS = new SourceCheckResult(0, 0, 0, List.of(), Map.of());
  }

  /** The first chunk of a file that references an object. */
  private record Reference(InodeId file, int chunk, ImportedObject object) {}

  /** The file that a scan has reached in a partition, and the objects seen in it so far. */
  private record ScannedFile(long inode, Set<ImportedObject> objects) {}

  private final UncachedMetadataReader reads;
  private final SourceBuckets sources;
  private final boolean readsAll;
  private final TaskProgressListener progress;
  private final List<StaleObject> staleObjects = new ArrayList<>();

  /** Updated by the pool's threads. */
  private final Map<Integer, String> unreadableSources = new ConcurrentHashMap<>();

  private long objects;
  private long bytes;
  private long stale;

  /**
   * @param readsAll whether to send a GET for every object, instead of relying on listings
   */
  SourceObjectCheck(
      UncachedMetadataReader reads,
      SourceBuckets sources,
      boolean readsAll,
      TaskProgressListener progress) {
    this.reads = reads;
    this.sources = sources;
    this.readsAll = readsAll;
    this.progress = progress;
  }

  SourceCheckResult run() throws IOException {
    return run(OBJECTS_PER_PASS);
  }

  SourceCheckResult run(int objectsPerPass) throws IOException {
    try (ObjectStoreCallPool threads = new ObjectStoreCallPool(THREADS)) {
      ObjectStoreCallPool.OrderedPipeline<Optional<StaleObject>> gets =
          threads.new OrderedPipeline<>(found -> found.ifPresent(this::recordStale));
      if (readsAll) {
        scan("checking imported objects", each -> gets.add(() -> verify(each)));
      } else {
        long passes = 1 + reads.count() / objectsPerPass;
        for (int pass = 0; pass < passes; pass++) {
          checkByListing(pass, passes, gets);
        }
      }
      gets.finish();
    }
    return new SourceCheckResult(
        objects, bytes, stale, List.copyOf(staleObjects), new TreeMap<>(unreadableSources));
  }

  /** Checks the share of the files that belongs to one pass. */
  private void checkByListing(
      int pass, long passes, ObjectStoreCallPool.OrderedPipeline<Optional<StaleObject>> gets)
      throws IOException {
    Map<Integer, ImportedObjectIndex> indexes = new HashMap<>();
    Map<Integer, Reference> samples = new HashMap<>();
    scan(
        "reading metadata",
        each -> {
          int id = each.object.getSource();
          if (each.file.value() % passes == pass) {
            if (samples.putIfAbsent(id, each) == null) {
              ImportSources.find(reads.fileSystem(), id)
                  .filter(source -> SourcePolicy.DEFAULT.allows(reads.fileSystem(), source))
                  .ifPresent(source -> indexes.put(id, new ImportedObjectIndex(source)));
            }
            Optional.ofNullable(indexes.get(id)).ifPresent(index -> index.add(each.object));
          }
        });
    // Credentials that may list need not be allowed to read.
    for (Reference sample : samples.values()) {
      gets.add(() -> verify(sample));
    }
    gets.finish();
    indexes.keySet().removeAll(unreadableSources.keySet());
    boolean areAllUnchanged = true;
    int listed = 0;
    for (ImportedObjectIndex index : indexes.values()) {
      progress.show("listing import sources", listed++, indexes.size());
      areAllUnchanged &= index.compareWithListing();
    }
    if (!areAllUnchanged) {
      scan(
          "checking imported objects",
          each -> {
            ImportedObjectIndex index = indexes.get(each.object.getSource());
            if (index != null
                && each.file.value() % passes == pass
                && !each.equals(samples.get(each.object.getSource()))
                && !index.isUnchanged(each.object)) {
              gets.add(() -> verify(each));
            }
          });
    }
  }

  /** Visits each imported object once per file, and recomputes the totals. */
  private void scan(String task, UncachedInodeReader.ResultVisitor<Reference> visitor)
      throws IOException {
    Map<Integer, ScannedFile> byPartition = new HashMap<>();
    objects = 0;
    bytes = 0;
    reads.scan(
        ScanChunks.newBuilder(),
        (ignoredTask, done, total) -> progress.show(task, done, total),
        page -> {
          for (ScannedChunk chunk : page.getScannedList()) {
            if (chunk.getHolder() == ScannedChunk.Holder.NAMED) {
              visit(chunk, byPartition, visitor);
            }
          }
        });
  }

  private void visit(
      ScannedChunk chunk,
      Map<Integer, ScannedFile> byPartition,
      UncachedInodeReader.ResultVisitor<Reference> visitor)
      throws IOException {
    InodeId id = new InodeId(chunk.getInode());
    ScannedFile file = byPartition.get(id.partition());
    if (file == null || file.inode != id.value()) {
      file = new ScannedFile(id.value(), new HashSet<>());
      byPartition.put(id.partition(), file);
    }
    for (SourceObjectRange range : SourceObjectRange.of(chunk.getIndex(), chunk.getChunk())) {
      bytes += range.length();
      if (file.objects.add(range.object())) {
        objects++;
        visitor.visit(new Reference(id, chunk.getIndex(), range.object()));
      }
    }
  }

  /** Runs on any thread. A failure counts only if the file still needs the object afterwards. */
  private Optional<StaleObject> verify(Reference reference) throws IOException {
    int source = reference.object.getSource();
    if (unreadableSources.containsKey(source)) {
      return Optional.empty();
    }
    try {
      sources.verify(reference.object);
      return Optional.empty();
    } catch (ObjectStoreException e) {
      if (!isStillNeeded(reference)) {
        return Optional.empty();
      }
      Optional<SourceProblem> problem = problem(e);
      if (problem.isEmpty()) {
        unreadableSources.putIfAbsent(source, String.valueOf(e.getMessage()));
      }
      return problem.map(kind -> new StaleObject(reference.file, reference.object, kind));
    }
  }

  /** Returns what is wrong with the object; empty if the failure concerns the whole source. */
  private static Optional<SourceProblem> problem(ObjectStoreException failure) {
    return switch (failure.kind()) {
      case CHANGED -> Optional.of(SourceProblem.CHANGED);
      case NOT_FOUND -> Optional.of(SourceProblem.MISSING);
      case ARCHIVED -> Optional.of(SourceProblem.ARCHIVED);
      case NO_SUCH_BUCKET,
          ACCESS_DENIED,
          UNREACHABLE,
          OVERLOADED,
          CORRUPT,
          REJECTED,
          FULL,
          OVER_QUOTA ->
          Optional.empty();
    };
  }

  private boolean isStillNeeded(Reference reference) throws IOException {
    return reads.chunks(reference.file, reference.chunk, 1).stream()
            .flatMap(chunk -> SourceObjectRange.of(chunk.getIndex(), chunk.getChunk()).stream())
            .anyMatch(range -> range.object().equals(reference.object))
        && reads.inodes(List.of(reference.file.value())).stream()
            .anyMatch(inode -> inode.getNlink() > 0 && !inode.hasTrashed());
  }

  private void recordStale(StaleObject found) {
    if (stale++ < ObjectIntegrityCheck.DAMAGES_MAX) {
      staleObjects.add(found);
    }
  }
}
