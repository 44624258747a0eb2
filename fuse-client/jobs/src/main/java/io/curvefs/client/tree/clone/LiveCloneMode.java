package io.curvefs.client.tree.clone;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.bulk.ImportedDataReader;
import io.curvefs.client.meta.bulk.InlineBlockDrain;
import io.curvefs.client.meta.bulk.TreeReader;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.ShareChunks;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Clones the live tree into ordinary inodes, with the attributes that the caller may set.
 *
 * @param defaultGroup the group of the inodes that the caller creates in the destination
 * @param isRestore whether the sources are in a snapshot, and the copies follow import sources as
 *     the files in it did
 */
public record LiveCloneMode(
    TreeServices mount, TreeJobContext job, int defaultGroup, boolean isRestore)
    implements CloneMode {
  /** How often a range is retried because its source was overwritten or compacted. */
  private static final int ATTEMPTS_MAX = 10;

  @Override
  public TreeReader source() {
    return mount.namespace().batches();
  }

  @Override
  public NamespaceClient destination() {
    return mount.namespace();
  }

  @Override
  public boolean isLive() {
    return true;
  }

  @Override
  public void requireFlushed(InodeId file) throws IOException {
    mount.drain(file);
  }

  @Override
  public List<InodeContents> originals(List<InodeId> files) throws ErrorCodeException {
    return mount.namespace().batches().flushedContents(files);
  }

  @Override
  public @Nullable InodeContents afterUpload(InodeContents marked, @Nullable InodeContents live) {
    return live;
  }

  @Override
  public CloneTemplate template(ByteString name, InodeContents original) throws ErrorCodeException {
    CloneTemplate template =
        CloneTemplate.of(name, original, job.caller(), defaultGroup)
            .createdAt(mount.meta().clock().now());
    if (!isRestore) {
      return template;
    }
    InodeExtras extras = original.getInode().getExtras();
    if (extras.hasImported()) {
      return template.withImportRecord(extras.getImported());
    }
    // The snapshots of release 0.4 have no import records.
    return new ImportedDataReader(mount.meta())
        .deriveRecord(original)
        .map(template::withImportRecord)
        .orElse(template);
  }

  @Override
  public boolean copiesXattr(Inode original, ByteString name) {
    return CloneTemplate.mayCopy(job.caller(), original, name);
  }

  @Override
  public boolean omits(ByteString name, Inode directory) throws ErrorCodeException {
    return mount.listingFilter().hides(name, new InodeId(directory.getId()));
  }

  @Override
  public void covered(ByteString path, Dentry entry) {
    job.skip(path, ErrorCode.EXDEV, MountPoints.REASON);
  }

  @Override
  public InodeId makeDirectory(InodeId parent, ByteString name, Inode original)
      throws ErrorCodeException {
    return mount.makePrivateDirectory(job.caller(), parent, name);
  }

  @Override
  public void share(List<InodeContents> originals) throws IOException {
    awaitUploads(originals);
    List<ShareChunks> unshared = new ArrayList<>();
    for (InodeContents original : originals) {
      ShareChunks.Builder share = ShareChunks.newBuilder().setInode(original.getInode().getId());
      for (IndexedChunk chunk : original.getChunksList()) {
        if (!chunk.getChunk().getShared()) {
          share.addIndexes(chunk.getIndex());
        }
      }
      if (share.getIndexesCount() > 0) {
        unshared.add(share.setDespitePending(true).build());
      }
    }
    mount.namespace().batches().share(unshared);
  }

  /** Waits until the inline blocks of files are in the bucket. */
  public void awaitUploads(List<InodeContents> originals) throws IOException {
    List<InodeId> files = new ArrayList<>();
    for (InodeContents original : originals) {
      if (original.getChunksOmitted()
          || !InlineBlockDrain.candidates(original.getChunksList()).isEmpty()) {
        files.add(new InodeId(original.getInode().getId()));
      }
    }
    for (InlineBlockDrain drain : mount.namespace().batches().drains(files)) {
      while (!drain.awaitRound()) {
        job.checkCancelled();
      }
    }
  }

  @Override
  public long cloneData(Inode original, InodeId copy) throws IOException {
    InodeId source = new InodeId(original.getId());
    return cloneRanges(original, (offset, end) -> mount.cloneRange(source, copy, offset, end));
  }

  /** See {@link TreeServices#cloneRange}. */
  @FunctionalInterface
  public interface RangeCopy {
    long copy(long offset, long end) throws IOException;
  }

  /** Clones a live file range by range, and returns the length of the copy. */
  public long cloneRanges(Inode original, RangeCopy ranges) throws IOException {
    long end = original.getLength(); // a log may grow faster than it is cloned
    long length = 0;
    int attempts = 0;
    for (long cloned = -1; cloned != 0 && length < end; ) {
      job.checkCancelled();
      try {
        cloned = ranges.copy(length, end);
        length += cloned;
        attempts = 0;
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.EOPNOTSUPP || ++attempts == ATTEMPTS_MAX) {
          throw e;
        }
      }
    }
    return length;
  }
}
