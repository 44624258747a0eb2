package io.curvefs.metaserver.transaction;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.PartitionPlacement;
import io.curvefs.metaserver.space.AllocationRequest;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.GetInodeOrDentry;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The planner's read view when it may block on reads from other Raft groups. */
final class CrossGroupPlanningContext extends LocalPlanningContext {
  private final Scheduler scheduler;
  private final GroupLeaderClient groups;
  private final Deadline deadline;
  private final boolean renameLock;
  private final Map<InodeId, ParticipateReply> remoteInodes = new HashMap<>();

  CrossGroupPlanningContext(
      MetadataRaftGroup home,
      LeaderState leadership,
      PartitionPlacement placement,
      MutateRequest request,
      GroupLeaderClient groups,
      Deadline deadline,
      boolean renameLock) {
    super(home, leadership, placement, request);
    this.scheduler = home.scheduler();
    this.groups = groups;
    this.deadline = deadline;
    this.renameLock = renameLock;
  }

  @Override
  @Nullable Inode remoteInode(InodeId id) throws ErrorCodeException {
    ParticipateReply seen = remoteInodes.get(id);
    if (seen == null) {
      seen = readRemote(id, ByteString.EMPTY);
      remoteInodes.put(id, seen);
    }
    return seen.hasInode() ? seen.getInode() : null;
  }

  @Override
  @Nullable Dentry remoteDentry(InodeId parent, ByteString name) throws ErrorCodeException {
    ParticipateReply seen = readRemote(parent, name);
    return seen.hasDentry() ? seen.getDentry() : null;
  }

  private ParticipateReply readRemote(InodeId inode, ByteString name) throws ErrorCodeException {
    GetInodeOrDentry lookAt =
        GetInodeOrDentry.newBuilder()
            .setFileSystem(fileSystem)
            .setInode(inode.value())
            .setName(name)
            .build();
    return GroupResponseWaiter.awaitRemote(
        scheduler,
        groups.send(
            placement.groupOf(fileSystem, inode.partition()),
            ParticipateRequest.newBuilder().setGetInodeOrDentry(lookAt).build(),
            deadline));
  }

  /**
   * Always fails: block requests go to the file's own group, which never has to wait for other
   * groups.
   */
  @Override
  public List<BlockRange> takeBlocks(String poolSet, VolumeSet volumes, AllocationRequest want)
      throws ErrorCodeException {
    throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "the file is in another group");
  }

  @Override
  public boolean holdsRenameLock() {
    return renameLock;
  }
}
