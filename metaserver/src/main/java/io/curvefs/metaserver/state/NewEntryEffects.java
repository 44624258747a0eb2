package io.curvefs.metaserver.state;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.posix.BirthTimes;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportedContent;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.InsertEntries;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.Xattr;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ImportedFiles;
import io.curvefs.slice.VisibleExtents;
import java.util.ArrayList;
import java.util.List;

/** Applies a batch of new entries: their names, inodes, chunks and extended attributes. */
record NewEntryEffects(
    WriteSet rows,
    int fileSystem,
    InodeRowUpdater inodes,
    DirectoryEffectApplier directories,
    int versionEpoch) {
  private static final int PERMISSION_BITS = 07777;

  void insert(InsertEntries insert) throws StalePlanException {
    String poolSet = directories.insert(insert).getPoolSet();
    List<Inode> created = new ArrayList<>(insert.getEntriesCount());
    boolean shares = false;
    for (NewEntry entry : insert.getEntriesList()) {
      long id = insert.getFirstInode() + created.size();
      long allocated = 0;
      for (IndexedChunk indexed : entry.getChunksList()) {
        // The versions of the source mean nothing in the copy.
        Chunk chunk = indexed.getChunk().toBuilder().clearWrites().build();
        rows.put(RowKeys.chunk(fileSystem, id, indexed.getIndex()), chunk.toByteArray());
        SharedSliceIndex.add(rows, fileSystem, id, chunk);
        shares |= chunk.getShared();
        allocated += VisibleExtents.of(chunk.getExtentsList()).allocated();
      }
      if (entry.hasImported()) {
        allocated = putImportedChunks(id, entry.getImported());
      }
      for (Xattr xattr : entry.getXattrsList()) {
        rows.put(
            RowKeys.xattr(fileSystem, id, xattr.getName().toByteArray()),
            xattr.getValue().toByteArray());
      }
      created.add(
          inode(entry.getInode(), insert.getTreesList(), poolSet)
              .setId(id)
              .setCtime(entry.hasCtime() ? entry.getCtime() : inodes.time())
              .setBirthNanos(insert.getRecordsBirth() ? birthNanos(entry) : BirthTimes.UNKNOWN)
              .setAllocated(allocated)
              .build());
    }
    inodes.insert(created);
    if (shares) {
      SharedSliceIndex.recordSharing(rows, fileSystem, inodes.logIndex());
    }
  }

  private long birthNanos(NewEntry entry) {
    return entry.hasBirthNanos() ? entry.getBirthNanos() : BirthTimes.nanos(inodes.time());
  }

  /** Returns the bytes that the chunks cover. */
  private long putImportedChunks(long id, ImportedContent content) {
    long size = content.getObject().getSize();
    for (int index = 0; index < ChunkLayout.chunkCount(size); index++) {
      rows.put(
          RowKeys.chunk(fileSystem, id, index), ImportedFiles.chunk(content, index).toByteArray());
    }
    return size;
  }

  private Inode.Builder inode(Inode given, List<Long> trees, String poolSet) {
    long version = InodeVersionCalculator.next(0, versionEpoch);
    Inode.Builder inode =
        Inode.newBuilder()
            .setType(given.getType())
            .setMode(given.getMode() & PERMISSION_BITS)
            .setUid(given.getUid())
            .setGid(given.getGid())
            .setNlink(1)
            .setAtime(given.getAtime())
            .setMtime(given.getMtime())
            .setRdev(given.getRdev())
            .setVersion(version)
            .setGeneration(versionEpoch);
    if (given.getType() == FileType.REGULAR) {
      inode.setLength(given.getLength()).setDataVersion(version).setPoolSet(poolSet);
      for (PendingWrite lost : given.getPendingList()) {
        inode.addPendingBuilder().mergeFrom(lost).getAgeBuilder().setIndex(inodes.logIndex());
      }
    } else if (given.getType() == FileType.SYMLINK) {
      inode.setSymlinkTarget(given.getSymlinkTarget()).setLength(given.getSymlinkTarget().size());
    }
    InodeExtras extras = given.getExtras();
    if (!trees.isEmpty() || !extras.getAcl().isEmpty() || !extras.getCapability().isEmpty()) {
      inode.setExtras(
          InodeExtras.newBuilder()
              .addAllTrees(trees)
              .setAcl(extras.getAcl())
              .setCapability(extras.getCapability()));
    }
    if (extras.hasSnapshot()) {
      inode.getExtrasBuilder().setSnapshot(extras.getSnapshot());
    }
    if (extras.hasImported()) {
      inode.getExtrasBuilder().setImported(extras.getImported());
    }
    return inode;
  }
}
