package io.curvefs.metaserver.gc;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.state.ChildRows;
import io.curvefs.metaserver.state.LinkLists;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.OwnerQuotaRows;
import io.curvefs.metaserver.state.TransactionLocks;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.GetInodeOrDentry;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MoveIntoTrees;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.Recount;
import io.curvefs.proto.SetTrees;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Propagates a directory's quotas to its children after it gained or lost a quota or was moved into
 * another tree. Subdirectories are then recounted by their own groups. Also moves the charge of a
 * file that has lost a hard link to a remaining one, and counts existing inodes by owner.
 * Crash-safe: the remaining work is recorded in the rows.
 */
record QuotaRecounter(GroupLeaderClient groups) {
  private static final int DIRECTORIES_PER_STEP = 100;
  private static final int NAMES_PER_ENTRY = 500;
  private static final int INODES_PER_ENTRY = 2000;
  private static final int INODES_PER_ENTRY_UNDER_LOAD = 250;

  /**
   * Recounts a batch of a group's directories.
   *
   * @return whether more work may remain
   */
  boolean step(MetadataRaftGroup group, LeaderState leadership, FileSystem fileSystem)
      throws ErrorCodeException {
    List<RowView.Row> rows =
        group.rows().scan(RowKeys.recounts(fileSystem.getId()), null, DIRECTORIES_PER_STEP);
    if (rows.isEmpty()) {
      return false;
    }
    // Read after the rows and before the directories, so that each new recount has a higher one.
    long index =
        ByteBuffer.wrap(Objects.requireNonNull(group.rows().get(RowKeys.appliedIndex()))).getLong();
    NamespaceRows namespace = new NamespaceRows(group.rows(), fileSystem.getId());
    Mutation.Builder done = Mutation.newBuilder().setFileSystem(fileSystem.getId());
    TreeUpdateBatch batch = new TreeUpdateBatch(group, fileSystem, index);
    for (RowView.Row row : rows) {
      Recount recount = row.parse(Recount.parser());
      InodeId id = new InodeId(recount.getDirectory());
      Inode inode = namespace.inode(id);
      if (inode != null && inode.getType() != FileType.DIRECTORY) {
        SetTrees move = batch.chargeAtLink(inode);
        if (move == null) {
          done.addEffectsBuilder().setRecount(recount);
        } else {
          // The row stays, because the file or the link's directory may have changed meanwhile.
          done.addEffectsBuilder().setSetTrees(move);
        }
        continue;
      }
      List<DirectoryEntry> names = namespace.list(id, ByteString.EMPTY, NAMES_PER_ENTRY);
      boolean isDone = true;
      while (inode != null && !names.isEmpty()) {
        for (DirectoryEntry name : names) {
          isDone &= batch.add(inode, name);
        }
        names = namespace.list(id, names.get(names.size() - 1).getName(), NAMES_PER_ENTRY);
      }
      if (isDone) {
        done.addEffectsBuilder().setRecount(recount);
      }
    }
    batch.send();
    BlockingProposer.propose(group, leadership, LogEntry.newBuilder().setMutation(done));
    return true;
  }

  /**
   * Counts a batch of the inodes that do not count for their owners yet.
   *
   * @return whether more work may remain
   */
  boolean countOwners(MetadataRaftGroup group, LeaderState leadership, FileSystem fileSystem)
      throws ErrorCodeException {
    if (!fileSystem.getOwnerQuotas()) {
      return false;
    }
    Set<Long> partitions = OwnerQuotaRows.uncounted(group.rows(), fileSystem.getId()).keySet();
    if (partitions.isEmpty()) {
      return false;
    }
    Mutation.Builder step = Mutation.newBuilder().setFileSystem(fileSystem.getId());
    step.addEffectsBuilder()
        .getRecountBuilder()
        .setDirectory(partitions.iterator().next())
        .getOwnersBuilder()
        .setInodesMax(
            group.foreground().isPresent() ? INODES_PER_ENTRY_UNDER_LOAD : INODES_PER_ENTRY);
    BlockingProposer.propose(group, leadership, LogEntry.newBuilder().setMutation(step));
    return true;
  }

  /** Inodes whose quota trees must be updated, by group. */
  private final class TreeUpdateBatch {
    private final MetadataRaftGroup home;
    private final FileSystem fileSystem;
    private final Map<RaftGroupId, MoveIntoTrees.Builder> moves = new HashMap<>();
    private final Map<Long, @Nullable Inode> linkDirectories = new HashMap<>();
    private final long index;
    private int count;

    TreeUpdateBatch(MetadataRaftGroup home, FileSystem fileSystem, long index) {
      this.home = home;
      this.index = index;
      this.fileSystem = fileSystem;
    }

