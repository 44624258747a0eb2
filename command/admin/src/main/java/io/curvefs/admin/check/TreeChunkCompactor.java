package io.curvefs.admin.check;

import com.google.protobuf.ByteString;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.cli.parallel.OrderedTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.client.inspect.ParallelTreeLister;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.meta.bulk.InlineBlockDrain;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.SliceCopier;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ImportedExtents;
import io.curvefs.slice.ReferencedObjectSet;
import io.curvefs.slice.SmallHoles;
import io.curvefs.slice.VisibleExtents;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * Rewrites each chunk of a tree into the fewest objects that hold its visible data and {@link
 * SmallHoles}. The data passes through this host, and the metaservers delete the old objects.
 * Concurrent writes take precedence over the compacted data. Imported data stays in its source
 * unless it is materialized. Not thread-safe; single use.
 */
public final class TreeChunkCompactor {
  /** The maximum number of failures that are listed individually. All are counted. */
  private static final int FAILURES_MAX = 100;

  /** Small files need many requests in flight, because each waits for a GET and a PUT. */
  private static final int THREADS = 64;

  /** Limits the buffers of all threads. One chunk takes up to 24 MiB. */
  private static final int MEMORY_BYTES = 96 << 20;

  /** Failures that concern one object, so that other chunks can still be compacted. */
  private static final Set<ObjectStoreException.Kind> OBJECT_FAILURES =
      Set.of(
          ObjectStoreException.Kind.NOT_FOUND,
          ObjectStoreException.Kind.CORRUPT,
          ObjectStoreException.Kind.CHANGED,
          ObjectStoreException.Kind.ARCHIVED);

  private static final long COUNTER_MAX = 0xFFFF_FFFFL;

  public enum ChunkOutcome {
    /** Already compact, or part of a snapshot, which is only ever materialized. */
    COMPACT,
    /** Rewritten, or would be in a dry run. */
    REWRITTEN,
    /** Skipped, because another file references its objects and a rewrite would duplicate them. */
    SHARED,
    /** Concurrently truncated, deleted or compacted. */
    CHANGED,
    /** An object that it references is missing or damaged, or has changed in its source. */
    FAILED
  }

  /**
   * Selects the chunks to rewrite besides the fragmented ones.
   *
   * @param clones also fragmented chunks whose objects other files reference
   * @param materialize all chunks with imported data, which is copied into the bucket
   */
  public record CompactionOptions(boolean clones, boolean materialize) {}

  /** Why a chunk of a file could not be compacted. */
  public record ChunkFailure(InodeId file, long offset, String reason) {}

  /**
   * The result for one chunk.
   *
   * @param failure null unless it failed
   */
  private record ChunkCompactionResult(
      ChunkOutcome result,
      ObjectCount before,
      ObjectCount after,
      long copiedBytes,
      long materializedBytes,
      @Nullable ChunkFailure failure) {
    static ChunkCompactionResult unchanged(ChunkOutcome result, ObjectCount stored) {
      return new ChunkCompactionResult(result, stored, stored, 0, 0, null);
    }
  }

  private final UncachedMetadataReader reads;
  private final ObjectStore store;
  private final @Nullable NamespaceClient namespace;
  private final @Nullable MetaClient meta;
  private final CompactionOptions options;
  private final TaskProgressListener progress;
  private final String fsUuid;
  private final SliceCopier copier;
  private final Semaphore memory = new Semaphore(MEMORY_BYTES, true);

  /**
   * Starts at the current time, as the slice counters of mounts do, because a session ID may be
   * reused.
   */
  private final AtomicLong counter = new AtomicLong(WallClock.SYSTEM.micros());

  private final Map<ChunkOutcome, Long> chunks = new EnumMap<>(ChunkOutcome.class);
  private final List<ChunkFailure> failures = new ArrayList<>();
  private ObjectCount before = ObjectCount.NONE;
  private ObjectCount after = ObjectCount.NONE;
  private long files;
  private long copiedBytes;
  private long materializedBytes;
  private long total;

  /**
   * @param namespace a client with a session; null for a dry run
   */
  public TreeChunkCompactor(
      UncachedMetadataReader reads,
      ObjectStore store,
      SourceBuckets sources,
      @Nullable NamespaceClient namespace,
      @Nullable MetaClient meta,
      CompactionOptions options,
      TaskProgressListener progress) {
    this.reads = reads;
    this.store = store;
    this.namespace = namespace;
    this.meta = meta;
    this.options = options;
    this.copier = new SliceCopier(sources::read);
    this.progress = progress;
    this.fsUuid = reads.fileSystem().getUuid();
  }

