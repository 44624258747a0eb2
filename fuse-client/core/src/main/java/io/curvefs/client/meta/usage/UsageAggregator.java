package io.curvefs.client.meta.usage;

import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetSpace;
import io.curvefs.proto.GetUsage;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.SpaceUsage;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.space.VolumeLayout;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Computes the usage of the file system by summing the reports of all Raft groups. */
public final class UsageAggregator {
  private UsageAggregator() {}

  /**
   * @param poolSet the poolset whose volumes are counted, if the file system uses volumes; a file
   *     cannot use space in other poolsets
   */
  public static FileSystemUsage of(MetaClient meta, String poolSet) throws ErrorCodeException {
    return meta.retryAfterSplit(() -> sum(meta, poolSet));
  }

  private static FileSystemUsage sum(MetaClient meta, String poolSet) throws ErrorCodeException {
    FileSystem fileSystem = meta.fileSystem();
    List<CompletableFuture<ReadReply>> replies = new ArrayList<>();
    List<CompletableFuture<ReadReply>> spaces = new ArrayList<>();
    for (RaftGroupId group : meta.groups()) {
      replies.add(
          meta.reads()
              .send(group, ReadRequest.newBuilder().setGetUsage(GetUsage.getDefaultInstance()), 0));
      if (fileSystem.hasVolumeStorage()) {
        spaces.add(
            meta.reads()
                .send(
                    group, ReadRequest.newBuilder().setGetSpace(GetSpace.getDefaultInstance()), 0));
      }
    }
    long bytes = 0;
    long inodes = 0;
    for (CompletableFuture<ReadReply> reply : replies) {
      bytes += RpcFutures.await(meta.scheduler(), reply).getUsedBytes();
      inodes += RpcFutures.await(meta.scheduler(), reply).getUsedInodes();
    }
    return fileSystem.hasVolumeStorage()
        ? onVolumes(meta, fileSystem.getVolumeStorage(), poolSet, spaces, inodes)
        : new FileSystemUsage(bytes, inodes, 0, 0);
  }

  private static FileSystemUsage onVolumes(
      MetaClient meta,
      VolumeStorage storage,
      String poolSet,
      List<CompletableFuture<ReadReply>> spaces,
      long inodes)
      throws ErrorCodeException {
    long used = 0;
    for (CompletableFuture<ReadReply> reply : spaces) {
      for (SpaceUsage space : RpcFutures.await(meta.scheduler(), reply).getSpaceList()) {
        if (space.getPoolSet().equals(poolSet)) {
          used += space.getUsed() + space.getReserved() + space.getQuarantined();
        }
      }
    }
    long total =
        storage.getVolumesList().stream()
            .filter(volume -> volume.getPoolSet().equals(poolSet))
            .mapToLong(Volume::getBlocks)
            .sum();
    return new FileSystemUsage(
        used * VolumeLayout.BLOCK_BYTES, inodes, total * VolumeLayout.BLOCK_BYTES, 0);
  }
}
