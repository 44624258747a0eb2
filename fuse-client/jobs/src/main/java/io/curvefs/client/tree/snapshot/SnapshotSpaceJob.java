package io.curvefs.client.tree.snapshot;

import com.google.protobuf.ByteString;
import io.curvefs.client.inspect.MetadataConnection;
import io.curvefs.client.inspect.ParallelTreeLister;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.client.job.InodeBitmap;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.GetShared;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Slice;
import io.curvefs.proto.SliceHolder;
import io.curvefs.proto.SnapshotSpace;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ReferencedObjectSet;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Measures the objects that only the files of one snapshot refer to, which its deletion would free.
 * It lists the snapshot twice: to learn its files, and to ask who else holds their objects. Only
 * root, the snapshot's creator and the tree's owner get the result, which covers directories that
 * the caller may not list. Not thread-safe.
 */
public final class SnapshotSpaceJob implements TreeJob {
  /** The count of measured files. */
  public static final String FILES = "files";

  private static final int SLICES_PER_REQUEST = 2000;

  private final UncachedInodeReader reads;

  /** The objects that are still to be checked, each with the file that refers to it. */
  private final List<Reference> unchecked = new ArrayList<>();

  private long heapGrowth;
  private final InodeBitmap members = InodeBitmap.exact(bytes -> heapGrowth += bytes);
  private long freedBytes;

  private record Reference(long inode, Slice slice) {}

  public SnapshotSpaceJob(MetaClient meta) {
    this.reads = new UncachedInodeReader(MetadataConnection.of(meta));
  }

  @Override
  public void run(TreeJobContext job) throws IOException {
    Inode top = reads.inode(job.directory());
    if (!top.getExtras().getSnapshot().hasInfo()) {
      throw new ErrorCodeException(ErrorCode.EINVAL, "it is not a snapshot");
    }
    int uid = job.caller().uid();
    if (uid != 0 && uid != top.getUid() && uid != SnapshotLayout.infoOf(top).getCreator()) {
      job.sendResult(SnapshotSpace.getDefaultInstance());
      return;
    }
    try (MemoryAllowance memory = job.reservation().allowance(1 << 16)) {
      walk(
          job,
          files -> {
            files.forEach(file -> members.add(file.getId()));
            memory.require(heapGrowth);
            heapGrowth = 0;
          });
      walk(
          job,
          files -> {
            reads.chunks(files, this::add);
            job.count(FILES, files.size());
          });
      check();
    }
    job.sendResult(SnapshotSpace.newBuilder().setFreedBytes(freedBytes).build());
  }

  private void walk(TreeJobContext job, UncachedInodeReader.ResultVisitor<List<Inode>> visitor)
      throws IOException {
    ParallelTreeLister.TreeVisitor<Boolean> withData =
        new ParallelTreeLister.TreeVisitor<>() {
          @Override
          public Boolean directory(Boolean parent, ByteString name) {
            return parent;
          }

          @Override
          public void files(Boolean parent, List<Inode> files) throws IOException {
            job.checkCancelled();
            visitor.visit(
                files.stream().filter(file -> file.getType() == FileType.REGULAR).toList());
          }
        };
    new ParallelTreeLister<>(reads, withData, TaskProgressListener.NONE, job.reservation())
        .walk(job.directory(), true);
  }

  private void add(InodeId file, IndexedChunk chunk) throws IOException {
    for (Slice slice : ReferencedObjectSet.of(chunk.getChunk().getExtentsList()).toSlices()) {
      unchecked.add(new Reference(file.value(), slice));
      if (unchecked.size() == SLICES_PER_REQUEST) {
        check();
      }
    }
  }

  /** An object that several files of the snapshot share counts for the one with the lowest id. */
  private void check() throws IOException {
    ReferencedObjectSet objects = new ReferencedObjectSet();
    unchecked.forEach(reference -> objects.add(reference.slice));
    Map<Long, List<SliceHolder>> holders = holdersOf(objects.toSlices());
    for (Reference reference : unchecked) {
      int blocks = reference.slice.getBlocks();
      for (SliceHolder holder : holders.getOrDefault(reference.slice.getId(), List.of())) {
        if (holder.getInode() < reference.inode || !members.contains(holder.getInode())) {
          blocks &= ~holder.getBlocks();
        }
      }
      for (; blocks != 0; blocks &= blocks - 1) {
        freedBytes +=
            ChunkLayout.blockLength(
                reference.slice.getLength(), Integer.numberOfTrailingZeros(blocks));
      }
    }
    unchecked.clear();
  }

  private Map<Long, List<SliceHolder>> holdersOf(List<Slice> slices) throws IOException {
    Map<Long, List<SliceHolder>> holders = new HashMap<>();
    for (List<Slice> left = slices; !left.isEmpty(); ) {
      GetShared.Builder get = GetShared.newBuilder().setListHolders(true).addAllSlices(left);
      int processed = left.size();
      for (ReadReply reply : reads.readAll(ReadRequest.newBuilder().setGetShared(get)).values()) {
        processed = Math.min(processed, reply.getIdsProcessed());
        for (SliceHolder holder : reply.getHoldersList()) {
          holders.computeIfAbsent(holder.getSlice(), slice -> new ArrayList<>()).add(holder);
        }
      }
      if (processed == 0) {
        throw new ErrorCodeException(
            ErrorCode.EOPNOTSUPP, "a metaserver runs an earlier release: upgrade it first");
      }
      left = left.subList(processed, left.size());
    }
    return holders;
  }
}
