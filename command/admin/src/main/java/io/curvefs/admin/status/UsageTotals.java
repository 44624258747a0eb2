package io.curvefs.admin.status;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.proto.GetUsage;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.TrashUsage;
import io.curvefs.proto.TrashedBytes;
import io.curvefs.slice.TrashUsageSums;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.ToLongFunction;

/**
 * The usage of a file system, summed over its Raft groups.
 *
 * @param groups the reply of each group to GET_USAGE
 */
public record UsageTotals(List<ReadReply> groups) {
  /** Covers an election, but does not hold up a command for a group that is down. */
  public static final Duration TIMEOUT = Duration.ofSeconds(8);

  /** Asks the groups of the routing's file system. */
  public static UsageTotals read(AdminClient client, Routing routing, GetUsage request)
      throws IOException {
    ReadRequest.Builder read = ReadRequest.newBuilder().setGetUsage(request);
    return new UsageTotals(List.copyOf(client.readAll(routing, read, TIMEOUT).values()));
  }

  private long sum(ToLongFunction<ReadReply> value) {
    return groups.stream().mapToLong(value).sum();
  }

  /** Returns the length of the files, including those in the trash. */
  public long bytes() {
    return sum(ReadReply::getUsedBytes);
  }

  public long inodes() {
    return sum(ReadReply::getUsedInodes);
  }

  public long trashBytes() {
    return sum(
        group -> group.getTrashedBytesList().stream().mapToLong(TrashedBytes::getBytes).sum());
  }

  public long trashInodes() {
    return sum(ReadReply::getTrashedInodes);
  }

  /** Returns the trash by owner, largest first, if requested. It omits what release 0.9 deleted. */
  public List<TrashUsage> trashUsers() {
    TrashUsageSums sums = new TrashUsageSums();
    groups.forEach(group -> group.getTrashUsersList().forEach(sums::add));
    return sums.byUser();
  }

  /** Returns the size of the deleted data that is kept for backups. */
  public long heldBytes() {
    return sum(ReadReply::getHeldBytes);
  }

  /** Counts the files and chunks whose data awaits its deletion, if all groups have reported it. */
  public OptionalLong garbage() {
    return groups.stream().allMatch(ReadReply::hasGarbageRows)
        ? OptionalLong.of(sum(ReadReply::getGarbageRows))
        : OptionalLong.empty();
  }

  /** Returns the age of the oldest data that exists only in a write-back journal, if requested. */
  public Duration pendingAge() {
    return Duration.ofMillis(
        groups.stream().mapToLong(ReadReply::getPendingMillis).max().orElse(0));
  }

  public JsonObject toJson() {
    return new JsonObject().with("used_bytes", bytes()).with("used_inodes", inodes());
  }
}
