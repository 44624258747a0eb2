package io.curvefs.admin.check;

import io.curvefs.admin.check.ObjectRecord.Kind;
import io.curvefs.admin.inspect.BucketBlockLister;
import io.curvefs.admin.inspect.FileObjectRange;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.sort.ExternalSort;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.cli.parallel.OrderedTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.inspect.UncachedInodeReader.ResultVisitor;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectReadability;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.Extent;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.ScannedChunk;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.InlineBlocks;
import io.curvefs.slice.ReferencedObjectSet;
import io.curvefs.slice.VisibleExtents;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * Verifies that every object referenced by a file is in the bucket or inline, and intact. An object
 * counts as damaged only if its file references it both before and after the bucket reported the
 * problem, so concurrent writes, deletions and compactions cause no false alarms. It lists the
 * bucket once, reads the chunks once, and joins the two by sorting. Not thread-safe; single use.
 */
public final class ObjectIntegrityCheck {
  /** The maximum number of damaged objects that are listed individually. All are counted. */
  public static final int DAMAGES_MAX = 10_000;

  private static final int THREADS = 16;
  private static final int SUSPECTS_MAX = 1000;

  /** The most references that wait for the reads of their objects. */
  private static final int PENDING_MAX = 4096;

  /** A clone is rolled back within this time if its source lost its objects concurrently. */
  private static final Duration CLONE_ROLLBACK_TIME = Duration.ofSeconds(1);

  public enum DamageKind {
    MISSING,
    /** Its length differs from the one in its key. */
    WRONG_LENGTH,
    /** Its data does not match its checksum. */
    CORRUPT,
    /** It cannot be read until it is restored from an archive storage class. */
    ARCHIVED
  }

  /**
   * A missing or damaged object that a file references.
   *
   * @param offset the file offset of the first byte stored in it
   * @param length the length of the file range up to the last such byte
   * @param foundBytes the object's actual length
   */
  public record DamagedObject(
      InodeId file,
      DataObjectKey object,
      DamageKind problem,
      long offset,
      long length,
      long foundBytes) {}

  /**
   * The result of the check.
   *
   * @param files the files that have data, including those in the trash
   * @param objects the objects that they reference
   * @param unverified the objects that were read, but have no checksum
   * @param damaged the damaged objects, counted once per referencing chunk
   * @param damages the first {@link #DAMAGES_MAX} of them
   * @param hasImports whether any file has imported extents, which this check ignores
   */
  public record BucketCheckResult(
      long files,
      long objects,
      long bytes,
      long bytesRead,
      long unverified,
      long damaged,
      List<DamagedObject> damages,
      boolean hasImports) {}

  private record SuspectObject(
      InodeId file,
      int index,
      boolean shared,
      DataObjectKey object,
      @Nullable DamageKind readProblem) {}

  /**
   * The result of rechecking a suspect object.
   *
   * @param problem null if there is none
   */
  private record RecheckResult(
      SuspectObject suspect, @Nullable DamageKind problem, long foundBytes) {}

  private record PendingReference(
      ObjectRecord reference, CompletableFuture<ObjectReadability> state) {}

  private final UncachedMetadataReader reads;
  private final ObjectStore store;
  private final String fsUuid;
  private final boolean readsBytes;
  private final TaskProgressListener progress;
  private final List<SuspectObject> suspects = new ArrayList<>();
  private final List<DamagedObject> damages = new ArrayList<>();

  /** The idle buffers for reads, which grow to one per thread. */
  private final BlockingQueue<ByteBuffer> buffers = new LinkedBlockingQueue<>();

  private long files;
  private long objects;
  private long bytes;
  private long bytesRead;
  private long damaged;
  private boolean hasImports;

  /**
   * @param readsBytes whether to read the objects and verify their checksums
   */
  public ObjectIntegrityCheck(
      UncachedMetadataReader reads,
      ObjectStore store,
      boolean readsBytes,
      TaskProgressListener progress) {
    this.reads = reads;
    this.store = store;
    this.fsUuid = reads.fileSystem().getUuid();
    this.readsBytes = readsBytes;
    this.progress = progress;
  }

