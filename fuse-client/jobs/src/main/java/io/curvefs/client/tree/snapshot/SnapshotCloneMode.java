package io.curvefs.client.tree.snapshot;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.file.RangeCloner;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.InlineBlockDrain;
import io.curvefs.client.meta.bulk.TreeView;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.namespace.SnapshotDirectoryRule;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.clone.CloneMode;
import io.curvefs.client.tree.clone.CloneTemplate;
import io.curvefs.client.tree.clone.LiveCloneMode;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ShareChunks;
import io.curvefs.proto.SnapshotInfo;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * Clones a view into immutable inodes that have all attributes of their sources.
 *
 * <p>Invariant: before a copy refers to an object, the object is in the bucket, and the live
 * source's chunk is marked as shared if it still exists. Deleting either side then spares the
 * other.
 *
 * @param snapshots the tree's own snapshot directory, which is left out
 * @param unflushed the errors of the flush before the view, for files anywhere in the mount
 * @param info collects the omitted entries; guarded by its own monitor
 */
record SnapshotCloneMode(
    TreeView source,
    NamespaceClient destination,
    TreeServices mount,
    TreeJobContext job,
    InodeId snapshots,
    SnapshotLimits limits,
    Map<InodeId, String> unflushed,
    SnapshotInfo.Builder info)
    implements CloneMode {
  /** The description of a snapshot is part of an inode, and of replies of at most 64 KiB. */
  private static final int INFO_BYTES_MAX = 8 << 10;

  @Override
  public boolean isLive() {
    return false;
  }

  @Override
  public void requireFlushed(InodeId file) throws ErrorCodeException {
    String failure = unflushed.get(file);
    if (failure != null) {
      throw new ErrorCodeException(ErrorCode.EIO, "cannot flush its latest writes: " + failure);
    }
  }

  /** The mapped writers have flushed before the view was taken. */
  @Override
  public List<InodeContents> originals(List<InodeId> files) throws ErrorCodeException {
    return source().contents(files, true);
  }

  /**
   * No view has the marked data, so {@link #cloneData} takes it from the live file, which it
   * recognizes by the marks. Another view would not help while programs keep writing.
   */
  @Override
  public InodeContents afterUpload(InodeContents marked, @Nullable InodeContents live)
      throws ErrorCodeException {
    if (live == null
        || live.getInode().getLength() < PendingWrites.visibleLength(marked.getInode())) {
      throw changedDuringUpload();
    }
    InodeContents.Builder file = marked.toBuilder().clearChunks().setChunksOmitted(true);
    file.getInodeBuilder()
        .setLength(live.getInode().getLength())
        .setMtime(live.getInode().getMtime())
        .setDataVersion(live.getInode().getDataVersion());
    return file.build();
  }

  @Override
  public CloneTemplate template(ByteString name, InodeContents original) {
    NewEntry.Builder entry =
        CloneTemplate.of(name, original, JobCaller.ROOT, 0).entry().toBuilder()
            .setBirthNanos(original.getInode().getBirthNanos());
    entry
        .getInodeBuilder()
        .getExtrasBuilder()
        .setSnapshot(SnapshotLayout.markOf(original.getInode()));
    CloneTemplate template = new CloneTemplate(original, entry.build(), false, 0);
    InodeExtras extras = original.getInode().getExtras();
    return extras.hasImported() ? template.withImportRecord(extras.getImported()) : template;
  }

  @Override
  public boolean copiesXattr(Inode original, ByteString name) {
    return CloneTemplate.mayCopy(JobCaller.ROOT, original, name);
  }

  @Override
  public boolean omits(ByteString name, Inode directory) throws ErrorCodeException {
    return SnapshotLayout.isExcluded(name, directory, directory.getId() == snapshots.value())
        || SnapshotDirectoryRule.matches(source(), name, Attributes.of(directory));
  }

  @Override
  public void covered(ByteString path, Dentry entry) throws ErrorCodeException {
    synchronized (info) {
      info.addOmitted(path);
      if (entry.getType() == FileType.DIRECTORY) {
        info.addOmittedDirectories(entry.getChild());
      }
      if (info.build().getSerializedSize() > INFO_BYTES_MAX) {
        throw new ErrorCodeException(
            ErrorCode.E2BIG, "the tree has too many mount points: unmount some of them");
      }
    }
  }

  @Override
  public InodeId makeDirectory(InodeId parent, ByteString name, Inode original)
      throws ErrorCodeException {
    limits.admitSubdirectory(original);
    Create.Builder create =
        Create.newBuilder()
            .setParent(parent.value())
            .setName(name)
            .setType(FileType.DIRECTORY)
            .setMode(TreeServices.PRIVATE_DIRECTORY_MODE)
            .setUid(job.caller().uid())
            .setGid(job.caller().gid())
            .setBirthNanos(original.getBirthNanos())
            .setSnapshot(SnapshotLayout.markOf(original));
    mount.quotas().chargeInode(create);
    return destination.mutator().create(create).id();
  }

  @Override
  public void share(List<InodeContents> originals) throws IOException {
    shareChunks(originals);
    job.count(
        SnapshotCounts.UNVERSIONED,
        originals.stream().filter(SnapshotCloneMode::isUnversioned).count());
  }

  @Override
  public long cloneData(Inode original, InodeId copy) throws IOException {
    if (original.getPendingCount() > 0) {
      return cloneLiveData(original, copy);
    }
    long length = original.getLength();
    boolean isUnversioned = false;
    for (long begin = 0, end; begin < length; begin = end) {
      job.checkCancelled();
      end = Math.min(length, begin + (long) RangeCloner.CHUNKS_MAX * ChunkLayout.CHUNK_BYTES);
      ReadReply chunks =
          source.chunks(
              new InodeId(original.getId()), ChunkLayout.chunkIndex(begin), RangeCloner.CHUNKS_MAX);
      if (chunks.getChunksCount() > 0 || end == length) {
        InodeContents range =
            InodeContents.newBuilder()
                .setInode(original)
                .addAllChunks(chunks.getChunksList())
                .build();
        shareChunks(List.of(range));
        destination.content().commit(RangeCloner.commit(chunks, begin, end).setInode(copy.value()));
        isUnversioned |= isUnversioned(range);
      }
    }
    job.count(SnapshotCounts.UNVERSIONED, isUnversioned ? 1 : 0);
    return length;
  }

  private long cloneLiveData(Inode original, InodeId copy) throws IOException {
    InodeId file = new InodeId(original.getId());
    LiveCloneMode live = new LiveCloneMode(mount, job, 0, false);
    RangeCloner.Destination target =
        new RangeCloner.Destination() {
          @Override
          public InodeId inode() {
            return copy;
          }

          @Override
          public void chargeGrowth(long end) {} // as for the other large files of a snapshot
        };
    List<InodeContents> whole =
        List.of(InodeContents.newBuilder().setInode(original).setChunksOmitted(true).build());
    try {
      long length =
          live.cloneRanges(
              original,
              (offset, end) -> {
                live.awaitUploads(whole);
                // The length must come from the same version as the data, which may be a later
                // save.
                return new RangeCloner(destination, mount.meta())
                    .copy(file, target, offset, Long.MAX_VALUE - offset, chunks -> true);
              });
      if (length >= original.getLength()) {
        return length;
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
    }
    throw changedDuringUpload();
  }

  private static ErrorCodeException changedDuringUpload() {
    return new ErrorCodeException(
        ErrorCode.VIEW_LOST, "a file that was being uploaded was truncated or deleted");
  }

  /** Also marks chunks that are shared in the view, because the live rows may be newer. */
  private void shareChunks(List<InodeContents> originals) throws IOException {
    uploadInlineBlocks(originals);
    List<ShareChunks> files = new ArrayList<>(originals.size());
    for (InodeContents original : originals) {
      if (original.getChunksCount() > 0) {
        ShareChunks.Builder share = ShareChunks.newBuilder().setInode(original.getInode().getId());
        original.getChunksList().forEach(chunk -> share.addIndexes(chunk.getIndex()));
        files.add(share.setDespitePending(true).build());
      }
    }
    destination.batches().share(files);
  }

  /** A Raft group never uploads a block that the live file has dropped since the view. */
  private void uploadInlineBlocks(List<InodeContents> originals) throws IOException {
    List<InodeId> files = new ArrayList<>();
    Set<Long> slices = new HashSet<>();
    for (InodeContents original : originals) {
      Set<Long> small = InlineBlockDrain.candidates(original.getChunksList());
      if (!small.isEmpty()) {
        files.add(new InodeId(original.getInode().getId()));
        slices.addAll(small);
      }
    }
    List<CompletableFuture<Void>> puts = new ArrayList<>();
    for (InlineBlock block : source.inlineBlocks(files)) {
      if (slices.contains(block.getSlice())) {
        puts.add(mount.upload(block));
      }
    }
    await(CompletableFuture.allOf(puts.toArray(CompletableFuture<?>[]::new)));
  }

  /** The store's timeout bounds the wait. */
  private void await(CompletableFuture<Void> puts) throws ErrorCodeException {
    while (true) {
      try {
        mount.meta().scheduler().await(puts, Duration.ofMillis(100));
        return;
      } catch (TimeoutException e) {
        job.checkCancelled();
      } catch (ExecutionException e) {
        throw new ErrorCodeException(
            ErrorCode.EIO,
            "cannot upload recent small writes to the bucket: " + RpcErrors.unwrap(e).getMessage());
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new ErrorCodeException(ErrorCode.EINTR);
      }
    }
  }

  private static boolean isUnversioned(InodeContents file) {
    for (IndexedChunk chunk : file.getChunksList()) {
      for (Extent extent : chunk.getChunk().getExtentsList()) {
        if (extent.hasImported() && extent.getImported().getVersionId().isEmpty()) {
          return true;
        }
      }
    }
    return false;
  }
}
