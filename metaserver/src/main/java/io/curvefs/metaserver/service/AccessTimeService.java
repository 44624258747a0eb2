package io.curvefs.metaserver.service;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.slice.FormatVersion;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/**
 * Takes the mounts' reports of the files that they have read. Only files that are due reach the
 * log, so it does not matter how many mounts report one. Never blocks. Thread-safe.
 */
final class AccessTimeService {
  private AccessTimeService() {}

  static CompletableFuture<ReadReply> handle(
      MetadataRaftGroup group, LeaderState leadership, ReadRequest request, Executor readers) {
    if (group.formatVersion() <= FormatVersion.PREVIOUS) {
      return RpcErrors.failedWith(ErrorCode.WRONG_STATE, "access times need format version 13");
    }
    List<Long> inodes = request.getRecordReads().getInodesList();
    if (inodes.size() > AccessTimes.REPORTED_MAX || inodes.stream().anyMatch(inode -> inode <= 0)) {
      return RpcErrors.failedWith(ErrorCode.BAD_REQUEST, "too many inodes, or an invalid one");
    }
    int fileSystem = request.getTarget().getFileSystem();
    return group
        .barrier(leadership)
        .thenComposeAsync(passed -> record(group, leadership, fileSystem, inodes), readers);
  }

  private static CompletableFuture<ReadReply> record(
      MetadataRaftGroup group, LeaderState leadership, int fileSystem, List<Long> inodes) {
    long now = group.scheduler().now().getSeconds();
    NamespaceRows rows = new NamespaceRows(group.rows(), fileSystem);
    List<Long> due = new ArrayList<>();
    Map<Timestamp, List<Long>> byAtime = new LinkedHashMap<>();
    for (long id : inodes) {
      Inode inode = rows.inode(new InodeId(id));
      if (inode != null && AccessTimes.isDue(inode, now)) {
        due.add(id);
      } else if (inode != null) {
        byAtime.computeIfAbsent(inode.getAtime(), time -> new ArrayList<>()).add(id);
      }
    }
    ReadReply.Builder reply = ReadReply.newBuilder();
    byAtime.forEach((time, files) -> reply.addReads(AccessTimes.encode(time, files)));
    return leadership
        .readBatcher()
        .add(fileSystem, due, entry -> group.propose(leadership, entry))
        .thenApply(recorded -> reply.addAllReads(recorded).build());
  }
}
