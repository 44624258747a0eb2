package io.curvefs.cli.quota;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.cli.support.UserNames;
import io.curvefs.client.meta.usage.OwnerUsage;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Shows the quotas of users and groups, with the names that this host knows for them. */
final class OwnerQuotaReport {
  private final Map<Long, String> users;
  private final Map<Long, String> groups;

  OwnerQuotaReport(Collection<QuotaOwner> owners) {
    this.users = UserNames.of(ids(owners, QuotaOwner.Kind.USER));
    this.groups = UserNames.ofGroups(ids(owners, QuotaOwner.Kind.GROUP));
  }

  private static List<Long> ids(Collection<QuotaOwner> owners, QuotaOwner.Kind kind) {
    return owners.stream()
        .filter(owner -> owner.getKind() == kind)
        .map(OwnerQuotaReport::id)
        .toList();
  }

  private static long id(QuotaOwner owner) {
    return Integer.toUnsignedLong(owner.getId());
  }

  private String name(QuotaOwner owner) {
    return (owner.getKind() == QuotaOwner.Kind.GROUP ? groups : users)
        .getOrDefault(id(owner), Long.toString(id(owner)));
  }

  /** Returns a text such as "user ann". */
  String label(QuotaOwner owner) {
    return owner.equals(QuotaOwners.DEFAULT_USER)
        ? "default user"
        : QuotaOwners.kindName(owner) + " " + name(owner);
  }

  JsonObject toJson(QuotaOwner owner) {
    boolean hasId = !owner.equals(QuotaOwners.DEFAULT_USER);
    return new JsonObject()
        .with("kind", QuotaOwners.kindName(owner))
        .withIf(hasId, "id", id(owner))
        .withIf(hasId, "name", name(owner));
  }

  JsonObject toJson(QuotaUse use, boolean isCounting) {
    return QuotaCommand.withUsage(toJson(use.getOwner()), use, isCounting);
  }

  /** Also tells whether the limits are those of the default. */
  JsonObject toJson(OwnerUsage usage, QuotaOwner owner) {
    QuotaUse use = usage.of(owner);
    return toJson(use, usage.isCounting())
        .with("default", use.hasQuota() && !usage.hasOwnQuota(owner));
  }

  void print(OwnerUsage usage, Collection<QuotaOwner> owners) {
    Map<String, QuotaUse> rows = new LinkedHashMap<>();
    for (QuotaOwner owner : owners) {
      QuotaUse use = usage.of(owner);
      boolean hasDefault = use.hasQuota() && !usage.hasOwnQuota(owner);
      rows.put(label(owner) + (hasDefault ? " (default)" : ""), use);
    }
    QuotaCommand.print("OWNER", rows, usage.isCounting());
  }
}
