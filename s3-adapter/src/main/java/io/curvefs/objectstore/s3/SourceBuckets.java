package io.curvefs.objectstore.s3;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.S3Location;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import io.curvefs.slice.ImportSources;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/**
 * Reads imported objects from the sources of one file system. A source's bucket is opened on first
 * use, and each request uses the source's current location and credentials. Thread-safe.
 */
public final class SourceBuckets implements AutoCloseable {
  private final Supplier<FileSystem> fileSystem;
  private final S3ConnectionLimits limits;
  private final ObjectStoreMetrics metrics;

  private final SourcePolicy policy;

  /**
   * A request looks up its endpoint and its credentials separately. One bucket therefore never
   * changes between the host's credentials and others, which any write token can send anywhere.
   */
  private record BucketKey(int source, boolean usesHostCredentials) {
    static BucketKey of(ImportSource source) {
      return new BucketKey(source.getId(), ImportSources.usesHostCredentials(source));
    }
  }

  /** Entries are added under this object's lock. */
  private final Map<BucketKey, S3SourceBucket> buckets = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private boolean closed;

  /**
   * Creates the buckets without any network access.
   *
   * @param fileSystem supplies the latest known description; queried several times per request
   * @param limits apply to each source separately
   * @param metrics counts the requests to all sources
   */
  public SourceBuckets(
      Supplier<FileSystem> fileSystem, S3ConnectionLimits limits, ObjectStoreMetrics metrics) {
    this(fileSystem, limits, metrics, SourcePolicy.DEFAULT);
  }

  /** Creates the buckets of a mount, whose options give the policy. */
  public SourceBuckets(
      Supplier<FileSystem> fileSystem,
      S3ConnectionLimits limits,
      ObjectStoreMetrics metrics,
      SourcePolicy policy) {
    this.policy = policy;
    this.fileSystem = fileSystem;
    this.limits = limits;
    this.metrics = metrics;
  }

  /**
   * Reads a range of an imported slice; see {@link S3SourceBucket#read}.
   *
   * @param sliceOffset relative to the object's {@code offset}
   * @throws ObjectStoreException also {@code REJECTED}, if the source is not registered
   */
  public void read(ImportedObject object, int sliceOffset, List<ByteBuffer> into)
      throws ObjectStoreException {
    ImportSource source = sourceOf(object);
    bucket(source).read(version(source, object), object.getOffset() + sliceOffset, into);
  }

  /** Checks that an imported object can still be read; see {@link S3SourceBucket#verify}. */
  public void verify(ImportedObject object) throws ObjectStoreException {
    ImportSource source = sourceOf(object);
    bucket(source).verify(version(source, object));
  }

  private ImportSource sourceOf(ImportedObject object) throws ObjectStoreException {
    FileSystem known = fileSystem.get();
    ImportSource source =
        ImportSources.find(known, object.getSource())
            .orElseThrow(
                () ->
                    new ObjectStoreException(
                        Kind.REJECTED,
                        ("the source of imported object '%s' is not registered: see `curvefs source"
                                + " list %s`, and register it again with `curvefs source set`")
                            .formatted(object.getKey(), known.getName())));
    policy.require(known, source);
    return source;
  }

  private static ObjectVersion version(ImportSource source, ImportedObject object)
      throws ObjectStoreException {
    try {
      return new ObjectVersion(
          ImportSources.fullKey(source, object),
          object.getSize(),
          object.getEtag(),
          object.getVersionId());
    } catch (IllegalArgumentException e) {
      throw new ObjectStoreException(Kind.REJECTED, String.valueOf(e.getMessage()), e);
    }
  }

  private S3SourceBucket bucket(ImportSource source) throws ObjectStoreException {
    S3SourceBucket bucket = buckets.get(BucketKey.of(source));
    return bucket != null ? bucket : open(source);
  }

  private synchronized S3SourceBucket open(ImportSource source) throws ObjectStoreException {
    if (closed) {
      throw new ObjectStoreException(
          Kind.REJECTED, "reading " + ImportSources.url(source) + " failed: the store is closed");
    }
    return buckets.computeIfAbsent(
        BucketKey.of(source),
        key -> new S3SourceBucket(new CurrentLocation(source), limits, metrics));
  }

  /**
   * The location of one source. Keeps the last one if the source is removed or refused during a
   * request.
   */
  private final class CurrentLocation implements Supplier<S3Location> {
    private record Resolved(FileSystem from, S3Location location) {}

    private final BucketKey key;
    private volatile Resolved last;

    CurrentLocation(ImportSource source) {
      this.key = BucketKey.of(source);
      this.last =
          new Resolved(
              FileSystem.getDefaultInstance(),
              S3Location.of(source, fileSystem.get().getObjectStore()));
    }

    @Override
    @SuppressWarnings("ReferenceEquality") // a changed description is a new message
    public S3Location get() {
      FileSystem current = fileSystem.get();
      Resolved known = last;
      if (known.from != current) {
        known =
            new Resolved(
                current,
                ImportSources.find(current, key.source())
                    .filter(one -> BucketKey.of(one).equals(key) && policy.allows(current, one))
                    .map(one -> S3Location.of(one, current.getObjectStore()))
                    .orElse(known.location));
        last = known;
      }
      return known.location;
    }
  }

  /** Closes all buckets. Idempotent. */
  @Override
  public void close() {
    synchronized (this) {
      closed = true;
    }
    buckets.values().forEach(S3SourceBucket::close);
  }
}
