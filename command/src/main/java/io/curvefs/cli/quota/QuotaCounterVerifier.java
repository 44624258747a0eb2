package io.curvefs.cli.quota;

import com.google.protobuf.ByteString;
import io.curvefs.cli.quota.QuotaUsageScan.MischargedDirectory;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.OwnerUsage;
import io.curvefs.id.InodeId;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.LongConsumer;

/**
 * Compares a tree's actual usage with the metaservers' quota counters. A walk is not a snapshot, so
 * a difference is reported only if a second walk confirms it. Not thread-safe.
 */
public final class QuotaCounterVerifier {
  private final MetaClient meta;
  private final UsageSource sums;
  private final OwnerUsageSource ownerSums;
  private final LongConsumer progress;

  /** Supplies the metaservers' counters once counting has finished. */
  @FunctionalInterface
  public interface UsageSource {
    Map<InodeId, QuotaUse> awaitUsage() throws IOException;
  }

  /** Like {@link UsageSource}, for users and groups. */
  @FunctionalInterface
  public interface OwnerUsageSource {
    OwnerUsage awaitUsage() throws IOException;
  }

  /** Whether a quota's counters match the tree. */
  public enum ComparisonOutcome {
    RIGHT,
    WRONG,
    /** The tree was modified during the walks, so the result is inconclusive. */
    CHANGING
  }

  /** A quota's counters and the usage that the walk found. The root's path is empty. */
  public record QuotaComparison(
      ByteString path, QuotaUse counted, long bytes, long inodes, ComparisonOutcome outcome) {}

  /** An owner's counters and the usage that a walk of the whole file system found. */
  public record OwnerComparison(
      QuotaUse counted, long bytes, long inodes, ComparisonOutcome outcome) {}

  /** The result of a check, with the number of entries examined. */
  public record QuotaCheckResult(
      long names,
      List<QuotaComparison> quotas,
      List<MischargedDirectory> directories,
      List<OwnerComparison> owners) {
    public boolean hasWrongOwner() {
      return owners.stream().anyMatch(one -> one.outcome == ComparisonOutcome.WRONG);
    }

    public boolean hasDifference() {
      return !directories.isEmpty()
          || hasWrongOwner()
          || quotas.stream().anyMatch(one -> one.outcome == ComparisonOutcome.WRONG);
    }
  }

  /** {@code progress} receives the number of entries that a walk has seen. */
  public QuotaCounterVerifier(
      MetaClient meta, UsageSource sums, OwnerUsageSource ownerSums, LongConsumer progress) {
    this.meta = meta;
    this.sums = sums;
    this.ownerSums = ownerSums;
    this.progress = progress;
  }

  public QuotaCheckResult check(InodeId top, ByteString path) throws IOException {
    QuotaCheckResult first = walk(top, path);
    if (first.directories.isEmpty()
        && first.owners.stream().allMatch(one -> one.outcome == ComparisonOutcome.RIGHT)
        && first.quotas.stream().allMatch(one -> one.outcome == ComparisonOutcome.RIGHT)) {
      return first;
    }

    QuotaCheckResult second = walk(top, path);
    Set<OwnerComparison> earlier = Set.copyOf(first.owners);
    return new QuotaCheckResult(
        second.names,
        second.quotas.stream().map(one -> confirmed(one, first)).toList(),
        second.directories.stream().filter(first.directories::contains).toList(),
        second.owners.stream().map(one -> confirmed(one, earlier)).toList());
  }

  private static OwnerComparison confirmed(OwnerComparison one, Set<OwnerComparison> earlier) {
    return one.outcome != ComparisonOutcome.WRONG || earlier.contains(one)
        ? one
        : new OwnerComparison(one.counted, one.bytes, one.inodes, ComparisonOutcome.CHANGING);
  }

  private static QuotaComparison confirmed(QuotaComparison one, QuotaCheckResult earlier) {
    return one.outcome != ComparisonOutcome.WRONG || earlier.quotas.contains(one)
        ? one
        : new QuotaComparison(
            one.path, one.counted, one.bytes, one.inodes, ComparisonOutcome.CHANGING);
  }

  private QuotaCheckResult walk(InodeId top, ByteString path) throws IOException {
    Map<InodeId, QuotaUse> before = sums.awaitUsage();
    boolean hasOwners = top.equals(InodeId.ROOT) && meta.fileSystem().getOwnerQuotas();
    OwnerUsage ownersBefore = hasOwners ? ownerSums.awaitUsage() : null;
    QuotaUsageScan census =
        new QuotaUsageScan(new NamespaceClient(meta, MetaOptions.DEFAULTS), progress);
    census.walk(top, path);
    Map<InodeId, QuotaUse> after = sums.awaitUsage();

    List<QuotaComparison> quotas = new ArrayList<>();
    census
        .sums()
        .forEach(
            (directory, found) -> {
              QuotaUse counted = after.getOrDefault(directory, QuotaUse.getDefaultInstance());
              ComparisonOutcome outcome =
                  compare(
                      before.getOrDefault(directory, QuotaUse.getDefaultInstance()),
                      counted,
                      found.bytes(),
                      found.inodes());
              quotas.add(
                  new QuotaComparison(
                      found.path(), counted, found.bytes(), found.inodes(), outcome));
            });

    return new QuotaCheckResult(
        census.names(),
        quotas,
        census.mischarged(),
        ownersBefore == null ? List.of() : compareOwners(ownersBefore, census.owners()));
  }

  private List<OwnerComparison> compareOwners(OwnerUsage before, Map<QuotaOwner, QuotaUse> sums)
      throws IOException {
    OwnerUsage after = ownerSums.awaitUsage();
    Set<QuotaOwner> owners = new TreeSet<>(QuotaOwners.ORDER);
    owners.addAll(after.stored().keySet());
    owners.addAll(sums.keySet());
    owners.remove(QuotaOwners.DEFAULT_USER);
    List<OwnerComparison> compared = new ArrayList<>();
    for (QuotaOwner owner : owners) {
      QuotaUse found = sums.getOrDefault(owner, QuotaUse.getDefaultInstance());
      QuotaUse counted = after.of(owner);
      ComparisonOutcome outcome =
          compare(before.of(owner), counted, found.getBytes(), found.getInodes());
      compared.add(new OwnerComparison(counted, found.getBytes(), found.getInodes(), outcome));
    }
    return compared;
  }

  private static ComparisonOutcome compare(
      QuotaUse before, QuotaUse after, long bytes, long inodes) {
    if (after.getBytes() == bytes && after.getInodes() == inodes) {
      return ComparisonOutcome.RIGHT;
    }
    return after.equals(before) ? ComparisonOutcome.WRONG : ComparisonOutcome.CHANGING;
  }
}
