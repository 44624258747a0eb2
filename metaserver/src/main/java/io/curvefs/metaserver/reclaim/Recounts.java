package io.curvefs.metaserver.reclaim;

import com.google.protobuf.ByteString;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.Leadership;
import io.curvefs.metaserver.partition.Namespace;
import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.View;
import io.curvefs.metaserver.transaction.GroupPort;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MoveIntoTrees;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.Recount;
import io.curvefs.proto.SetTrees;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Hands the quotas of a directory down to what it has, when it got one, lost one, or was moved into
 * another tree. Directories among that are recounted in their turn, by their own groups. A crash in
 * between loses nothing: what is left is in the rows.
 */
final class Recounts {
  private static final int DIRECTORIES_PER_STEP = 100;
  private static final int NAMES_PER_ENTRY = 500;

  private final GroupPort groups;

  Recounts(GroupPort groups) {
    this.groups = groups;
  }

  /**
   * Recounts some directories of a group.
   *
   * @return whether there may be more
   */
  boolean step(DataGroup group, Leadership leadership, FileSystem fileSystem)
      throws RefusedException {
    List<View.Row> rows =
        group.rows().scan(Keys.recounts(fileSystem.getId()), null, DIRECTORIES_PER_STEP);
    Namespace namespace = new Namespace(group.rows(), fileSystem.getId());
    Mutation.Builder done = Mutation.newBuilder().setFileSystem(fileSystem.getId());
    Batch batch = new Batch(fileSystem);
    for (View.Row row : rows) {
      Recount recount = View.parse(row.value(), Recount.parser());
      InodeId id = new InodeId(recount.getDirectory());
      Inode directory = namespace.inode(id);
      List<DirectoryEntry> names = namespace.list(id, ByteString.EMPTY, NAMES_PER_ENTRY);
      while (directory != null && !names.isEmpty()) {
        for (DirectoryEntry name : names) {
          batch.add(directory, name);
        }
        names = namespace.list(id, names.get(names.size() - 1).getName(), NAMES_PER_ENTRY);
      }
      done.addEffectsBuilder().setRecount(recount);
    }
    if (rows.isEmpty()) {
      return false;
    }
    batch.send();
    Proposals.propose(group, leadership, LogEntry.newBuilder().setMutation(done));
    return true;
  }

  /** Inodes that are to get other trees, by their groups. */
  private final class Batch {
    private final FileSystem fileSystem;
    private final Map<GroupId, MoveIntoTrees.Builder> moves = new HashMap<>();
    private int count;

    Batch(FileSystem fileSystem) {
      this.fileSystem = fileSystem;
    }

    void add(Inode directory, DirectoryEntry name) throws RefusedException {
      InodeId child = new InodeId(name.getDentry().getChild());
      List<Long> trees = directory.getExtras().getTreesList();
      SetTrees.Builder set =
          SetTrees.newBuilder()
              .setInode(child.value())
              .addAllTrees(trees)
              .setParent(directory.getId());
      if (!name.getInode().isEmpty()) {
        InodeExtras has = View.parse(name.getInode().toByteArray(), Inode.parser()).getExtras();
        if (!has.hasQuota() && has.getTreesList().equals(trees)) {
          return;
        }
        set.setName(name.getName());
      }
      if (child.partition() >= fileSystem.getPartitionGroupsCount()) {
        throw new RefusedException(Refusal.BUSY, "the file system has grown");
      }
      moves
          .computeIfAbsent(
              new GroupId(fileSystem.getPartitionGroups(child.partition())),
              group -> MoveIntoTrees.newBuilder().setFileSystem(fileSystem.getId()))
          .addInodes(set);
      if (++count == NAMES_PER_ENTRY) {
        send();
      }
    }

    void send() throws RefusedException {
      Map<GroupId, ParticipateRequest> requests = new HashMap<>();
      moves.forEach(
          (group, move) ->
              requests.put(group, ParticipateRequest.newBuilder().setMoveIntoTrees(move).build()));
      Proposals.ask(groups, requests);
      moves.clear();
      count = 0;
    }
  }
}
