package io.curvefs.client.tree.importing;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ParallelLister;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.objectstore.SourceObject;
import io.curvefs.objectstore.s3.S3PrefixListing;
import io.curvefs.proto.ImportEntry;
import io.curvefs.proto.ImportPage;
import io.curvefs.proto.Timestamp;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Lists a source into the pages of an import job, in the command or in the mount. The listing may
 * run ahead of the job, so that the total is known early. Thread-safe.
 */
public final class ImportListing {
  // The names of the counts: the objects that the filter accepts and rejects, and 1 at the end.
  public static final String INCLUDED = "listed_included";
  public static final String EXCLUDED = "listed_excluded";
  public static final String COMPLETE = "listing_complete";

  private static final int POLL_MILLIS = 100;

  private final int queuedBytesMax;
  private final String prefix;
  private final Predicate<String> filter;
  private final boolean acceptsArchived;

  /** Encoded pages. An empty array ends the input. */
  private final BlockingQueue<byte[]> queue = new LinkedBlockingQueue<>();

  private final Semaphore freeBytes;
  private final ReadSamples samples = new ReadSamples();
  private final AtomicLong included = new AtomicLong();
  private final AtomicLong excluded = new AtomicLong();
  private final AtomicReference<@Nullable Throwable> failure = new AtomicReference<>();
  private volatile boolean isListed;
  private volatile boolean hasIncludedFile;
  private volatile @Nullable String excludedFile;

  /**
   * Creates the listing.
   *
   * @param filter accepts the keys to import, without the prefix
   * @param queuedBytesMax a queued page takes about 80 bytes per object
   */
  public ImportListing(
      String prefix, Predicate<String> filter, boolean acceptsArchived, int queuedBytesMax) {
    this.queuedBytesMax = queuedBytesMax;
    this.freeBytes = new Semaphore(queuedBytesMax);
    this.prefix = prefix;
    this.filter = filter;
    this.acceptsArchived = acceptsArchived;
  }

  /** Rejects a prefix without objects, so that a mistyped one does not look like a success. */
  public static void requireObjects(S3PrefixListing listing, S3Prefix from) throws IOException {
    if (listing.isEmpty()) {
      throw new IOException(
          "there are no objects under %s: check the prefix. To import a single object, give its directory and --include /NAME"
              .formatted(from));
    }
  }

  /** Lists on daemon threads, which do not keep a command alive if its job fails. */
  public void start(S3PrefixListing listing, int threads) {
    Thread thread =
        new Thread(
            () -> list(new ParallelLister(listing, prefix, threads), new DirectoryMarkers(listing)),
            "import-listing");
    thread.setDaemon(true);
    thread.start();
  }

  /** Waits for the objects of the read check; there are none if no file has data. */
  public List<SourceObject> awaitSamples(Runnable showProgress) throws IOException {
    return samples.await(showProgress);
  }

  /** Returns the progress, under the names of a job's counts. */
  public Map<String, Long> counts() {
    long complete = isListed ? 1 : 0; // read first, so that the other counts are then final
    return Map.of(INCLUDED, included.get(), EXCLUDED, excluded.get(), COMPLETE, complete);
  }

  /** Returns the path of an excluded file if the filter has accepted at most directories. */
  public @Nullable String exampleIfNoFileIncluded() {
    return hasIncludedFile ? null : excludedFile;
  }

  /** Whether the listing has ended successfully. */
  public boolean isListed() {
    return isListed;
  }

  /** Returns why the input ended early, if it did. */
  public @Nullable Throwable failure() {
    return failure.get();
  }

  private void list(ParallelLister lister, DirectoryMarkers markers) {
    try {
      lister.run(page -> addPage(markers.normalize(page)));
      isListed = true;
      enqueue(ImportPage.newBuilder().setComplete(true).build());
    } catch (IOException | RuntimeException | Error e) {
      failure.compareAndSet(null, e);
    }
    samples.finish();
    queue.add(new byte[0]);
  }

  private void addPage(List<SourceObject> objects) throws IOException {
    ImportPage.Builder page = ImportPage.newBuilder();
    List<SourceObject> files = new ArrayList<>();
    for (SourceObject object : objects) {
      String path = object.key().substring(prefix.length());
      boolean isFile = !object.key().endsWith("/");
      if (filter.test(path)) {
        if (isFile) {
          hasIncludedFile = true;
          if (problem(object).isEmpty()) {
            files.add(object);
          }
        }
        Instant modified = object.modified();
        page.addEntries(
            ImportEntry.newBuilder()
                .setPath(path)
                .setSize(object.bytes())
                .setEtag(object.etag())
                .setVersionId(object.versionId())
                .setModified(
                    Timestamp.newBuilder()
                        .setSeconds(modified.getEpochSecond())
                        .setNanos(modified.getNano()))
                .setProblem(problem(object)));
      } else if (isFile) {
        excludedFile = path;
      }
    }
    samples.offer(files);
    included.addAndGet(page.getEntriesCount());
    excluded.addAndGet(objects.size() - page.getEntriesCount());
    enqueue(page.build());
  }

  private String problem(SourceObject object) {
    if (object.malformedKey()) {
      return "the key is not valid UTF-8";
    }
    return object.archived() && !acceptsArchived
        ? "the object is archived: restore it, then import with --archived"
        : "";
  }

  private void enqueue(ImportPage page) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream(page.getSerializedSize() + 8);
    page.writeDelimitedTo(bytes);
    int size = Math.min(bytes.size(), queuedBytesMax);
    if (!freeBytes.tryAcquire(size)) {
      samples.finish(); // only the job empties the queue, and it starts after the read check
      freeBytes.acquireUninterruptibly(size);
    }
    if (failure.get() != null) {
      freeBytes.release(size); // other threads may be waiting
      throw new IOException("the job has ended");
    }
    queue.add(bytes.toByteArray());
  }

  /**
   * Returns the next length-delimited {@link ImportPage}, an empty array at the end, or null if
   * there is none within 100 ms.
   */
  public byte @Nullable [] poll() throws ObjectStoreException {
    try {
      byte[] page = queue.poll(POLL_MILLIS, TimeUnit.MILLISECONDS);
      if (page != null) {
        freeBytes.release(Math.min(page.length, queuedBytesMax));
      }
      return page;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw ObjectStoreException.interrupted("listing", e);
    }
  }

  /** Ends the listing, because nothing takes its pages any more. */
  public void abort(Throwable cause) {
    failure.compareAndSet(null, cause);
    samples.finish();
    freeBytes.drainPermits(); // so that the count cannot overflow
    freeBytes.release(queuedBytesMax);
  }
}