    /**
     * Adds an entry's inode if its quota trees differ from the directory's.
     *
     * @return false if the update may be skipped, so that the entry must be checked again
     */
    boolean add(Inode directory, DirectoryEntry name) throws ErrorCodeException {
      InodeId child = new InodeId(name.getDentry().getChild());
      RaftGroupId group = groupOf(child);
      List<Long> trees = directory.getExtras().getTreesList();
      SetTrees.Builder set =
          SetTrees.newBuilder()
              .setInode(child.value())
              .addAllTrees(trees)
              .setParent(directory.getId());
      if (name.getDentry().getType() != FileType.DIRECTORY) {
        set.setLink(LinkLists.link(directory.getId(), name.getName()));
      }
      if (!name.getInode().isEmpty()) {
        if (isCurrent(RowView.parse(name.getInode().toByteArray(), Inode.parser()), set)) {
          return true;
        }
        set.setName(name.getName());
      } else if (name.getDentry().getType() != FileType.DIRECTORY) {
        // The inode's group cannot verify its location. If the entry is still here after the read,
        // the inode was here at the version read.
        Inode seen = fetchInode(group, child);
        if (seen == null || isCurrent(seen, set)) {
          return true;
        }
        if (!isStillThere(directory, name)) {
          return false;
        }
        set.setVersion(seen.getVersion());
      }
      moves
          .computeIfAbsent(
              group,
              absent ->
                  MoveIntoTrees.newBuilder()
                      .setFileSystem(fileSystem.getId())
                      .setSourceGroup(home.id().value())
                      .addAllSourceAncestors(ChildRows.ancestors(home.rows()))
                      .setSourceIndex(index))
          .addInodes(set);
      if (++count == NAMES_PER_ENTRY) {
        send();
      }
      return set.getVersion() == 0;
    }

    private static boolean isCurrent(Inode inode, SetTrees.Builder set) {
      return !inode.getExtras().hasQuota()
          && inode.getExtras().getTreesList().equals(set.getTreesList())
          && !(set.hasLink() && LinkLists.canLearn(inode, set.getLink()));
    }

    /**
     * Returns the effect that charges a file at its oldest known link, or null if it is charged at
     * one of them or none is known.
     */
    @Nullable SetTrees chargeAtLink(Inode file) throws ErrorCodeException {
      SetTrees oldest = null;
      for (long id : LinkLists.directories(file)) {
        if (!linkDirectories.containsKey(id)) {
          linkDirectories.put(id, fetchInode(groupOf(new InodeId(id)), new InodeId(id)));
        }
        Inode directory = linkDirectories.get(id);
        if (directory == null) {
          continue;
        }
        List<Long> trees = directory.getExtras().getTreesList();
        if (trees.equals(file.getExtras().getTreesList())) {
          return null;
        }
        if (oldest == null) {
          oldest =
              SetTrees.newBuilder()
                  .setInode(file.getId())
                  .addAllTrees(trees)
                  .setParent(id)
                  .setVersion(file.getVersion())
                  .build();
        }
      }
      return oldest;
    }

    private RaftGroupId groupOf(InodeId inode) throws ErrorCodeException {
      if (inode.partition() >= fileSystem.getPartitionGroupsCount()) {
        throw new ErrorCodeException(ErrorCode.BUSY, "the file system has grown");
      }
      return new RaftGroupId(fileSystem.getPartitionGroups(inode.partition()));
    }

    private @Nullable Inode fetchInode(RaftGroupId group, InodeId inode) throws ErrorCodeException {
      GetInodeOrDentry.Builder look =
          GetInodeOrDentry.newBuilder().setFileSystem(fileSystem.getId()).setInode(inode.value());
      ParticipateRequest request =
          ParticipateRequest.newBuilder().setGetInodeOrDentry(look).build();
      ParticipateReply seen =
          Objects.requireNonNull(
              BlockingProposer.callAll(home.scheduler(), groups, Map.of(group, request))
                  .get(group));
      return seen.hasInode() ? seen.getInode() : null;
    }

    private boolean isStillThere(Inode directory, DirectoryEntry name) {
      byte[] key =
          RowKeys.dentry(fileSystem.getId(), directory.getId(), name.getName().toByteArray());
      return !TransactionLocks.isHeld(home.rows(), key)
          && name.getDentry().equals(home.rows().get(key, Dentry.parser()));
    }

    /** The first attempt learns each leader's term, which the second must match. */
    void send() throws ErrorCodeException {
      sendPending();
      sendPending();
      if (!moves.isEmpty()) {
        throw new ErrorCodeException(ErrorCode.BUSY, "a leader has changed");
      }
      count = 0;
    }

    private void sendPending() throws ErrorCodeException {
      Map<RaftGroupId, ParticipateRequest> requests = new HashMap<>();
      moves.forEach(
          (group, move) ->
              requests.put(group, ParticipateRequest.newBuilder().setMoveIntoTrees(move).build()));
      BlockingProposer.callAll(home.scheduler(), groups, requests)
          .forEach(
              (group, reply) -> {
                if (reply.getCurrentTerm() == 0) {
                  moves.remove(group);
                } else {
                  Objects.requireNonNull(moves.get(group)).setTerm(reply.getCurrentTerm());
                }
              });
    }
  }
}