  /**
   * Runs the check.
   *
   * @param importedChunks receives the chunks with imported extents, which need no second scan
   */
  public BucketCheckResult run(SortSpace space, ResultVisitor<ScannedChunk> importedChunks)
      throws IOException {
    long unverifiedBefore = store.metrics().unverifiedReads();
    try (ExternalSort<ObjectRecord> records = ObjectRecord.newSort(space);
        WorkerPool threads = WorkerPool.forBucket(Scheduler.SYSTEM, THREADS)) {
      addListing(records);
      addReferences(records, importedChunks);
      Join join = new Join(threads);
      records.drain(readsBytes ? "reading objects" : "comparing objects", progress, join::add);
      join.finish();
    }
    long unverified = readsBytes ? store.metrics().unverifiedReads() - unverifiedBefore : 0;
    return new BucketCheckResult(
        files, objects, bytes, bytesRead, unverified, damaged, List.copyOf(damages), hasImports);
  }

  private void addListing(ExternalSort<ObjectRecord> into) throws IOException {
    BucketBlockLister.forEachPage(
        Scheduler.SYSTEM,
        store,
        fsUuid,
        progress,
        page -> {
          for (ObjectListPage.ListedObject item : page) {
            Optional<DataObjectKey> block = BucketBlockLister.block(fsUuid, item.key());
            if (block.isPresent()) {
              Kind kind = item.archived() ? Kind.LISTED_IN_ARCHIVE : Kind.LISTED;
              into.add(ObjectRecord.listed(block.get(), kind, item.bytes()));
            }
          }
        });
  }

  /** Adds a reference to each object that is needed to read a chunk. */
  private void addReferences(
      ExternalSort<ObjectRecord> into, ResultVisitor<ScannedChunk> importedChunks)
      throws IOException {
    reads.reader().latestRouting();
    Map<Integer, Long> lastFiles = new HashMap<>(); // by partition
    reads.scan(
        ScanChunks.newBuilder(),
        progress,
        page -> {
          for (ScannedChunk chunk : page.getScannedList()) {
            if (chunk.getHolder() == ScannedChunk.Holder.DELETED) {
              continue;
            }
            Long last = lastFiles.put(new InodeId(chunk.getInode()).partition(), chunk.getInode());
            files += last != null && last == chunk.getInode() ? 0 : 1;
            List<Extent> extents = chunk.getChunk().getExtentsList();
            if (extents.stream().anyMatch(Extent::hasImported)) {
              hasImports = true;
              importedChunks.visit(chunk);
            }
            ObjectRecord.addReferences(
                into,
                ReferencedObjectSet.of(
                    extents.size() == 1 ? extents : VisibleExtents.of(extents).flattened()),
                chunk.getChunk().getShared() ? Kind.IN_SHARED_CHUNK : Kind.IN_CHUNK,
                chunk.getInode(),
                chunk.getIndex());
          }
        });
  }

  /** Inspects each referenced object once, and applies the result to all of its references. */
  private final class Join {
    private final WorkerPool threads;
    private final Deque<PendingReference> pending = new ArrayDeque<>();
    private @Nullable ObjectRecord listed;

    Join(WorkerPool threads) {
      this.threads = threads;
    }

    void add(ObjectRecord record) throws IOException {
      if (!record.isReference()) {
        listed = record;
        return;
      }
      PendingReference last = pending.peekLast();
      pending.add(
          new PendingReference(
              record,
              last != null && last.reference.isSameObject(record) ? last.state : inspect(record)));
      if (pending.size() > PENDING_MAX) {
        settle(pending.remove());
      }
    }

    private CompletableFuture<ObjectReadability> inspect(ObjectRecord object) {
      objects++;
      bytes += object.length();
      if (listed == null || !listed.isSameObject(object) || listed.value() != object.length()) {
        return CompletableFuture.completedFuture(ObjectReadability.MISSING);
      }
      if (readsBytes) {
        bytesRead += object.length();
        return threads.submit(() -> read(object.key(fsUuid)));
      }
      return listed.kind() == Kind.LISTED_IN_ARCHIVE
          ? threads.submit(() -> ObjectReadability.of(store, object.key(fsUuid)))
          : CompletableFuture.completedFuture(ObjectReadability.READABLE);
    }

