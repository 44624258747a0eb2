package io.curvefs.admin.status;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.volume.HeldSpaceReport;
import io.curvefs.admin.volume.PoolSetUsage;
import io.curvefs.admin.volume.VolumeUsageClient;
import io.curvefs.posix.QuotaTotals;
import io.curvefs.proto.GetQuotas;
import io.curvefs.proto.GetUsage;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ListPending;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;
import java.util.TreeMap;

/**
 * What the data groups report about one file system.
 *
 * @param quotas the directories that have a quota
 * @param volumes the space of each pool set; empty for a file system in a bucket
 * @param lostFiles for each write-back journal that is not mounted, what it has not uploaded. Only
 *     the oldest 1,024 pending files of each group are examined
 */
public record FileSystemDetails(
    UsageTotals usage,
    List<QuotaUse> quotas,
    List<PoolSetUsage> volumes,
    HeldSpaceReport heldSpace,
    Map<JournalLocation, LostData> lostFiles) {
  /** Where a write-back journal was last mounted. */
  public record JournalLocation(String host, String mountPoint) {
    @Override
    public String toString() {
      return host + ":" + mountPoint;
    }
  }

  /**
   * Write-back data that was not uploaded.
   *
   * @param bytes by how much it extends its files. The metaservers do not know the size of
   *     overwrites
   */
  public record LostData(long files, long bytes) {
    LostData plus(LostData other) {
      return new LostData(files + other.files, bytes + other.bytes);
    }
  }

  /** Asks the groups of the routing's file system. */
  static FileSystemDetails read(AdminClient client, Routing routing) throws IOException {
    UsageTotals usage =
        UsageTotals.read(
            client,
            routing,
            GetUsage.newBuilder().setPending(true).setGarbage(true).setTrashUsers(true).build());
    ReadRequest.Builder quotas =
        ReadRequest.newBuilder().setGetQuotas(GetQuotas.getDefaultInstance());
    return new FileSystemDetails(
        usage,
        List.copyOf(QuotaTotals.of(readAll(client, routing, quotas)).values()),
        routing.getFileSystem().hasVolumeStorage()
            ? new VolumeUsageClient(client, routing).sums()
            : List.of(),
        HeldSpaceReport.of(client, routing, UsageTotals.TIMEOUT),
        usage.pendingAge().isZero() ? Map.of() : lostFiles(client, routing));
  }

  private static List<ReadReply> readAll(
      AdminClient client, Routing routing, ReadRequest.Builder request) throws IOException {
    return List.copyOf(client.readAll(routing, request, UsageTotals.TIMEOUT).values());
  }

  private static Map<JournalLocation, LostData> lostFiles(AdminClient client, Routing routing)
      throws IOException {
    Map<JournalLocation, LostData> files =
        new TreeMap<>(Comparator.comparing(JournalLocation::toString));
    ReadRequest.Builder request =
        ReadRequest.newBuilder().setListPending(ListPending.getDefaultInstance());
    for (ReadReply page : readAll(client, routing, request)) {
      for (Inode file : page.getInodesList()) {
        for (PendingWrite mark : file.getPendingList()) {
          if (file.getNlink() > 0 && page.getLostWritersList().contains(mark.getWriter())) {
            files.merge(
                new JournalLocation(mark.getHost(), mark.getMountPoint()),
                new LostData(1, Math.max(0, mark.getLength() - file.getLength())),
                LostData::plus);
          }
        }
      }
    }
    return files;
  }

  /** Returns the greatest fullness of any quota, unless there is none. */
  public OptionalDouble fullestQuota() {
    return quotas.stream().mapToDouble(QuotaTotals::fullness).max();
  }
}
