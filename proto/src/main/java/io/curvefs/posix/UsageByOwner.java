package io.curvefs.posix;

import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SumUsage;
import io.curvefs.proto.UsageRecord;
import io.curvefs.slice.PendingWrites;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Adds up files for {@code curvefs summary}, in a metaserver or a client. Not thread-safe. */
public final class UsageByOwner {
  private final SumUsage rule;
  private final Map<Integer, UsageRecord.Builder> sums = new HashMap<>();

  public UsageByOwner(SumUsage rule) {
    this.rule = rule;
  }

  /**
   * Adds with saturation, because the lengths of a few hundred sparse files can overflow a long.
   */
  public static long saturatedAdd(long one, long other) {
    return one + other < 0 ? Long.MAX_VALUE : one + other;
  }

  /** Counts an inode that is no directory. */
  public void add(Inode file) {
    UsageRecord.Builder sum = sumOf(file);
    sum.setFiles(sum.getFiles() + 1);
    if (file.getType() == FileType.REGULAR) {
      long length = PendingWrites.visibleLength(file);
      sum.setBytes(saturatedAdd(sum.getBytes(), length));
      sum.setAllocatedBytes(sum.getAllocatedBytes() + file.getAllocated());
      if (isUnread(file)) {
        sum.setUnreadFiles(sum.getUnreadFiles() + 1);
        sum.setUnreadBytes(saturatedAdd(sum.getUnreadBytes(), length));
      }
    }
  }

  public void addImported(Inode file, long bytes) {
    UsageRecord.Builder sum = sumOf(file);
    sum.setImportedBytes(sum.getImportedBytes() + bytes);
  }

  private UsageRecord.Builder sumOf(Inode file) {
    return sums.computeIfAbsent(file.getUid(), uid -> UsageRecord.newBuilder().setUid(uid));
  }

  /** Reads of snapshots are not recorded, so their files never count. */
  private boolean isUnread(Inode file) {
    return file.getMtime().getSeconds() < rule.getUnreadBefore()
        && !file.getExtras().hasSnapshot()
        && AccessTimes.shown(file, rule.getReadsTrackedSince()).getAtime().getSeconds()
            < rule.getUnreadBefore();
  }

  /** Returns one record for each owner, without a path. */
  public List<UsageRecord> records() {
    return sums.values().stream().map(UsageRecord.Builder::build).toList();
  }
}
