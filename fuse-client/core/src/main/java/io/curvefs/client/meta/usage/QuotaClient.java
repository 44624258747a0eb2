package io.curvefs.client.meta.usage;

import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.posix.QuotaTotals;
import io.curvefs.proto.GetQuotas;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Recount;
import io.curvefs.proto.SetQuota;
import io.curvefs.runtime.rpc.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Sets directory quotas and sums their usage across all Raft groups. Thread-safe. */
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
    return meta.retryAfterSplit(() -> count(get, deadline));
  }

  private QuotaUsageReport count(GetQuotas get, Deadline deadline) throws ErrorCodeException {
    List<CompletableFuture<ReadReply>> replies = new ArrayList<>();
    for (RaftGroupId group : meta.groups()) {
      replies.add(
          meta.reads().send(group, ReadRequest.newBuilder().setGetQuotas(get), 0, deadline));
    }
    List<ReadReply> shares = new ArrayList<>();
    for (CompletableFuture<ReadReply> reply : replies) {
      shares.add(RpcFutures.await(meta.scheduler(), reply));
    }
    return new QuotaUsageReport(
        QuotaTotals.of(shares), shares.stream().anyMatch(ReadReply::getRecounting));
  }

  /**
   * Sets a quota, and returns before the tree's existing content is counted.
   *
   * @param quota the new quota, or null to remove it
   */
  public void set(InodeId directory, @Nullable Quota quota) throws ErrorCodeException {
    SetQuota.Builder set = SetQuota.newBuilder().setDirectory(directory.value());
    if (quota != null) {
      set.setQuota(quota);
    }
    meta.mutations().change(directory, MutateRequest.newBuilder().setSetQuota(set));
  }

  /**
   * Starts a background recount of a directory's content against its quotas, as {@link #set} does.
   */
  public void recount(InodeId directory) throws ErrorCodeException {
    Recount.Builder recount = Recount.newBuilder().setDirectory(directory.value());
    meta.mutations().change(directory, MutateRequest.newBuilder().setRecount(recount));
  }
}
