package io.curvefs.client.meta.usage;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.posix.QuotaTotals;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.GetQuotas;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Recount;
import io.curvefs.proto.SetQuota;
import io.curvefs.runtime.rpc.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Sets quotas and sums their usage across all Raft groups. Thread-safe. */
public final class QuotaClient {
  private final MetaClient meta;

  public QuotaClient(MetaClient meta) {
    this.meta = meta;
  }

  /**
   * The quota usage of directory trees.
   *
   * @param uses usage by directory, excluding the directory itself; only directories with a quota
   *     are included
   * @param isRecounting whether a background recount may still raise the usage; reported only when
   *     all quotas are queried
   */
  public record QuotaUsageReport(Map<InodeId, QuotaUse> uses, boolean isRecounting) {}

  /**
   * Sums the usage, with one request to each Raft group.
   *
   * @param directories the directories to query; empty for all
   */
  public QuotaUsageReport count(Collection<Long> directories, Duration max)
      throws ErrorCodeException {
    GetQuotas get = GetQuotas.newBuilder().addAllDirectories(directories).build();
    Deadline deadline = Deadline.in(meta.scheduler(), max);
    List<ReadReply> shares = meta.retryAfterSplit(() -> readAll(get, deadline));
    return new QuotaUsageReport(
        QuotaTotals.of(shares), shares.stream().anyMatch(ReadReply::getRecounting));
  }

  /** Sums the usage of some owners, with one request to each Raft group. */
  public OwnerUsage countOwners(Collection<QuotaOwner> owners, Duration max)
      throws ErrorCodeException {
    Set<QuotaOwner> asked = new LinkedHashSet<>(owners);
    asked.add(QuotaOwners.DEFAULT_USER);
    return countOwners(GetQuotas.newBuilder().addAllOwners(asked).build(), max);
  }

  public OwnerUsage countAllOwners(Duration max) throws ErrorCodeException {
    return countOwners(GetQuotas.newBuilder().setOwnersAfter(ByteString.EMPTY).build(), max);
  }

  private OwnerUsage countOwners(GetQuotas get, Duration max) throws ErrorCodeException {
    if (!meta.fileSystem().getOwnerQuotas()) { // a metaserver of 0.9 would answer for directories
      return new OwnerUsage(Map.of(), 0);
    }
    Deadline deadline = Deadline.in(meta.scheduler(), max);
    List<ReadReply> shares = meta.retryAfterSplit(() -> readAll(get, deadline));
    return new OwnerUsage(
        QuotaTotals.ofOwners(shares),
        shares.stream().mapToLong(ReadReply::getUncountedInodes).sum());
  }

  /** Returns every page of every group. */
  private List<ReadReply> readAll(GetQuotas get, Deadline deadline) throws ErrorCodeException {
    List<RaftGroupId> groups = meta.groups();
    List<CompletableFuture<ReadReply>> replies = new ArrayList<>();
    for (RaftGroupId group : groups) {
      replies.add(read(group, get, deadline));
    }
    List<ReadReply> shares = new ArrayList<>();
    for (int i = 0; i < groups.size(); i++) {
      ReadReply page = RpcFutures.await(meta.scheduler(), replies.get(i));
      shares.add(page);
      while (!page.getScanAfter().isEmpty()) {
        GetQuotas next = get.toBuilder().setOwnersAfter(page.getScanAfter()).build();
        page = RpcFutures.await(meta.scheduler(), read(groups.get(i), next, deadline));
        shares.add(page);
      }
    }
    return shares;
  }

  private CompletableFuture<ReadReply> read(RaftGroupId group, GetQuotas get, Deadline deadline)
      throws ErrorCodeException {
    return meta.reads().send(group, ReadRequest.newBuilder().setGetQuotas(get), 0, deadline);
  }

  /**
   * Sets an owner's quota. The first one of a file system starts the counting of its inodes.
   *
   * @param quota the new quota, or null to remove it
   */
  public void setForOwner(QuotaOwner owner, @Nullable Quota quota) throws ErrorCodeException {
    if (!meta.fileSystem().getOwnerQuotas()) {
      meta.coordinate(
          CoordinateRequest.newBuilder().setEnableOwnerQuotas(meta.fileSystem().getName()));
      meta.refreshFileSystem();
    }
    set(SetQuota.newBuilder().setDirectory(InodeId.ROOT.value()).setOwner(owner), quota);
  }

  /** Makes every Raft group count its inodes by owner again, in the background. */
  public void recountOwners() throws ErrorCodeException {
    List<Integer> groups = meta.latestFileSystem().getPartitionGroupsList();
    restartCounts(groups);
    if (!groups.equals(meta.latestFileSystem().getPartitionGroupsList())) {
      throw new ErrorCodeException( // one child of a split may have been missed
          ErrorCode.BUSY, "the Raft groups have changed meanwhile: run the command again");
    }
  }

  private void restartCounts(List<Integer> groups) throws ErrorCodeException {
    for (int group : new LinkedHashSet<>(groups)) {
      InodeId inGroup = new InodeId(((long) groups.indexOf(group) << InodeId.PARTITION_SHIFT) + 1);
      Recount.Builder recount = Recount.newBuilder().setDirectory(inGroup.value());
      recount.getOwnersBuilder().setRestart(true);
      meta.mutations().change(inGroup, MutateRequest.newBuilder().setRecount(recount));
    }
  }

  /**
   * Sets a quota, and returns before the tree's existing content is counted.
   *
   * @param quota the new quota, or null to remove it
   */
  public void set(InodeId directory, @Nullable Quota quota) throws ErrorCodeException {
    set(SetQuota.newBuilder().setDirectory(directory.value()), quota);
  }

  private void set(SetQuota.Builder set, @Nullable Quota quota) throws ErrorCodeException {
    if (quota != null) {
      set.setQuota(quota);
    }
    meta.mutations()
        .change(new InodeId(set.getDirectory()), MutateRequest.newBuilder().setSetQuota(set));
  }

  /**
   * Starts a background recount of a directory's content against its quotas, as {@link #set} does.
   */
  public void recount(InodeId directory) throws ErrorCodeException {
    Recount.Builder recount = Recount.newBuilder().setDirectory(directory.value());
    meta.mutations().change(directory, MutateRequest.newBuilder().setRecount(recount));
  }
}
