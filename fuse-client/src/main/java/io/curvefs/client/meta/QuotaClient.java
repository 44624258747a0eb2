package io.curvefs.client.meta;

import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.proto.GetQuotas;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Recount;
import io.curvefs.proto.SetQuota;
import io.curvefs.rpc.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Quotas of directory trees, and what all raft groups count for them. Thread-safe. */
public final class QuotaClient {
  private final MetaClient meta;
  private final Routes routes;

  QuotaClient(MetaClient meta, Routes routes) {
    this.meta = meta;
    this.routes = routes;
  }

  /**
   * What trees have.
   *
   * @param uses by directory, without the directory itself; only those that have a quota
   * @param isRecounting whether more may come to count without being written; told of all only
   */
  public record Counted(Map<InodeId, QuotaUse> uses, boolean isRecounting) {}

  /**
   * One request to each group.
   *
   * @param directories none: all
   */
  public Counted count(Collection<Long> directories, Duration max) throws RefusedException {
    GetQuotas get = GetQuotas.newBuilder().addAllDirectories(directories).build();
    List<CompletableFuture<ReadReply>> replies = new ArrayList<>();
    for (GroupId group : routes.groups()) {
      replies.add(
          meta.send(group, ReadRequest.newBuilder().setGetQuotas(get), 0, Deadline.in(max)));
    }
    Map<InodeId, QuotaUse> uses = new HashMap<>();
    boolean isRecounting = false;
    for (CompletableFuture<ReadReply> asked : replies) {
      ReadReply reply = Answers.await(asked);
      isRecounting |= reply.getRecounting();
      reply
          .getQuotasList()
          .forEach(use -> uses.merge(new InodeId(use.getDirectory()), use, QuotaClient::sum));
    }
    uses.values().removeIf(use -> !use.hasQuota());
    uses.replaceAll((directory, use) -> use.toBuilder().setInodes(use.getInodes() - 1).build());
    return new Counted(uses, isRecounting);
  }

  private static QuotaUse sum(QuotaUse one, QuotaUse other) {
    return (one.hasQuota() ? one : other)
        .toBuilder()
            .setBytes(one.getBytes() + other.getBytes())
            .setInodes(one.getInodes() + other.getInodes())
            .build();
  }

  /**
   * Returns before what the tree has is counted. Only where {@link MetaClient#actsAsOneHost}.
   *
   * @param quota null: it has none any more
   */
  public void set(InodeId directory, @Nullable Quota quota) throws RefusedException {
    SetQuota.Builder set = SetQuota.newBuilder().setDirectory(directory.value());
    if (quota != null) {
      set.setQuota(quota);
    }
    meta.changes().change(directory, MutateRequest.newBuilder().setSetQuota(set));
  }

  /** What a directory has is to count for its quotas; in the background, as after {@link #set}. */
  public void recount(InodeId directory) throws RefusedException {
    Recount.Builder recount = Recount.newBuilder().setDirectory(directory.value());
    meta.changes().change(directory, MutateRequest.newBuilder().setRecount(recount));
  }
}
