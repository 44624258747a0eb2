package io.curvefs.client.meta.bulk;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.GetInodes;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.RemoveEntries;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Removes many entries of a directory with one request. Checks no permissions. Thread-safe. */
public final class BatchRemover {
  /** A directory costs about as much as this many files, because it is usually in another group. */
  private static final int DIRECTORY_WEIGHT = 8;

  private final MetaClient meta;
  private final BatchClient batches;
  private final BatchNamespace namespace;
  private final BatchPacer pacer;

  /** A directory entry, with its inode as last read. */
  public record NamedInode(ByteString name, Inode inode) {
    public InodeId id() {
      return new InodeId(inode.getId());
    }

    public boolean isDirectory() {
      return inode.getType() == FileType.DIRECTORY;
    }
  }

  public BatchRemover(MetaClient meta, BatchClient batches, BatchNamespace namespace) {
    this.meta = meta;
    this.pacer = new BatchPacer(meta.scheduler());
    this.batches = batches;
    this.namespace = namespace;
  }

  /** Returns how many entries like this one the next batch should have. */
  public int batchSize(NamedInode first) {
    return pacer.entries() / (first.isDirectory() ? DIRECTORY_WEIGHT : 1);
  }

  /** Reads the inodes that exist, by id, without leasing or caching them. */
  public Map<Long, Inode> inodes(Collection<InodeId> ids) throws ErrorCodeException {
    return meta.retryAfterSplit(() -> inodesByGroup(ids));
  }

  private Map<Long, Inode> inodesByGroup(Collection<InodeId> ids) throws ErrorCodeException {
    Map<Long, Inode> found = new HashMap<>();
    for (Map.Entry<RaftGroupId, List<Long>> group : meta.reads().byGroup(ids).entrySet()) {
      ReadRequest.Builder read =
          ReadRequest.newBuilder().setGetInodes(GetInodes.newBuilder().addAllIds(group.getValue()));
      meta.reads()
          .read(group.getKey(), read, 0)
          .getInodesList()
          .forEach(inode -> found.put(inode.getId(), inode));
    }
    return found;
  }

  /** Adds their inodes to listed entries, and leaves out those that no longer exist. */
  public List<NamedInode> withInodes(List<DirectoryEntry> entries) throws IOException {
    List<InodeId> elsewhere = new ArrayList<>();
    for (DirectoryEntry entry : entries) {
      if (entry.getInode().isEmpty()) {
        elsewhere.add(new InodeId(entry.getDentry().getChild()));
      }
    }
    Map<Long, Inode> fetched = inodes(elsewhere);
    List<NamedInode> found = new ArrayList<>();
    for (DirectoryEntry entry : entries) {
      Inode inode =
          entry.getInode().isEmpty()
              ? fetched.get(entry.getDentry().getChild())
              : Inode.parseFrom(entry.getInode());
      if (inode != null) {
        found.add(new NamedInode(entry.getName(), inode));
      }
    }
    return found;
  }

  /**
   * Removes files and empty directories. An entry that is already gone is no error.
   *
   * @throws ErrorCodeException ENOTEMPTY if one of the directories has entries; ESTALE if the
   *     parent is gone
   */
  public void remove(InodeId parent, List<NamedInode> entries) throws ErrorCodeException {
    RemoveEntries.Builder remove = RemoveEntries.newBuilder().setParent(parent.value());
    entries.forEach(
        entry -> remove.addEntriesBuilder().setName(entry.name).setChild(entry.inode.getId()));
    send(parent, entries, remove);
  }

  /**
   * Removes the imported files that still have the import record of the given inode, and skips the
   * others.
   *
   * @throws ErrorCodeException ESTALE if the parent is gone
   */
  public void removeImported(InodeId parent, List<NamedInode> entries) throws ErrorCodeException {
    RemoveEntries.Builder remove = RemoveEntries.newBuilder().setParent(parent.value());
    for (NamedInode entry : entries) {
      remove
          .addEntriesBuilder()
          .setName(entry.name)
          .setChild(entry.inode.getId())
          .setIfImported(entry.inode.getExtras().getImported());
    }
    send(parent, entries, remove);
  }

  private void send(InodeId parent, List<NamedInode> entries, RemoveEntries.Builder remove)
      throws ErrorCodeException {
    MutateRequest.Builder request = namespace.newRemoval(parent).setRemoveEntries(remove);
    pacer.send(() -> namespace.removeEntries(parent, entries, () -> batches.send(parent, request)));
  }
}