  /** Returns the number of regular files examined. */
  public long files() {
    return files;
  }

  public long chunks(ChunkOutcome result) {
    return chunks.getOrDefault(result, 0L);
  }

  /** Returns the objects that all chunks referenced before the compaction. */
  public ObjectCount before() {
    return before;
  }

  public ObjectCount after() {
    return after;
  }

  public long copiedBytes() {
    return copiedBytes;
  }

  /** Returns the part of {@link #copiedBytes} that came from import sources. */
  public long materializedBytes() {
    return materializedBytes;
  }

  /** Returns the first {@link #FAILURES_MAX} failures. */
  public List<ChunkFailure> failures() {
    return Collections.unmodifiableList(failures);
  }

  /** Compacts a directory tree or a single file. */
  public void run(Inode top) throws IOException {
    try (WorkerPool threads = WorkerPool.forBucket(Scheduler.SYSTEM, THREADS)) {
      OrderedTasks<ChunkCompactionResult> line = new OrderedTasks<>(threads, this::count);
      if (top.getType() != FileType.DIRECTORY) {
        total = ChunkLayout.chunkCount(top.getAllocated());
        compact(List.of(top), line);
      } else {
        total = top.getId() == InodeId.ROOT.value() ? reads.count() : 0;
        ParallelTreeLister.TreeVisitor<Inode> visitor =
            new ParallelTreeLister.TreeVisitor<>() {
              @Override
              public Inode directory(Inode parent, ByteString name) {
                return parent;
              }

              @Override
              public void files(Inode parent, List<Inode> some) throws IOException {
                compact(some, line);
              }
            };
        new ParallelTreeLister<>(
                reads, visitor, TaskProgressListener.NONE, JobReservation.unlimited())
            .walk(new InodeId(top.getId()), top);
      }
      line.finish();
    }
  }

  private void compact(List<Inode> some, OrderedTasks<ChunkCompactionResult> line)
      throws IOException {
    List<Inode> regular = some.stream().filter(file -> file.getType() == FileType.REGULAR).toList();
    files += regular.size();
    Set<Long> inSnapshots = new HashSet<>();
    regular.stream()
        .filter(file -> file.getExtras().hasSnapshot())
        .forEach(file -> inSnapshots.add(file.getId()));
    reads.chunks(
        regular, (file, chunk) -> consider(file, inSnapshots.contains(file.value()), chunk, line));
  }

  private void consider(
      InodeId file,
      boolean isInSnapshot,
      IndexedChunk chunk,
      OrderedTasks<ChunkCompactionResult> line)
      throws IOException {
    List<Extent> extents = chunk.getChunk().getExtentsList();
    List<Extent> visible = VisibleExtents.of(extents).flattened();
    boolean dropsImported = options.materialize && extents.stream().anyMatch(Extent::hasImported);
    List<Extent> underlay = dropsImported ? List.of() : ImportedExtents.underlay(extents);
    List<Extent> data = dropsImported ? visible : ImportedExtents.own(visible);
    // A gap may show imported data.
    boolean keepsHoles = !underlay.isEmpty() || isInSnapshot;
    List<Extent> compacted = keepsHoles ? data : SmallHoles.filled(data);
    boolean fillsHoles = compacted.size() > data.size();
    long bytes = length(compacted);
    long imported = bytes - length(ImportedExtents.own(compacted));
    ObjectCount now = ObjectCount.of(extents);
    ObjectCount least =
        new ObjectCount((bytes + ChunkLayout.BLOCK_BYTES - 1) / ChunkLayout.BLOCK_BYTES, bytes);
    boolean needsCopy = imported > 0 || fillsHoles || !ObjectCount.of(compacted).equals(least);
    NamespaceClient changing = namespace;
    ChunkCompactionResult expected =
        new ChunkCompactionResult(
            ChunkOutcome.REWRITTEN, now, least, needsCopy ? bytes : 0, imported, null);
    if (!dropsImported && !fillsHoles && (isInSnapshot || now.equals(least))) {
      count(ChunkCompactionResult.unchanged(ChunkOutcome.COMPACT, now));
      return;
    }
    // The mark outlives the clones and snapshots. It stays, so garbage collection still checks.
    boolean mayBeShared =
        !dropsImported && needsCopy && chunk.getChunk().getShared() && !options.clones;
    ReplaceExtents.Builder replace =
        ReplaceExtents.newBuilder()
            .setInode(file.value())
            .setIndex(chunk.getIndex())
            .addAllBefore(extents)
            .addAllAfter(underlay);
    line.add(
        () -> {
          if (mayBeShared && reads.isSharedWithOthers(file, compacted)) {
            return ChunkCompactionResult.unchanged(ChunkOutcome.SHARED, now);
          }
          if (changing == null) {
            return expected;
          }
          return rewrite(
              isInSnapshot ? changing.forSnapshotJob() : changing, replace, compacted, expected);
        });
  }

