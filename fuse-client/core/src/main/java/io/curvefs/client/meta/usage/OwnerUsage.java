package io.curvefs.client.meta.usage;

import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import java.util.Map;

/**
 * The usage and the limits of users and groups.
 *
 * @param stored those that have any usage or a quota of their own, and the default if there is one
 * @param uncountedInodes roughly how many inodes the metaservers have yet to count; 0 if none
 */
public record OwnerUsage(Map<QuotaOwner, QuotaUse> stored, long uncountedInodes) {
  /** Returns an owner's usage, with its own quota or else the default that applies to it. */
  public QuotaUse of(QuotaOwner owner) {
    QuotaUse use = stored.getOrDefault(owner, QuotaUse.newBuilder().setOwner(owner).build());
    QuotaUse fallback = stored.get(QuotaOwners.DEFAULT_USER);
    boolean hasDefault =
        !use.hasQuota()
            && owner.getKind() == QuotaOwner.Kind.USER
            && QuotaOwners.canBeLimited(owner);
    return hasDefault && fallback != null
        ? use.toBuilder().setQuota(fallback.getQuota()).build()
        : use;
  }

  public boolean hasOwnQuota(QuotaOwner owner) {
    return stored.getOrDefault(owner, QuotaUse.getDefaultInstance()).hasQuota();
  }

  public boolean isCounting() {
    return uncountedInodes > 0;
  }
}
