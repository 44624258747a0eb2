package io.curvefs.admin.inspect;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.parallel.OrderedTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.client.inspect.SourceObjectRange;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.ScannedChunk;
import io.curvefs.proto.SourceLocation;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;

/**
 * Checks whether another location has the objects of import sources, by reading a sample as a mount
 * would. The check only protects against an outage: every read verifies the ETag anyway. Not
 * thread-safe.
 */
public final class SourceMoveCheck {
  private static final int THREADS = 16;

  private static final S3ConnectionLimits LIMITS =
      S3ConnectionLimits.DEFAULTS.withTotalTimeout(Duration.ofSeconds(5));

  /**
   * The result for one source. Objects that are unreadable at both locations count only as sampled.
   *
   * @param found the objects that are readable at the new location
   * @param lost those that are readable only at the current location
   * @param unknown those that are unreadable at the new location, if the current one cannot be read
   * @param example why the first lost or unknown object is unreadable
   */
  public record Result(int sampled, int found, int lost, int unknown, String example) {
    public boolean isComplete() {
      return lost + unknown == 0;
    }

    /** Describes an incomplete result. */
    public String problem() {
      return "%d of %d sampled objects cannot be read there (%s)"
          .formatted(lost + unknown, sampled, example);
    }
  }

  private record Failure(ImportedObject object, ObjectStoreException cause) {}

  private final Map<Integer, ImportedObjectSample> samples = new HashMap<>();

  /** The endpoints that did not respond, so that each of them costs one timeout. */
  private final Set<String> unreachable = new HashSet<>();

  /** Of the file system's bucket, only the options. They select the S3 client. */
  private final ObjectStoreConfig own;

  /** Samples the objects that files refer to, which reads all chunk metadata. */
  public SourceMoveCheck(AdminClient client, String fileSystem, List<ImportSource> sources)
      throws IOException {
    sources.forEach(source -> samples.put(source.getId(), new ImportedObjectSample()));
    ScanChunks.Builder scan =
        ScanChunks.newBuilder().setSource(sources.size() == 1 ? sources.get(0).getId() : 0);
    try (ProgressLine progress = new ProgressLine()) {
      UncachedMetadataReader reader =
          new UncachedMetadataReader(new SessionlessFileSystemReader(client, fileSystem));
      own =
          ObjectStoreConfig.newBuilder()
              .setOptions(reader.fileSystem().getObjectStore().getOptions())
              .build();
      reader.scan(scan, progress::showTask, page -> page.getScannedList().forEach(this::add));
    }
  }

  private void add(ScannedChunk chunk) {
    boolean isNamed = chunk.getHolder() == ScannedChunk.Holder.NAMED;
    if (!isNamed && chunk.getHolder() != ScannedChunk.Holder.TRASHED) {
      return;
    }
    for (SourceObjectRange range : SourceObjectRange.of(chunk.getIndex(), chunk.getChunk())) {
      ImportedObjectSample sample = samples.get(range.object().getSource());
      if (sample != null) {
        sample.add(range.object(), isNamed);
      }
    }
  }

  /**
   * Reads a source's sample at the target, and what fails there at the current location too.
   *
   * @param current one of the sources that were sampled
   * @param target the same source with its new location and credentials
   */
  public Result run(ImportSource current, ImportSource target) throws IOException {
    List<ImportedObject> sample = Objects.requireNonNull(samples.get(current.getId())).objects();
    List<Failure> failures = failures(target, sample);
    SourceLocation old = ImportSources.location(current);
    boolean isUnreachable = unreachable.contains(old.getEndpoint());
    Map<ImportedObject, Kind> atCurrent = new HashMap<>();
    if (!isUnreachable) {
      for (Failure failure : failures(current, failures.stream().map(Failure::object).toList())) {
        atCurrent.put(failure.object, failure.cause.kind());
      }
    }
    if (atCurrent.containsValue(Kind.UNREACHABLE)) {
      unreachable.add(old.getEndpoint());
    }
    int lost = 0;
    int unknown = 0;
    String example = "";
    for (Failure failure : failures) {
      Kind before = isUnreachable ? Kind.UNREACHABLE : atCurrent.get(failure.object);
      // If no object is found, the current location may have been emptied, which proves nothing.
      if (before != null && concernsOneObject(before) && failures.size() < sample.size()) {
        continue;
      }
      if (before == null) {
        lost++;
      } else {
        unknown++;
      }
      if (example.isEmpty()) {
        example = TerminalEscaper.escape(String.valueOf(failure.cause.getMessage()));
      }
    }
    return new Result(sample.size(), sample.size() - failures.size(), lost, unknown, example);
  }

  private static boolean concernsOneObject(Kind kind) {
    return kind == Kind.CHANGED || kind == Kind.NOT_FOUND || kind == Kind.ARCHIVED;
  }

  private List<Failure> failures(ImportSource source, List<ImportedObject> objects)
      throws IOException {
    // The user has asked for this move, so their credentials are used whoever registered the
    // source.
    FileSystem described =
        FileSystem.newBuilder()
            .setObjectStore(own)
            .addSources(source.toBuilder().clearToken())
            .build();
    List<Failure> failures = new ArrayList<>();
    try (SourceBuckets buckets =
            new SourceBuckets(() -> described, LIMITS, new ObjectStoreMetrics());
        WorkerPool threads = WorkerPool.forBucket(Scheduler.SYSTEM, THREADS)) {
      OrderedTasks<Optional<Failure>> reads =
          new OrderedTasks<>(threads, failure -> failure.ifPresent(failures::add));
      for (ImportedObject object : objects) {
        reads.add(() -> verify(buckets, object));
      }
      reads.finish();
    }
    return failures;
  }

  private static Optional<Failure> verify(SourceBuckets buckets, ImportedObject object) {
    try {
      buckets.verify(object);
      return Optional.empty();
    } catch (ObjectStoreException e) {
      return Optional.of(new Failure(object, e));
    }
  }
}