    private void settle(PendingReference next) throws IOException {
      switch (threads.await(next.state)) {
        case READABLE -> {}
        case MISSING -> suspect(next.reference, null); // the recheck finds the cause
        case CORRUPT -> suspect(next.reference, DamageKind.CORRUPT);
        case ARCHIVED -> suspect(next.reference, DamageKind.ARCHIVED);
      }
      if (suspects.size() >= SUSPECTS_MAX) {
        confirmSuspects(threads);
      }
    }

    void finish() throws IOException {
      while (!pending.isEmpty()) {
        settle(pending.remove());
      }
      confirmSuspects(threads);
    }
  }

  private void suspect(ObjectRecord reference, @Nullable DamageKind readProblem) {
    suspects.add(
        new SuspectObject(
            new InodeId(reference.value()),
            reference.chunk(),
            reference.kind() == Kind.IN_SHARED_CHUNK,
            reference.key(fsUuid),
            readProblem));
  }

  /** Rechecks each suspect object in the bucket, and then whether its file still references it. */
  private void confirmSuspects(WorkerPool threads) throws IOException {
    List<RecheckResult> bad = new ArrayList<>();
    OrderedTasks<RecheckResult> rechecks = new OrderedTasks<>(threads, bad::add);
    for (SuspectObject suspect : suspects) {
      rechecks.add(() -> recheck(suspect));
    }
    rechecks.finish();
    suspects.clear();
    bad.removeIf(rechecked -> rechecked.problem == null);
    if (bad.stream().anyMatch(rechecked -> rechecked.suspect.shared)) {
      LockSupport.parkNanos(CLONE_ROLLBACK_TIME.toNanos());
    }
    OrderedTasks<Optional<DamagedObject>> owners =
        new OrderedTasks<>(threads, found -> found.ifPresent(this::recordDamage));
    for (RecheckResult rechecked : bad) {
      owners.add(() -> stillNeeded(rechecked));
    }
    owners.finish();
  }

  /** Asks the file's group before the bucket, because an inline block moves in that direction. */
  private RecheckResult recheck(SuspectObject suspect) throws IOException {
    InlineBlock inline = reads.inlineBlock(suspect.file, suspect.object).orElse(null);
    if (inline != null) {
      int size = inline.getData().size();
      boolean isIntact = size == suspect.object.blockLength() && InlineBlocks.isIntact(inline);
      return new RecheckResult(suspect, isIntact ? null : DamageKind.CORRUPT, size);
    }
    Optional<ObjectListPage.ListedObject> found = store.find(ObjectKeys.block(suspect.object));
    if (found.isEmpty()) {
      return new RecheckResult(suspect, DamageKind.MISSING, 0);
    }
    long length = found.get().bytes();
    if (length != suspect.object.blockLength()) {
      return new RecheckResult(suspect, DamageKind.WRONG_LENGTH, length);
    }
    return new RecheckResult(suspect, suspect.readProblem, length);
  }

  private Optional<DamagedObject> stillNeeded(RecheckResult rechecked) throws IOException {
    SuspectObject suspect = rechecked.suspect;
    List<FileObjectRange> pieces =
        reads.chunks(suspect.file, suspect.index, 1).stream()
            .flatMap(
                chunk -> FileObjectRange.of(fsUuid, chunk.getIndex(), chunk.getChunk()).stream())
            .filter(piece -> piece.object().equals(suspect.object))
            .toList();
    if (pieces.isEmpty()) {
      return Optional.empty();
    }
    long offset = pieces.get(0).offset();
    FileObjectRange last = pieces.get(pieces.size() - 1);
    return Optional.of(
        new DamagedObject(
            suspect.file,
            suspect.object,
            Objects.requireNonNull(rechecked.problem),
            offset,
            last.offset() + last.length() - offset,
            rechecked.foundBytes));
  }

  private void recordDamage(DamagedObject damage) {
    if (damaged++ < DAMAGES_MAX) {
      damages.add(damage);
    }
  }

  /** Reads one object and verifies its checksum. */
  private ObjectReadability read(DataObjectKey object) throws IOException {
    int length = object.blockLength();
    ByteBuffer buffer = buffers.poll();
    if (buffer == null || buffer.capacity() < length) {
      buffer = ByteBuffer.allocate(length);
    }
    try {
      return ObjectReadability.of(store, object, buffer.slice(0, length));
    } finally {
      buffers.add(buffer);
    }
  }
}
