package io.curvefs.client.tree.inspect;

import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.inspect.MetadataConnection;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.OwnerUsage;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.meta.usage.QuotaClient.QuotaUsageReport;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.id.InodeId;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.Inode;
import io.curvefs.proto.QuotaLimits;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;

/**
 * Finds the enclosing quotas with the fewest bytes and the fewest inodes left, which are those that
 * statfs(2) shows. If no quota has a limit, finds the innermost. Reports no paths. Adds the quotas
 * of the caller and of the caller's groups, and of no other owner.
 */
public record QuotaLookupJob(MetaClient meta) implements TreeJob {
  private static final Duration TIMEOUT = Duration.ofSeconds(20);

  @Override
  public void run(TreeJobContext job) throws IOException {
    Inode start = new UncachedInodeReader(MetadataConnection.of(meta)).inode(job.directory());
    QuotaUsageReport all = new QuotaClient(meta).count(List.of(), TIMEOUT);
    List<QuotaUse> innermostFirst = new ArrayList<>();
    for (long directory : start.getExtras().getTreesList()) {
      QuotaUse use = all.uses().get(new InodeId(directory));
      if (use != null) {
        innermostFirst.add(0, use);
      }
    }
    List<QuotaUse> limiting =
        Stream.of(
                tightest(innermostFirst, use -> use.getQuota().getBytesMax(), QuotaUse::getBytes),
                tightest(innermostFirst, use -> use.getQuota().getInodesMax(), QuotaUse::getInodes))
            .flatMap(Optional::stream)
            .distinct()
            .toList();
    QuotaLimits.Builder result = QuotaLimits.newBuilder();
    innermostFirst.stream()
        .filter(use -> use.getQuota().hasSnapshotBytesMax())
        .min(
            Comparator.comparingLong(
                use -> use.getQuota().getSnapshotBytesMax() - use.getSnapshotBytes()))
        .ifPresent(result::setSnapshots);
    List<QuotaOwner> owners = ownersOf(job.caller());
    OwnerUsage own = new QuotaClient(meta).countOwners(owners, TIMEOUT);
    owners.stream().map(own::of).filter(QuotaUse::hasQuota).forEach(result::addOwners);
    job.sendResult(
        result
            .addAllQuotas(limiting.isEmpty() ? innermostFirst.stream().limit(1).toList() : limiting)
            .setRecounting(all.isRecounting() || own.isCounting())
            .build());
  }

  private static List<QuotaOwner> ownersOf(JobCaller caller) {
    Set<QuotaOwner> owners = new TreeSet<>(QuotaOwners.ORDER);
    owners.add(QuotaOwners.user(caller.uid()));
    owners.add(QuotaOwners.group(caller.gid()));
    Objects.requireNonNullElse(caller.groups(), Set.<Integer>of())
        .forEach(gid -> owners.add(QuotaOwners.group(gid)));
    return List.copyOf(owners);
  }

  private static Optional<QuotaUse> tightest(
      List<QuotaUse> uses, ToLongFunction<QuotaUse> max, ToLongFunction<QuotaUse> used) {
    return uses.stream()
        .filter(use -> max.applyAsLong(use) != 0)
        .min(Comparator.comparingLong(use -> max.applyAsLong(use) - used.applyAsLong(use)));
  }
}
