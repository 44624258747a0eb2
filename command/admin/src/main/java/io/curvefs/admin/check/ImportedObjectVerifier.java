package io.curvefs.admin.check;

import io.curvefs.cli.parallel.OrderedTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.objectstore.s3.SourcePolicy;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportedObject;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Verifies that imported objects can still be read. Listings confirm most objects, and a
 * conditional GET decides for the others. Not thread-safe; single use.
 *
 * <p>A listing is abandoned if it has far more keys than there are imported objects, so a few files
 * from a huge bucket cost a few GETs.
 *
 * @param <F> identifies a file
 */
public final class ImportedObjectVerifier<F> {
  private static final int THREADS = 32;

  /** A pass takes 16 bytes per object at the peak, which this makes a quarter of the heap. */
  private static final int HEAP_BYTES_PER_OBJECT = 64;

  private static final int OBJECTS_PER_PASS_MAX = 1 << 29;

  /** Why an imported object cannot be read. */
  public enum SourceProblem {
    CHANGED,
    MISSING,
    ARCHIVED
  }

  /** An object that a file needs. */
  public record Reference<F>(F file, ImportedObject object) {}

  /** An object that a file needs and cannot read. */
  public record StaleObject<F>(F file, ImportedObject object, SourceProblem problem) {}

  /**
   * The result of the check.
   *
   * @param staleObjects the first {@link ObjectIntegrityCheck#DAMAGES_MAX} of the {@code stale}
   * @param unreadableSources the reason by source id, for sources that were not checked completely
   */
  public record SourceFindings<F>(
      long stale, List<StaleObject<F>> staleObjects, Map<Integer, String> unreadableSources) {}

  /** The imported files of a file system or of a backup. */
  public interface ImportedFileSet<F> {
    /** Has the sources. */
    FileSystem fileSystem();

    /** Returns an estimate of the number of references. */
    long count() throws IOException;

    /** Visits each imported object once per file, and shows the progress under this name. */
    void scan(String task, UncachedInodeReader.ResultVisitor<Reference<F>> visitor)
        throws IOException;

    /** Whether a file still has a reference that a scan has visited. Called on any thread. */
    boolean isStillNeeded(Reference<F> reference) throws IOException;
  }

  private final ImportedFileSet<F> files;
  private final SourceBuckets sources;
  private final TaskProgressListener progress;
  private final List<StaleObject<F>> staleObjects = new ArrayList<>();

  /** Updated by the pool's threads. */
  private final Map<Integer, String> unreadableSources = new ConcurrentHashMap<>();

  private long stale;

  public ImportedObjectVerifier(
      ImportedFileSet<F> files, SourceBuckets sources, TaskProgressListener progress) {
    this.files = files;
    this.sources = sources;
    this.progress = progress;
  }

  /** Returns how many objects one pass can compare with the listings in this process's heap. */
  public static int objectsPerPass() {
    return (int)
        Math.min(OBJECTS_PER_PASS_MAX, Runtime.getRuntime().maxMemory() / HEAP_BYTES_PER_OBJECT);
  }

  /**
   * Runs the check.
   *
   * @param readsAll whether to send a GET for every object, instead of relying on listings
   */
  public SourceFindings<F> run(boolean readsAll, int objectsPerPass) throws IOException {
    try (WorkerPool threads = WorkerPool.forBucket(Scheduler.SYSTEM, THREADS)) {
      OrderedTasks<Optional<StaleObject<F>>> gets =
          new OrderedTasks<>(threads, found -> found.ifPresent(this::recordStale));
      if (readsAll) {
        files.scan("checking imported objects", each -> gets.add(() -> verify(each)));
      } else {
        long passes = 1 + files.count() / objectsPerPass;
        for (int pass = 0; pass < passes; pass++) {
          checkByListing(pass, passes, gets);
        }
      }
      gets.finish();
    }
    return new SourceFindings<>(stale, List.copyOf(staleObjects), new TreeMap<>(unreadableSources));
  }

  private static long passOf(ImportedObject object, long passes) {
    return Math.floorMod(object.getKey().hashCode(), passes);
  }

  /** Checks the share of the objects that belongs to one pass. */
  private void checkByListing(int pass, long passes, OrderedTasks<Optional<StaleObject<F>>> gets)
      throws IOException {
    Map<Integer, ImportedObjectIndex> indexes = new HashMap<>();
    Map<Integer, Reference<F>> samples = new HashMap<>();
    files.scan(
        "reading metadata",
        each -> {
          int id = each.object.getSource();
          if (passOf(each.object, passes) == pass) {
            if (samples.putIfAbsent(id, each) == null) {
              ImportSources.find(files.fileSystem(), id)
                  .filter(source -> SourcePolicy.DEFAULT.allows(files.fileSystem(), source))
                  .ifPresent(
                      source ->
                          indexes.put(
                              id,
                              new ImportedObjectIndex(
                                  source, files.fileSystem().getObjectStore())));
            }
            Optional.ofNullable(indexes.get(id)).ifPresent(index -> index.add(each.object));
          }
        });
    // Credentials that may list need not be allowed to read.
    for (Reference<F> sample : samples.values()) {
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
      files.scan(
          "checking imported objects",
          each -> {
            ImportedObjectIndex index = indexes.get(each.object.getSource());
            if (index != null
                && passOf(each.object, passes) == pass
                && !each.equals(samples.get(each.object.getSource()))
                && !index.isUnchanged(each.object)) {
              gets.add(() -> verify(each));
            }
          });
    }
  }

  /** Runs on any thread. A failure counts only if the file still needs the object afterwards. */
  private Optional<StaleObject<F>> verify(Reference<F> reference) throws IOException {
    int source = reference.object.getSource();
    if (unreadableSources.containsKey(source)) {
      return Optional.empty();
    }
    try {
      sources.verify(reference.object);
      return Optional.empty();
    } catch (ObjectStoreException e) {
      if (!files.isStillNeeded(reference)) {
        return Optional.empty();
      }
      Optional<SourceProblem> problem = problem(e);
      if (problem.isEmpty()) {
        unreadableSources.putIfAbsent(source, String.valueOf(e.getMessage()));
      }
      return problem.map(kind -> new StaleObject<>(reference.file, reference.object, kind));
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

  private void recordStale(StaleObject<F> found) {
    if (stale++ < ObjectIntegrityCheck.DAMAGES_MAX) {
      staleObjects.add(found);
    }
  }
}
