package io.curvefs.client.tree.compact;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.inspect.ParallelTreeLister;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.client.meta.bulk.InlineBlockDrain;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.SliceCopier;
import io.curvefs.proto.ChunkFailure;
import io.curvefs.proto.CompactionReport;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ImportedExtents;
import io.curvefs.slice.ObjectCount;
import io.curvefs.slice.ReferencedObjectSet;
import io.curvefs.slice.SmallHoles;
import io.curvefs.slice.VisibleExtents;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.LongFunction;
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
  public static final int THREADS = 64;

  /** The job's count of the bytes that it has copied from import sources. */
  public static final String MATERIALIZED_BYTES = "materialized_bytes";

  /** Failures that concern one object, so that other chunks can still be compacted. */
  private static final Set<ObjectStoreException.Kind> OBJECT_FAILURES =
      Set.of(
          ObjectStoreException.Kind.NOT_FOUND,
          ObjectStoreException.Kind.CORRUPT,
          ObjectStoreException.Kind.CHANGED,
          ObjectStoreException.Kind.ARCHIVED);

  /** See the counts of {@link CompactionReport}. */
  private enum ChunkOutcome {
    COMPACT,
    REWRITTEN,
    SHARED,
    CHANGED,
    FAILED
  }

  /**
   * Selects the chunks to rewrite.
   *
   * @param fragmented the chunks that could have fewer objects
   * @param clones also fragmented chunks whose objects other files reference
   * @param materialize all chunks with imported data, which is copied into the bucket
   */
  public record CompactionOptions(boolean fragmented, boolean clones, boolean materialize) {
    static final CompactionOptions ONLY_IMPORTED = new CompactionOptions(false, false, true);
  }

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

  private final TreeJobContext job;
  private final UncachedInodeReader reads;
  private final CompactionStorage storage;
  private final @Nullable NamespaceClient namespace;
  private final @Nullable MetaClient meta;
  private final CompactionOptions options;
  private final TaskProgressListener progress;
  private final String fsUuid;
  private final SliceCopier copier;
  private final CopyMemoryLimiter memory;
  private final TaskGroup tasks;

  @GuardedBy("this")
  private final CompactionReport.Builder report = CompactionReport.newBuilder();

  @GuardedBy("this")
  private long chunksDone;

  private long files;
  private long filesOfOthers;
  private long unreadableDirectories;
  private long total;

  /**
   * Creates a compactor for the files that a job's caller owns.
   *
   * @param namespace a client with a session; null for a dry run
   */
  public TreeChunkCompactor(
      TreeJobContext job,
      UncachedInodeReader reads,
      CompactionStorage storage,
      @Nullable NamespaceClient namespace,
      @Nullable MetaClient meta,
      CompactionOptions options,
      TaskProgressListener progress) {
    this.job = job;
    this.reads = reads;
    this.storage = storage;
    this.namespace = namespace;
    this.meta = meta;
    this.options = options;
    this.copier = new SliceCopier(storage.sources());
    this.progress = progress;
    this.fsUuid = reads.fileSystem().getUuid();
    this.memory = new CopyMemoryLimiter(job.reservation().allowance(0));
    this.tasks = job.newGroup();
  }

  /** Compacts a directory tree or a single file, on the job's thread. */
  public CompactionReport run(Inode top) throws IOException {
    if (top.getType() != FileType.DIRECTORY) {
      total = ChunkLayout.chunkCount(top.getAllocated());
      compact(List.of(top), file -> ByteString.EMPTY);
    } else {
      total = top.getId() == InodeId.ROOT.value() ? reads.count() : 0;
      new ParallelTreeLister<>(reads, new Walk(), TaskProgressListener.NONE, job.reservation())
          .walk(new InodeId(top.getId()), ByteString.EMPTY);
    }
    tasks.join();
    synchronized (this) {
      return report
          .setFiles(files)
          .setFilesOfOthers(filesOfOthers)
          .setUnreadableDirectories(unreadableDirectories)
          .build();
    }
  }

  /** Enters the directories that find(1) could, with -xdev. */
  private final class Walk implements ParallelTreeLister.TreeVisitor<ByteString> {
    private final Map<Long, ByteString> names = new HashMap<>();

    @Override
    public ByteString directory(ByteString parent, ByteString name) {
      return FileNameCodec.join(parent, name);
    }

    @Override
    public boolean includes(InodeId directory, ByteString name) {
      return !job.caller().mountPoints().denies(directory, name, Access.ALL);
    }

    @Override
    public boolean enter(ByteString path, Inode directory) {
      int needed = JobCaller.READ | (directory.getEntries() > 0 ? JobCaller.SEARCH : 0);
      boolean isReadable = job.caller().may(directory, needed);
      unreadableDirectories += isReadable ? 0 : 1;
      return isReadable;
    }

    @Override
    public void listed(List<DirectoryEntry> entries) {
      names.clear();
      entries.forEach(entry -> names.put(entry.getDentry().getChild(), entry.getName()));
    }

    @Override
    public void files(ByteString parent, List<Inode> some) throws IOException {
      compact(some, file -> FileNameCodec.join(parent, names.getOrDefault(file, ByteString.EMPTY)));
    }
  }

  private void compact(List<Inode> some, LongFunction<ByteString> paths) throws IOException {
    job.checkCancelled();
    List<Inode> regular = some.stream().filter(file -> file.getType() == FileType.REGULAR).toList();
    List<Inode> own = regular.stream().filter(file -> job.caller().owns(file.getUid())).toList();
    files += own.size();
    filesOfOthers += regular.size() - own.size();
    Set<Long> inSnapshots = new HashSet<>();
    own.stream()
        .filter(file -> file.getExtras().hasSnapshot())
        .forEach(file -> inSnapshots.add(file.getId()));
    reads.chunks(
        own,
        (file, chunk) ->
            consider(file, paths.apply(file.value()), inSnapshots.contains(file.value()), chunk));
  }

  private void consider(InodeId file, ByteString path, boolean isInSnapshot, IndexedChunk chunk)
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
    boolean isFragmented = fillsHoles || !(isInSnapshot || now.equals(least));
    if (!dropsImported && !(options.fragmented && isFragmented)) {
      count(path, ChunkCompactionResult.unchanged(ChunkOutcome.COMPACT, now));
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
    tasks.run(
        () -> {
          if (mayBeShared && reads.isSharedWithOthers(file, compacted)) {
            count(path, ChunkCompactionResult.unchanged(ChunkOutcome.SHARED, now));
          } else if (changing == null) {
            count(path, expected);
          } else {
            NamespaceClient client = isInSnapshot ? changing.forSnapshotJob() : changing;
            count(path, rewrite(client, replace, compacted, expected));
          }
        });
  }

  private static long length(List<Extent> extents) {
    return extents.stream().mapToLong(Extent::getLength).sum();
  }

  private synchronized void count(ByteString path, ChunkCompactionResult done) {
    switch (done.result) {
      case COMPACT -> report.setCompactChunks(report.getCompactChunks() + 1);
      case REWRITTEN -> report.setRewrittenChunks(report.getRewrittenChunks() + 1);
      case SHARED -> report.setSharedChunks(report.getSharedChunks() + 1);
      case CHANGED -> report.setChangedChunks(report.getChangedChunks() + 1);
      case FAILED -> report.setFailedChunks(report.getFailedChunks() + 1);
    }
    report
        .setBeforeObjects(report.getBeforeObjects() + done.before.objects())
        .setBeforeBytes(report.getBeforeBytes() + done.before.bytes())
        .setAfterObjects(report.getAfterObjects() + done.after.objects())
        .setAfterBytes(report.getAfterBytes() + done.after.bytes())
        .setCopiedBytes(report.getCopiedBytes() + done.copiedBytes)
        .setMaterializedBytes(report.getMaterializedBytes() + done.materializedBytes);
    if (done.failure != null && report.getFailuresCount() < FAILURES_MAX) {
      report.addFailures(done.failure.toBuilder().setPath(path));
    }
    job.count(MATERIALIZED_BYTES, done.materializedBytes);
    progress.show("compacting chunks", ++chunksDone, total);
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
        SliceId slice = storage.sliceIds().next(session);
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
    memory.acquire(bytes);
    try {
      copier.write(storage.store(), fsUuid, visible, slice, job::checkCancelled);
    } catch (ErrorCodeException cancelled) {
      delete(SliceCopier.remap(visible, slice));
      throw cancelled;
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
            ChunkFailure.newBuilder()
                .setInode(file.value())
                .setOffset((long) replace.getIndex() * ChunkLayout.CHUNK_BYTES)
                .setReason(reason)
                .build())
        : ChunkCompactionResult.unchanged(ChunkOutcome.CHANGED, stored);
  }

  private void delete(List<Extent> written) throws IOException {
    List<String> keys = new ArrayList<>();
    ReferencedObjectSet.of(written)
        .forEach(
            (slice, block, length) -> keys.add(ObjectKeys.block(fsUuid, slice, block, length)));
    storage.store().delete(keys);
  }
}
