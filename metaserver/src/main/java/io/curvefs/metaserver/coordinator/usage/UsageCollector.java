package io.curvefs.metaserver.coordinator.usage;

import io.curvefs.id.RaftGroupId;
import io.curvefs.posix.QuotaTotals;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetQuotas;
import io.curvefs.proto.GetUsage;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Target;
import io.curvefs.proto.TrashedBytes;
import io.curvefs.runtime.metrics.GaugeTable.Series;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import io.micrometer.core.instrument.Tags;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.ToLongFunction;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sums the usage counters of the Raft groups into the series of docs/reference/metrics.md.
 * Invariant: a value includes each group of its file system exactly once, or is absent.
 */
public record UsageCollector(Scheduler scheduler, GroupReader groups) {
  private static final Logger log = LoggerFactory.getLogger(UsageCollector.class);

  static final int FILE_SYSTEMS_MAX = 1000;
  static final int QUOTAS_MAX = 1000;
  private static final Duration TIMEOUT = Duration.ofSeconds(5);

  /** Sends a read request to the leader of a group. */
  @FunctionalInterface
  public interface GroupReader {
    /** The future completes by the deadline. */
    CompletableFuture<ReadReply> read(RaftGroupId group, ReadRequest request, Deadline deadline);
  }

  private record FileSystemUsage(Tags tags, List<ReadReply> groups, long quotas) {
    long sum(ToLongFunction<ReadReply> value) {
      return groups.stream().mapToLong(value).sum();
    }

    void addTo(Map<Series, Long> values) {
      values.put(new Series("curvefs.fs.used.bytes", tags), sum(ReadReply::getUsedBytes));
      values.put(new Series("curvefs.fs.used.inodes", tags), sum(ReadReply::getUsedInodes));
      values.put(
          new Series("curvefs.fs.trash.bytes", tags),
          sum(
              group ->
                  group.getTrashedBytesList().stream().mapToLong(TrashedBytes::getBytes).sum()));
      values.put(new Series("curvefs.fs.trash.inodes", tags), sum(ReadReply::getTrashedInodes));
      values.put(new Series("curvefs.fs.held.bytes", tags), sum(ReadReply::getHeldBytes));
      values.put(
          new Series("curvefs.fs.pending.age.seconds", tags),
          groups.stream().mapToLong(ReadReply::getPendingMillis).max().orElse(0) / 1000);
      values.put(new Series("curvefs.fs.quotas", tags), quotas);
    }
  }

  private record QuotaUsage(Tags fileSystem, QuotaUse use) {
    void addTo(Map<Series, Long> values) {
      Tags tags = fileSystem.and("inode", Long.toUnsignedString(use.getDirectory()));
      values.put(new Series("curvefs.quota.used.bytes", tags), use.getBytes());
      values.put(new Series("curvefs.quota.used.inodes", tags), use.getInodes());
      values.put(new Series("curvefs.quota.limit.bytes", tags), use.getQuota().getBytesMax());
      values.put(new Series("curvefs.quota.limit.inodes", tags), use.getQuota().getInodesMax());
    }
  }

  /** Queries one file system at a time. A group that fails is not asked again in this call. */
  Map<Series, Long> collect(Collection<FileSystem> fileSystems) {
    Set<Integer> failed = new HashSet<>();
    List<FileSystemUsage> usages = new ArrayList<>();
    List<QuotaUsage> quotas = new ArrayList<>();
    for (FileSystem fileSystem : fileSystems) {
      if (fileSystem.getState() != FileSystem.State.ACTIVE) {
        continue;
      }
      List<ReadReply> usage =
          readAll(
              fileSystem,
              ReadRequest.newBuilder().setGetUsage(GetUsage.newBuilder().setPending(true)),
              failed);
      List<ReadReply> shares =
          readAll(
              fileSystem,
              ReadRequest.newBuilder().setGetQuotas(GetQuotas.getDefaultInstance()),
              failed);
      if (Collections.disjoint(failed, fileSystem.getPartitionGroupsList())) {
        Tags tags = Tags.of("file_system", fileSystem.getName());
        Collection<QuotaUse> uses = QuotaTotals.of(shares).values();
        usages.add(new FileSystemUsage(tags, usage, uses.size()));
        uses.forEach(use -> quotas.add(new QuotaUsage(tags, use)));
      }
    }
    Map<Series, Long> values = new HashMap<>();
    usages.stream()
        .sorted(
            Comparator.comparingLong((FileSystemUsage usage) -> usage.sum(ReadReply::getUsedBytes))
                .reversed())
        .limit(FILE_SYSTEMS_MAX)
        .forEach(usage -> usage.addTo(values));
    quotas.stream()
        .sorted(
            Comparator.comparingDouble((QuotaUsage quota) -> QuotaTotals.fullness(quota.use()))
                .thenComparingLong(quota -> quota.use().getBytes())
                .reversed())
        .limit(QUOTAS_MAX)
        .forEach(quota -> quota.addTo(values));
    return values;
  }

  private List<ReadReply> readAll(
      FileSystem fileSystem, ReadRequest.Builder request, Set<Integer> failed) {
    if (!Collections.disjoint(failed, fileSystem.getPartitionGroupsList())) {
      return List.of();
    }
    Map<Integer, CompletableFuture<ReadReply>> pending = new HashMap<>();
    for (int group : new LinkedHashSet<>(fileSystem.getPartitionGroupsList())) {
      request.setTarget(Target.newBuilder().setGroup(group).setFileSystem(fileSystem.getId()));
      pending.put(
          group,
          groups.read(new RaftGroupId(group), request.build(), Deadline.in(scheduler, TIMEOUT)));
    }
    List<ReadReply> replies = new ArrayList<>();
    pending.forEach(
        (group, reply) -> {
          try {
            replies.add(scheduler.join(reply));
          } catch (CompletionException e) {
            log.debug("group {} did not report its usage: {}", group, e.getMessage());
            failed.add(group);
          }
        });
    return replies;
  }
}
