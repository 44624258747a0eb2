package io.curvefs.cli.importing;

import io.curvefs.client.mount.TreeJobHandle;
import io.curvefs.objectstore.ParallelLister;
import io.curvefs.objectstore.SourceObject;
import io.curvefs.proto.ImportEntry;
import io.curvefs.proto.ImportPage;
import io.curvefs.proto.Timestamp;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Streams a listing to an import job, on threads of its own. The listing may run ahead of the job,
 * so that the total is known early. Thread-safe.
 */
final class ImportSender {
  /** A queued page takes about 80 bytes per object. */
  private static final int QUEUED_BYTES_MAX =
      (int) Math.min(1 << 30, Runtime.getRuntime().maxMemory() / 4);

  private final String prefix;
  private final Predicate<String> filter;
  private final boolean acceptsArchived;

  /** Encoded pages. An empty array ends the input. */
  private final BlockingQueue<byte[]> queue = new LinkedBlockingQueue<>();

  private final Semaphore freeBytes = new Semaphore(QUEUED_BYTES_MAX);
  private final ReadSamples samples = new ReadSamples();
  private final AtomicLong included = new AtomicLong();
  private final AtomicLong excluded = new AtomicLong();
  private final AtomicReference<@Nullable Throwable> failure = new AtomicReference<>();
  private volatile boolean isListed;
  private volatile boolean hasIncludedFile;
  private volatile @Nullable String excludedFile;

  /** The filter accepts the keys to import, without the prefix. */
  ImportSender(String prefix, Predicate<String> filter, boolean acceptsArchived) {
    this.prefix = prefix;
    this.filter = filter;
    this.acceptsArchived = acceptsArchived;
  }

  void startListing(ParallelLister lister, DirectoryMarkers markers) {
    startDaemon(() -> list(lister, markers));
  }

  void startSending(TreeJobHandle job) {
    startDaemon(() -> send(job));
  }

  /** A daemon thread does not keep the command alive if the job fails. */
  private static void startDaemon(Runnable work) {
    Thread thread = new Thread(work, "import-sender");
    thread.setDaemon(true);
    thread.start();
  }

  ReadSamples samples() {
    return samples;
  }

  /** The objects listed so far that the filter accepts. */
  long included() {
    return included.get();
  }

  long excluded() {
    return excluded.get();
  }

  /** Returns the path of an excluded file if the filter has accepted at most directories. */
  @Nullable String exampleIfNoFileIncluded() {
    return hasIncludedFile ? null : excludedFile;
  }

  /** Whether the listing has ended successfully. */
  boolean isListed() {
    return isListed;
  }

  /** Returns why the input ended early, if it did. */
  @Nullable Throwable failure() {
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
    int size = Math.min(bytes.size(), QUEUED_BYTES_MAX);
    if (!freeBytes.tryAcquire(size)) {
      samples.finish(); // only the job empties the queue, and it starts after the read check
      freeBytes.acquireUninterruptibly(size);
    }
    if (failure.get() != null) {
      throw new IOException("the job has ended");
    }
    queue.add(bytes.toByteArray());
  }

  private void send(TreeJobHandle job) {
    try {
      for (byte[] page = queue.take(); page.length > 0; page = queue.take()) {
        job.send(page, 0, page.length);
        freeBytes.release(Math.min(page.length, QUEUED_BYTES_MAX));
      }
      if (!isListed) {
        job.endInput();
      }
    } catch (IOException | InterruptedException | RuntimeException | Error e) {
      failure.compareAndSet(null, e);
      freeBytes.release(QUEUED_BYTES_MAX);
      job.cancel(); // usually it has already ended, and its status says why
    }
  }
}
