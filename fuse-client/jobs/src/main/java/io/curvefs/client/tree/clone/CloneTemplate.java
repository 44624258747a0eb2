package io.curvefs.client.tree.clone;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.namespace.SnapshotDirectoryRule;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.copy.CopyPermissions;
import io.curvefs.client.tree.copy.CopyRules;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Extent;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.Xattr;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ReferencedObjectSet;
import io.curvefs.slice.VisibleExtents;
import java.util.List;

/**
 * What the copy of an inode will contain: all of its source that the caller may read and set.
 *
 * @param entry lacks the chunks and xattrs that {@code source} omits
 * @param ownerLost whether the owner or group was replaced
 * @param attributesLost the number of extended attributes that were left out
 */
public record CloneTemplate(
    InodeContents source, NewEntry entry, boolean ownerLost, int attributesLost) {
  /** Marks an incomplete clone. The value identifies the source and the user. */
  static final ByteString MARKER = ByteString.copyFromUtf8("trusted.curvefs.clone");

  /**
   * Builds the template.
   *
   * @param defaultGroup see {@link JobCaller#groupIn}
   */
  public static CloneTemplate of(
      ByteString name, InodeContents source, JobCaller caller, int defaultGroup) {
    Inode original = source.getInode();
    Inode.Builder inode = CopyRules.copiedFields(original);
    boolean ownerLost = caller.restrict(inode, defaultGroup);
    int lost = 0;
    if (original.hasExtras()) {
      InodeExtras extras = original.getExtras();
      InodeExtras.Builder kept =
          InodeExtras.newBuilder().setAcl(extras.getAcl()).setDefaultAcl(extras.getDefaultAcl());
      if (caller.maySetCapabilities()) {
        kept.setCapability(extras.getCapability());
      } else if (!extras.getCapability().isEmpty()) {
        lost++;
      }
      if (!kept.build().equals(InodeExtras.getDefaultInstance())) {
        inode.setExtras(kept);
      }
    }

    if (inode.getGid() != original.getGid()) {
      inode = CopyPermissions.forAnotherGroup(inode.build()).toBuilder();
    }
    NewEntry.Builder entry = NewEntry.newBuilder().setName(name).setInode(inode);
    for (Xattr xattr : source.getXattrsList()) {
      if (mayCopy(caller, original, xattr.getName())) {
        entry.addXattrs(xattr);
      } else if (caller.uid() == 0 && !xattr.getName().equals(MARKER)) {
        lost++; // other users must not learn that trusted attributes exist
      }
    }
    for (IndexedChunk chunk : source.getChunksList()) {
      long bytesLeft = original.getLength() - (long) chunk.getIndex() * ChunkLayout.CHUNK_BYTES;
      List<Extent> visible =
          visible(chunk.getChunk(), (int) Math.min(bytesLeft, ChunkLayout.CHUNK_BYTES));
      if (!visible.isEmpty()) {
        entry.addChunks(
            IndexedChunk.newBuilder()
                .setIndex(chunk.getIndex())
                .setChunk(Chunk.newBuilder().addAllExtents(visible).setShared(true)));
      }
    }
    return new CloneTemplate(source, entry.build(), ownerLost, lost);
  }

  /** Returns the template of a copy that later imports refresh and remove according to a record. */
  public CloneTemplate withImportRecord(ImportRecord record) {
    NewEntry.Builder imported = entry.toBuilder();
    imported.getInodeBuilder().getExtrasBuilder().setImported(record);
    return new CloneTemplate(source, imported.build(), ownerLost, attributesLost);
  }

  /** See {@link AccessTimes#ofCopy}. */
  CloneTemplate createdAt(Timestamp now) {
    NewEntry created =
        entry.toBuilder().setInode(AccessTimes.ofCopy(entry.getInode(), now)).build();
    return new CloneTemplate(source, created, ownerLost, attributesLost);
  }

  public static boolean mayCopy(JobCaller caller, Inode original, ByteString xattr) {
    return caller.mayAccessXattr(xattr)
        && caller.may(original, JobCaller.READ)
        && !xattr.equals(MARKER)
        && !xattr.equals(SnapshotDirectoryRule.MARKER);
  }

  private static List<Extent> visible(Chunk chunk, int end) {
    if (chunk.getExtentsCount() == 1) {
      Extent only = chunk.getExtents(0);
      if (only.getSlice() != 0 && only.getChunkOffset() + only.getLength() <= end) {
        return chunk.getExtentsList();
      }
    }
    return VisibleExtents.of(chunk.getExtentsList()).extentsIn(0, end);
  }

  /** Whether the entry holds everything, so that one request creates the complete copy. */
  boolean isComplete() {
    return !source.getChunksOmitted() && !source.getXattrsOmitted();
  }

  /** Whether an existing inode is this copy. Reading it may have changed its access time. */
  boolean matches(InodeContents copy) {
    NewEntry.Builder found = of(entry.getName(), copy, JobCaller.ROOT, 0).entry.toBuilder();
    found.getInodeBuilder().setAtime(entry.getInode().getAtime());
    return isComplete() && copy.getInode().getNlink() == 1 && found.build().equals(entry);
  }

  /**
   * Whether the source protects all objects of the copy from deletion.
   *
   * @param now the source, as read after the copy was created
   */
  boolean isBackedBy(InodeContents now) {
    if (now.getChunksList().equals(entry.getChunksList())) {
      return true;
    }
    ReferencedObjectSet unreferenced = new ReferencedObjectSet();
    for (IndexedChunk chunk : entry.getChunksList()) {
      unreferenced.addAll(ReferencedObjectSet.of(chunk.getChunk().getExtentsList()));
    }
    for (IndexedChunk chunk : now.getChunksList()) {
      if (chunk.getChunk().getShared()) {
        unreferenced.removeAll(ReferencedObjectSet.of(chunk.getChunk().getExtentsList()));
      }
    }
    return unreferenced.isEmpty();
  }

  /** Adds what the copy lacks to the job's counters. */
  public void countLosses(TreeJobContext job) {
    if (ownerLost) {
      job.count(CloneCounts.OWNERS_LOST, 1);
    }
    if (attributesLost > 0) {
      job.count(CloneCounts.ATTRIBUTES_LOST, attributesLost);
    }
  }
}