  private static long length(List<Extent> extents) {
    return extents.stream().mapToLong(Extent::getLength).sum();
  }

  private void count(ChunkCompactionResult done) {
    chunks.merge(done.result, 1L, Long::sum);
    before = before.plus(done.before);
    after = after.plus(done.after);
    copiedBytes += done.copiedBytes;
    materializedBytes += done.materializedBytes;
    if (done.failure != null && failures.size() < FAILURES_MAX) {
      failures.add(done.failure);
    }
    progress.show(
        "compacting chunks", chunks.values().stream().mapToLong(each -> each).sum(), total);
  }

  /**
   * Rewrites one chunk, on any thread. New objects are deleted only if they are certainly not
   * committed.
   */
  private ChunkCompactionResult rewrite(
      NamespaceClient changing,
      ReplaceExtents.Builder replace,
      List<Extent> visible,
      ChunkCompactionResult expected)
      throws IOException {
    SessionId session = Objects.requireNonNull(meta).session();
    List<Extent> written = List.of();
    try {
      if (expected.copiedBytes > 0) {
        if (visible.stream().anyMatch(InlineBlockDrain::mayBeInline)) {
          reads.awaitUploads(new InodeId(replace.getInode()));
        }
        SliceId slice = SliceId.of(session, 1 + counter.getAndIncrement() % COUNTER_MAX);
        written = SliceCopier.remap(visible, slice);
        copy(visible, slice);
      }
      changing
          .content()
          .compact(replace.addAllAfter(written.isEmpty() ? visible : written), session);
      return expected;
    } catch (ObjectStoreException e) {
      if (!OBJECT_FAILURES.contains(e.kind())) {
        throw e;
      }
      delete(written);
      return unreadable(replace, expected.before, String.valueOf(e.getMessage()));
    } catch (ErrorCodeException e) {
      if (!List.of(ErrorCode.CHANGED, ErrorCode.ENOENT).contains(e.errorCode())) {
        throw e;
      }
      delete(written);
      return ChunkCompactionResult.unchanged(ChunkOutcome.CHANGED, expected.before);
    }
  }

  private void copy(List<Extent> visible, SliceId slice) throws IOException {
    int bytes = SliceCopier.memoryBytes(visible);
    memory.acquireUninterruptibly(bytes); // every holder's requests have timeouts
    try {
      copier.write(store, fsUuid, visible, slice, () -> {});
    } finally {
      memory.release(bytes);
    }
  }

  /**
   * Classifies an unreadable object. It is not a failure if the chunk has changed, which deletes
   * its old objects.
   */
  private ChunkCompactionResult unreadable(
      ReplaceExtents.Builder replace, ObjectCount stored, String reason) throws IOException {
    InodeId file = new InodeId(replace.getInode());
    boolean isSame =
        reads.chunks(file, replace.getIndex(), 1).stream()
            .anyMatch(now -> now.getChunk().getExtentsList().equals(replace.getBeforeList()));
    return isSame
        ? new ChunkCompactionResult(
            ChunkOutcome.FAILED,
            stored,
            stored,
            0,
            0,
            new ChunkFailure(file, (long) replace.getIndex() * ChunkLayout.CHUNK_BYTES, reason))
        : ChunkCompactionResult.unchanged(ChunkOutcome.CHANGED, stored);
  }

  private void delete(List<Extent> written) throws IOException {
    List<String> keys = new ArrayList<>();
    ReferencedObjectSet.of(written)
        .forEach(
            (slice, block, length) -> keys.add(ObjectKeys.block(fsUuid, slice, block, length)));
    store.delete(keys);
  }
}
