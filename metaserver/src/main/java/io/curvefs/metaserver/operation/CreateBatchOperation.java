package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertEntries;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.ReplacedImport;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetSecurityAttributes;
import io.curvefs.proto.SetXattr;
import io.curvefs.proto.Xattr;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ImportedFiles;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Creates many complete entries of one directory in one log entry, and optionally sets the
 * directory's own attributes after them. Subdirectories are excluded, because they are placed in
 * other groups. An entry may replace an imported file that has not changed since the client read
 * it.
 */
final class CreateBatchOperation {
  private static final int ENTRIES_MAX = 1024;
  private static final int PERMISSION_BITS = 07777;

  private CreateBatchOperation() {}

  static MutationPlan plan(CreateBatch batch, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    requireBatchSize(batch.getEntriesCount());
    InodeId parentId = OperationChecks.id(batch.getParent());
    OperationChecks.requireLocal(context, parentId);
    Inode parent = OperationChecks.directory(context, parentId);
    boolean onVolumes = context.volumes() != null;
    Set<ByteString> names = new HashSet<>();
    MutationPlan.Builder plan = MutationPlan.builder().parent(parentId);
    List<NewEntry> entries = new ArrayList<>(batch.getEntriesCount());
    for (NewEntry entry : batch.getEntriesList()) {
      check(entry, onVolumes);
      PendingWriteOperation.checkCopy(entry.getInode(), context);
      if (!names.add(entry.getName())) {
        throw new ErrorCodeException(ErrorCode.EEXIST);
      }
      if (entry.hasReplaces()) {
        unlinkReplaced(plan, parentId, entry, context);
      } else if (parent.getEntries() > 0 && context.hasEntry(parentId, entry.getName())) {
        throw new ErrorCodeException(ErrorCode.EEXIST);
      }
      entries.add(entry.hasReplaces() ? entry.toBuilder().clearReplaces().build() : entry);
    }
    ImportedDataChecks.requireChunkCount(entries);

    if (batch.getEntriesCount() > 0) {
      InsertEntries.Builder insert =
          InsertEntries.newBuilder()
              .setParent(batch.getParent())
              .addAllTrees(parent.getExtras().getTreesList())
              .setFirstInode(context.newInodes(parentId.partition(), batch.getEntriesCount()))
              .setRecordsBirth(context.recordsBirth())
              .addAllEntries(entries);
      plan.step(parentId, Effect.newBuilder().setInsertEntries(insert));
    }
    if (batch.hasDirectory()) {
      setAttributes(plan, parentId, batch.getDirectory(), context);
    }
    return plan.build();
  }

  /** Adds the effects that unlink the imported file whose name the entry takes. */
  private static void unlinkReplaced(
      MutationPlan.Builder plan, InodeId parent, NewEntry entry, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    ReplacedImport replaced = entry.getReplaces();
    InodeId id = OperationChecks.id(replaced.getInode());
    Dentry dentry = context.dentry(parent, entry.getName());
    if (dentry == null || dentry.getChild() != id.value()) {
      throw new ErrorCodeException(ErrorCode.CHANGED);
    }
    if (!context.isLocal(id.partition())) {
      throw new ErrorCodeException(ErrorCode.EXDEV);
    }
    Inode file = context.inode(id);
    if (file == null || !ImportedFiles.hasRecord(file, replaced.getRecord())) {
      throw new ErrorCodeException(ErrorCode.CHANGED);
    }
    UnlinkOperation.addSteps(plan, parent, entry.getName(), dentry, replaced.getRecord(), context);
  }

  static void requireBatchSize(int entries) throws ErrorCodeException {
    if (entries > ENTRIES_MAX) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "a batch has at most " + ENTRIES_MAX + " entries, not " + entries);
    }
  }

  private static void check(NewEntry entry, boolean onVolumes) throws ErrorCodeException {
    Inode inode = entry.getInode();
    OperationChecks.requireValidName(entry.getName());
    CreateOperation.checkType(inode.getType(), inode.getSymlinkTarget());
    if (inode.getType() == FileType.DIRECTORY) {
      throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "a batch cannot create directories");
    }
    OperationChecks.requireValidLength(inode.getLength());
    if (inode.hasExtras()) {
      SetAclOperation.check(rights(inode).build(), inode.getType());
    }
    XattrOperation.check(entry.getXattrsList(), List.of());
    ImportedDataChecks.check(entry, onVolumes);
    if (entry.getChunksCount() > 0 && (onVolumes || inode.getType() != FileType.REGULAR)) {
      throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "only files in a bucket have extents");
    }
    int previous = -1;
    for (IndexedChunk chunk : entry.getChunksList()) {
      if (chunk.getIndex() <= previous
          || chunk.getChunk().getExtentsCount() == 0
          || chunk.getChunk().getBlocksCount() > 0
          || chunk.getChunk().getNumber() != 0) {
        throw new ErrorCodeException(
            ErrorCode.BAD_REQUEST, "chunks must be in order and consist of extents");
      }
      previous = chunk.getIndex();
      long bytesLeft = inode.getLength() - (long) previous * ChunkLayout.CHUNK_BYTES;
      for (Extent extent : chunk.getChunk().getExtentsList()) {
        CommitObjectDataOperation.check(extent);
        if (extent.getChunkOffset() + extent.getLength() > bytesLeft) {
          throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "an extent reaches beyond its file");
        }
      }
    }
  }

  private static SetSecurityAttributes.Builder rights(Inode inode) {
    return SetSecurityAttributes.newBuilder()
        .setAcl(inode.getExtras().getAcl())
        .setDefaultAcl(inode.getExtras().getDefaultAcl())
        .setCapability(inode.getExtras().getCapability());
  }

  private static void setAttributes(
      MutationPlan.Builder plan, InodeId id, NewEntry directory, MutationPlanningContext context)
      throws ErrorCodeException {
    if (directory.getXattrsCount() > 0) {
      XattrOperation.check(directory.getXattrsList(), context.xattrNames(id));
    }
    for (Xattr xattr : directory.getXattrsList()) {
      SetXattr.Builder set =
          SetXattr.newBuilder()
              .setInode(id.value())
              .setName(xattr.getName())
              .setValue(xattr.getValue());
      plan.step(id, Effect.newBuilder().setSetXattr(set));
    }
    Inode inode = directory.getInode();
    SetSecurityAttributes rights = rights(inode).setInode(id.value()).build();
    SetAclOperation.check(rights, FileType.DIRECTORY);
    plan.step(id, Effect.newBuilder().setSetSecurityAttributes(rights));
    // After the ACL, which also sets permission bits.
    SetAttributes.Builder set =
        SetAttributes.newBuilder()
            .setInode(id.value())
            .setMode(inode.getMode() & PERMISSION_BITS)
            .setUid(inode.getUid())
            .setGid(inode.getGid())
            .setAtime(inode.getAtime())
            .setMtime(inode.getMtime());
    plan.step(id, Effect.newBuilder().setSetAttributes(set));
  }
}
