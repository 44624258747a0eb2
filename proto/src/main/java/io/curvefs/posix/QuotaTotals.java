package io.curvefs.posix;

import io.curvefs.id.InodeId;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.ReadReply;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** Sums the Raft groups' shares of quota usage. Pure. */
public final class QuotaTotals {
  private QuotaTotals() {}

  /**
   * Returns the usage of each directory that has a quota, excluding the directory itself.
   *
   * @param replies the reply of each group to GET_QUOTAS
   */
  public static Map<InodeId, QuotaUse> of(List<ReadReply> replies) {
    Map<InodeId, QuotaUse> uses = new HashMap<>();
    for (ReadReply reply : replies) {
      reply
          .getQuotasList()
          .forEach(use -> uses.merge(new InodeId(use.getDirectory()), use, QuotaTotals::sum));
    }
    uses.values().removeIf(use -> !use.hasQuota());
    uses.replaceAll((directory, use) -> use.toBuilder().setInodes(use.getInodes() - 1).build());
    return uses;
  }

  /**
   * Returns the usage of each owner in the replies with its own quota, if it has one.
   *
   * @param replies all replies of each group to GET_QUOTAS for owners
   */
  public static Map<QuotaOwner, QuotaUse> ofOwners(List<ReadReply> replies) {
    Map<QuotaOwner, QuotaUse> uses = new TreeMap<>(QuotaOwners.ORDER);
    for (ReadReply reply : replies) {
      reply.getQuotasList().forEach(use -> uses.merge(use.getOwner(), use, QuotaTotals::sum));
    }
    uses.values().removeIf(use -> !use.hasQuota() && use.getInodes() == 0 && use.getBytes() == 0);
    return uses;
  }

  /** Returns the used share of the limit that a quota is closest to, or 0 if it has none. */
  public static double fullness(QuotaUse use) {
    return Math.max(
        share(use.getBytes(), use.getQuota().getBytesMax()),
        share(use.getInodes(), use.getQuota().getInodesMax()));
  }

  private static double share(long used, long limit) {
    return limit > 0 ? (double) used / (double) limit : 0;
  }

  private static QuotaUse sum(QuotaUse one, QuotaUse other) {
    return (one.hasQuota() ? one : other)
        .toBuilder()
            .setBytes(one.getBytes() + other.getBytes())
            .setSnapshotBytes(one.getSnapshotBytes() + other.getSnapshotBytes())
            .setInodes(one.getInodes() + other.getInodes())
            .build();
  }
}
