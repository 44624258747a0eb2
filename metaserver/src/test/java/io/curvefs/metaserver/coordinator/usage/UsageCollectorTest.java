package io.curvefs.metaserver.coordinator.usage;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Quota;
import io.curvefs.proto.ReadReply;
import io.curvefs.runtime.metrics.GaugeTable;
import io.curvefs.runtime.metrics.MeterValues;
import io.curvefs.runtime.time.Scheduler;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** The usage gauges for constructed replies of Raft groups. */
class UsageCollectorTest {
  private final MeterRegistry registry = new SimpleMeterRegistry();
  private final GaugeTable gauges = new GaugeTable(registry);
  private final Map<Integer, ReadReply> replies = new HashMap<>();
  private int failures;

  private static FileSystem fileSystem(String name, Integer... groups) {
    return FileSystem.newBuilder()
        .setName(name)
        .setState(FileSystem.State.ACTIVE)
        .addAllPartitionGroups(List.of(groups))
        .build();
  }

  private CompletableFuture<ReadReply> reply(int group) {
    ReadReply reply = replies.get(group);
    if (reply == null) {
      failures++;
      return CompletableFuture.failedFuture(new IOException("no leader"));
    }
    return CompletableFuture.completedFuture(reply);
  }

  private Map<String, Double> collect(FileSystem... fileSystems) {
    gauges.update(
        new UsageCollector(Scheduler.SYSTEM, (group, request, deadline) -> reply(group.value()))
            .collect(List.of(fileSystems)));
    return MeterValues.of(registry);
  }

  @Test
  void each_group_counts_once_also_with_several_partitions() {
    ReadReply.Builder share =
        ReadReply.newBuilder()
            .setUsedBytes(100)
            .setUsedInodes(5)
            .setTrashedInodes(1)
            .setHeldBytes(7)
            .setPendingMillis(90_000);
    share.addTrashedBytesBuilder().setBytes(20);
    share.addQuotasBuilder().setDirectory(9).setBytes(30).setInodes(2);
    replies.put(1, share.build());
    share.getQuotasBuilder(0).setQuota(Quota.newBuilder().setBytesMax(1000));
    replies.put(2, share.build());

    assertThat(collect(fileSystem("a", 1, 2, 1)))
        .isEqualTo(
            Map.ofEntries(
                Map.entry("curvefs.fs.pending.age.seconds{file_system=a}", 90.0),
                Map.entry("curvefs.fs.used.bytes{file_system=a}", 200.0),
                Map.entry("curvefs.fs.used.inodes{file_system=a}", 10.0),
                Map.entry("curvefs.fs.trash.bytes{file_system=a}", 40.0),
                Map.entry("curvefs.fs.trash.inodes{file_system=a}", 2.0),
                Map.entry("curvefs.fs.held.bytes{file_system=a}", 14.0),
                Map.entry("curvefs.fs.quotas{file_system=a}", 1.0),
                Map.entry("curvefs.quota.used.bytes{file_system=a,inode=9}", 60.0),
                Map.entry("curvefs.quota.used.inodes{file_system=a,inode=9}", 3.0),
                Map.entry("curvefs.quota.limit.bytes{file_system=a,inode=9}", 1000.0),
                Map.entry("curvefs.quota.limit.inodes{file_system=a,inode=9}", 0.0)));
  }

  @Test
  void a_failed_group_is_asked_once_and_removes_the_series_of_its_file_systems() {
    FileSystem[] all = {fileSystem("a", 1, 2), fileSystem("b", 2), fileSystem("c", 1)};
    replies.put(1, ReadReply.getDefaultInstance());
    replies.put(2, ReadReply.getDefaultInstance());
    assertThat(collect(all)).hasSize(21);

    replies.remove(2);
    assertThat(collect(all).keySet()).hasSize(7).allMatch(name -> name.endsWith("=c}"));
    assertThat(failures).isEqualTo(1);
  }

  @Test
  void only_the_fullest_quotas_have_series() {
    ReadReply.Builder many = ReadReply.newBuilder();
    for (int inode = 1; inode <= UsageCollector.QUOTAS_MAX + 1; inode++) {
      many.addQuotasBuilder()
          .setDirectory(inode)
          .setBytes(1)
          .setInodes(1)
          .setQuota(Quota.newBuilder().setBytesMax(inode));
    }
    replies.put(1, many.build());
    assertThat(collect(fileSystem("a", 1)))
        .hasSize(7 + 4 * UsageCollector.QUOTAS_MAX)
        .containsEntry("curvefs.fs.quotas{file_system=a}", 1001.0)
        .doesNotContainKey("curvefs.quota.used.bytes{file_system=a,inode=1001}");
  }

  @Test
  void the_number_of_file_systems_with_series_is_bounded() {
    replies.put(1, ReadReply.getDefaultInstance());
    FileSystem[] many =
        IntStream.rangeClosed(0, UsageCollector.FILE_SYSTEMS_MAX)
            .mapToObj(number -> fileSystem("fs" + number, 1))
            .toArray(FileSystem[]::new);
    assertThat(collect(many)).hasSize(7 * UsageCollector.FILE_SYSTEMS_MAX);
  }
}
