package io.curvefs.admin.check;

import io.curvefs.admin.inspect.BucketBatchLister;
import io.curvefs.admin.inspect.FileObjectRange;
import io.curvefs.admin.inspect.ListedObjects;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.cli.parallel.OrderedTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.client.inspect.TaskProgressListener;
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
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Verifies that every object referenced by a file is in the bucket or inline, and intact. An object
 * counts as damaged only if its file references it both before and after the bucket reported the
 * problem, so concurrent writes, deletions and compactions cause no false alarms. Not thread-safe;
 * single use.
 */
public final class ObjectIntegrityCheck {
  /** The maximum number of damaged objects that are listed individually. All are counted. */
  public static final int DAMAGES_MAX = 10_000;

  private static final int THREADS = 16;
  private static final int SUSPECTS_MAX = 1000;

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
   * @param damaged the damaged objects, counted once per referencing chunk
   * @param damages the first {@link #DAMAGES_MAX} of them
   * @param hasImports whether any file has imported extents, which this check ignores
   */
  public record BucketCheckResult(
      long files,
      long objects,
      long bytes,
      long bytesRead,
      long damaged,
      List<DamagedObject> damages,
      boolean hasImports) {}

  private enum ObjectCheckState {
    LISTED,
    NEEDED,
    /** Listed in an archive storage class. Only a read tells whether it has been restored. */
    LISTED_IN_ARCHIVE,
    NEEDED_IN_ARCHIVE,
    GONE,
    CORRUPT,
    ARCHIVED
  }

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

  private record ObjectReadResult(int at, ObjectCheckState state) {}

  private final UncachedMetadataReader reads;
  private final ObjectStore store;
  private final String fsUuid;
  private final boolean readsBytes;
  private final TaskProgressListener progress;
  private final List<SuspectObject> suspects = new ArrayList<>();
  private final List<DamagedObject> damages = new ArrayList<>();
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

  public BucketCheckResult run() throws IOException {
    return run(BucketBatchLister.objectsMax(Runtime.getRuntime().maxMemory()));
  }

  BucketCheckResult run(int objectsMax) throws IOException {
    try (WorkerPool threads = WorkerPool.forBucket(Scheduler.SYSTEM, THREADS)) {
      BucketBatchLister runs = new BucketBatchLister(store, fsUuid, threads, objectsMax, progress);
      while (runs.hasNext()) {
        String after = runs.lastKey();
        ListedObjects<ObjectCheckState> run =
            runs.next(
                ObjectCheckState.class,
                item ->
                    item.archived() && !readsBytes
                        ? ObjectCheckState.LISTED_IN_ARCHIVE
                        : ObjectCheckState.LISTED);
        compare(run, after, runs.hasNext() ? runs.lastKey() : null, threads);
        if (!(readsBytes ? readAll(run, threads) : probeArchived(run, threads))) {
          findOwners(run, threads);
        }
      }
    }
    return new BucketCheckResult(
        files, objects, bytes, bytesRead, damaged, List.copyOf(damages), hasImports);
  }

  /**
   * Compares a batch of listed objects with the metadata.
   *
   * @param after the batch covers the keys after this one
   * @param last up to and including this one; null for all remaining keys
   */
  private void compare(
      ListedObjects<ObjectCheckState> run, String after, @Nullable String last, WorkerPool threads)
      throws IOException {
    scan(
        threads,
        (chunk, object) -> {
          int at = run.find(object);
          if (at < 0) {
            String key = ObjectKeys.block(object);
            if (key.compareTo(after) > 0 && (last == null || key.compareTo(last) <= 0)) {
              count(object);
              suspect(chunk, object, null);
            }
          } else if (run.bytes(at) != object.blockLength()) {
            count(object);
            suspect(chunk, object, null);
          } else if (run.mark(at) == ObjectCheckState.LISTED) {
            count(object);
            run.mark(at, ObjectCheckState.NEEDED);
          } else if (run.mark(at) == ObjectCheckState.LISTED_IN_ARCHIVE) {
            count(object);
            run.mark(at, ObjectCheckState.NEEDED_IN_ARCHIVE);
          }
        });
  }

  private void findOwners(ListedObjects<ObjectCheckState> run, WorkerPool threads)
      throws IOException {
    scan(
        threads,
        (chunk, object) -> {
          int at = run.find(object);
          if (at >= 0) {
            switch (run.mark(at)) {
              case GONE -> suspect(chunk, object, null);
              case CORRUPT -> suspect(chunk, object, DamageKind.CORRUPT);
              case ARCHIVED -> suspect(chunk, object, DamageKind.ARCHIVED);
              default -> {} // no read has failed
            }
          }
        });
  }

  private void count(DataObjectKey object) {
    objects++;
    bytes += object.blockLength();
  }

  private void suspect(ScannedChunk chunk, DataObjectKey object, @Nullable DamageKind readProblem) {
    suspects.add(
        new SuspectObject(
            new InodeId(chunk.getInode()),
            chunk.getIndex(),
            chunk.getChunk().getShared(),
            object,
            readProblem));
  }

  /** Visits each object that is needed to read a chunk. */
  private void scan(WorkerPool threads, BiConsumer<ScannedChunk, DataObjectKey> visitor)
      throws IOException {
    reads.reader().latestRouting();
    Map<Integer, Long> lastFiles = new HashMap<>(); // by partition
    files = 0;
    reads.scan(
        ScanChunks.newBuilder(),
        progress,
        page -> {
          for (ScannedChunk chunk : page.getScannedList()) {
            if (chunk.getHolder() != ScannedChunk.Holder.DELETED) {
              Long last =
                  lastFiles.put(new InodeId(chunk.getInode()).partition(), chunk.getInode());
              files += last != null && last == chunk.getInode() ? 0 : 1;
              hasImports |=
                  chunk.getChunk().getExtentsList().stream().anyMatch(Extent::hasImported);
              FileObjectRange.of(fsUuid, chunk.getIndex(), chunk.getChunk()).stream()
                  .map(FileObjectRange::object)
                  .distinct()
                  .forEach(object -> visitor.accept(chunk, object));
            }
            if (suspects.size() >= SUSPECTS_MAX) {
              confirmSuspects(threads);
            }
          }
        });
    confirmSuspects(threads);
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

  /** Reads all referenced objects, and returns whether they are intact. */
  private boolean readAll(ListedObjects<ObjectCheckState> run, WorkerPool threads)
      throws IOException {
    int[] needed = run.marked(ObjectCheckState.NEEDED);
    long before = bytesRead;
    long total = Arrays.stream(needed).mapToLong(run::bytes).sum();
    BlockingQueue<ByteBuffer> buffers = new LinkedBlockingQueue<>();
    OrderedTasks<ObjectReadResult> line =
        new OrderedTasks<>(
            threads,
            read -> {
              run.mark(read.at, read.state);
              bytesRead += run.bytes(read.at);
              progress.show("reading KiB", (bytesRead - before) >> 10, total >> 10);
            });
    for (int at : needed) {
      DataObjectKey object = run.block(at);
      line.add(() -> new ObjectReadResult(at, read(object, buffers)));
    }
    line.finish();
    return run.marked(ObjectCheckState.NEEDED).length == needed.length;
  }

  /** Reads a byte of each referenced object in an archive class; returns whether all succeed. */
  private boolean probeArchived(ListedObjects<ObjectCheckState> run, WorkerPool threads)
      throws IOException {
    int[] archived = run.marked(ObjectCheckState.NEEDED_IN_ARCHIVE);
    long[] probed = {0};
    OrderedTasks<ObjectReadResult> line =
        new OrderedTasks<>(
            threads,
            read -> {
              run.mark(read.at, read.state);
              progress.show("checking archived objects", ++probed[0], archived.length);
            });
    for (int at : archived) {
      DataObjectKey object = run.block(at);
      line.add(() -> new ObjectReadResult(at, readInto(object, ByteBuffer.allocate(1))));
    }
    line.finish();
    return Arrays.stream(archived).allMatch(at -> run.mark(at) == ObjectCheckState.NEEDED);
  }

  /**
   * Reads one object and verifies its checksum.
   *
   * @param buffers the pool of idle buffers, which grows to one per thread
   */
  private ObjectCheckState read(DataObjectKey object, BlockingQueue<ByteBuffer> buffers)
      throws IOException {
    int length = object.blockLength();
    ByteBuffer buffer = buffers.poll();
    if (buffer == null || buffer.capacity() < length) {
      buffer = ByteBuffer.allocate(length);
    }
    try {
      return readInto(object, buffer.slice(0, length));
    } finally {
      buffers.add(buffer);
    }
  }

  /** Fills the buffer from the start of the object. */
  private ObjectCheckState readInto(DataObjectKey object, ByteBuffer into) throws IOException {
    return switch (ObjectReadability.of(store, object, into)) {
      case READABLE -> ObjectCheckState.NEEDED;
      case MISSING -> ObjectCheckState.GONE;
      case CORRUPT -> ObjectCheckState.CORRUPT;
      case ARCHIVED -> ObjectCheckState.ARCHIVED;
    };
  }
}
