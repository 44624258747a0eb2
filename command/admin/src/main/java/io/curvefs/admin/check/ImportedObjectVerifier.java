package io.curvefs.admin.check;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import io.curvefs.admin.sort.ExternalSort;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.admin.sort.SpillCodec;
import io.curvefs.cli.parallel.OrderedTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.objectstore.s3.SourcePolicy;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportedObject;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.ImportSources;
import java.io.Closeable;
import java.io.IOException;
import java.util.BitSet;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Verifies that imported objects can still be read. Listings confirm most objects, and a
 * conditional GET decides for the others. References and listings are joined by sorting. Not
 * thread-safe; single use.
 *
 * <p>A listing is abandoned if it has far more keys than there are imported objects, so a few files
 * from a huge bucket cost a few GETs.
 *
 * @param <F> identifies a file
 */
public final class ImportedObjectVerifier<F> implements Closeable {
  private static final int THREADS = 32;

  /** The size of {@link #wanted}: 8 MiB. */
  private static final int FILTER_BITS = 1 << 26;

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

    /** Encodes a file's identity for a sort on disk. */
    ByteString encode(F file);

    F decode(ByteString file);

    /** Whether a file still has a reference that was added. Called on any thread. */
    boolean isStillNeeded(Reference<F> reference) throws IOException;
  }

  /**
   * An object in a listing, or a reference to an object.
   *
   * @param number 0 for a listed object, so that it precedes its references, which count from 1
   */
  private record SortedObject(
      int source, long fingerprint, long number, ByteString file, ByteString object) {
    static final Comparator<SortedObject> ORDER =
        Comparator.comparingLong(SortedObject::fingerprint)
            .thenComparingInt(SortedObject::source)
            .thenComparingLong(SortedObject::number);
  }

  private static final class Codec implements SpillCodec<SortedObject> {
    private static final int OVERHEAD_BYTES = 144;

    @Override
    public void write(SortedObject record, CodedOutputStream out) throws IOException {
      out.writeUInt32NoTag(record.source);
      out.writeFixed64NoTag(record.fingerprint);
      out.writeUInt64NoTag(record.number);
      out.writeBytesNoTag(record.file);
      out.writeBytesNoTag(record.object);
    }

    @Override
    public SortedObject read(CodedInputStream in) throws IOException {
      return new SortedObject(
          in.readUInt32(), in.readFixed64(), in.readUInt64(), in.readBytes(), in.readBytes());
    }

    @Override
    public int heapBytes(SortedObject record) {
      return OVERHEAD_BYTES + record.file.size() + record.object.size();
    }
  }

  private record Verification<F>(long number, Optional<StaleObject<F>> stale) {}

  private final ImportedFileSet<F> files;
  private final SourceBuckets sources;
  private final boolean readsAll;
  private final TaskProgressListener progress;
  private final ExternalSort<SortedObject> records;

  /** The sources that will be listed, by id. */
  private final Map<Integer, ImportSourceListing> listings = new HashMap<>();

  /** The first reference of each source. Credentials that may list need not be allowed to read. */
  private final Map<Integer, SortedObject> samples = new HashMap<>();

  /** A Bloom filter of the references, which keeps most other listed objects off the disk. */
  private final BitSet wanted = new BitSet();

  /** By the numbers of their references. */
  private final Map<Long, StaleObject<F>> staleObjects = new TreeMap<>();

  /** Updated by the pool's threads. */
  private final Map<Integer, String> unreadableSources = new ConcurrentHashMap<>();

  private long references;
  private long stale;
  private @Nullable SortedObject lastListed;

  /**
   * @param readsAll whether to send a GET for every object, instead of relying on listings
   */
  public ImportedObjectVerifier(
      ImportedFileSet<F> files,
      SourceBuckets sources,
      boolean readsAll,
      SortSpace space,
      TaskProgressListener progress) {
    this.files = files;
    this.sources = sources;
    this.readsAll = readsAll;
    this.progress = progress;
    this.records = new ExternalSort<>(space, SortedObject.ORDER, new Codec());
  }

  /** Adds an imported object, once for each file that needs it. */
  public void add(F file, ImportedObject object) throws IOException {
    int id = object.getSource();
    if (!readsAll && !samples.containsKey(id)) {
      FileSystem fileSystem = files.fileSystem();
      ImportSources.find(fileSystem, id)
          .filter(source -> SourcePolicy.DEFAULT.allows(fileSystem, source))
          .ifPresent(
              source ->
                  listings.put(id, new ImportSourceListing(source, fileSystem.getObjectStore())));
    }
    long fingerprint = 0;
    ImportSourceListing listing = listings.get(id);
    if (listing != null) {
      listing.add(object);
      fingerprint = listing.fingerprint(object);
      wanted.set(Math.floorMod(fingerprint, FILTER_BITS));
    }
    SortedObject reference =
        new SortedObject(id, fingerprint, ++references, files.encode(file), object.toByteString());
    if (samples.putIfAbsent(id, reference) != null) {
      records.add(reference);
    }
  }

  /** Returns the number of calls of {@link #add}. */
  public long references() {
    return references;
  }

  /** Checks the objects that were added. */
  public SourceFindings<F> finish() throws IOException {
    try (WorkerPool threads = WorkerPool.forBucket(Scheduler.SYSTEM, THREADS)) {
      OrderedTasks<Verification<F>> gets = new OrderedTasks<>(threads, this::recordStale);
      for (SortedObject sample : samples.values()) {
        gets.add(() -> verify(sample));
      }
      gets.finish();
      listings.keySet().removeAll(unreadableSources.keySet());
      addListings();
      records.drain("checking imported objects", progress, record -> join(record, gets));
      gets.finish();
    }
    return new SourceFindings<>(
        stale, List.copyOf(staleObjects.values()), new TreeMap<>(unreadableSources));
  }

  private void addListings() throws IOException {
    int listed = 0;
    for (Map.Entry<Integer, ImportSourceListing> each : listings.entrySet()) {
      progress.show("listing import sources", listed++, listings.size());
      each.getValue()
          .list(
              fingerprint -> {
                if (wanted.get(Math.floorMod(fingerprint, FILTER_BITS))) {
                  records.add(
                      new SortedObject(
                          each.getKey(), fingerprint, 0, ByteString.EMPTY, ByteString.EMPTY));
                }
              });
    }
  }

  /** Sends a GET for a reference, unless a listing has shown its object unchanged. */
  private void join(SortedObject record, OrderedTasks<Verification<F>> gets) throws IOException {
    if (record.number == 0) {
      lastListed = record;
    } else if (lastListed == null
        || lastListed.fingerprint != record.fingerprint
        || lastListed.source != record.source) {
      gets.add(() -> verify(record));
    }
  }

  private Verification<F> verify(SortedObject record) throws IOException {
    return new Verification<>(
        record.number,
        verify(
            new Reference<>(files.decode(record.file), ImportedObject.parseFrom(record.object))));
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

  private void recordStale(Verification<F> result) {
    if (result.stale.isPresent() && stale++ < ObjectIntegrityCheck.DAMAGES_MAX) {
      staleObjects.put(result.number, result.stale.get());
    }
  }

  @Override
  public void close() throws IOException {
    records.close();
  }
}
