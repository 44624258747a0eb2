package io.curvefs.metaserver.hold;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.BackupReferences;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.CompleteHold;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.HoldChange;
import io.curvefs.proto.HoldsReply;
import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.PlaceHold;
import io.curvefs.proto.RenewHold;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.random.RandomGenerator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the objects of one backup from being deleted. Call {@link #begin} before taking the view,
 * {@link #observe} with its rows, {@link #complete} before publishing the backup, and {@link
 * #markPublished} afterwards. After a crash at any point, the newest published backup then still
 * has its hold. Renews its holds in the background. Only {@link #close} may be called concurrently.
 */
public final class BackupHolds implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(BackupHolds.class);
  private static final int RENEWAL_SECONDS = 10;

  /** Half an hour. A backup that hangs, as on a dead NFS server, then lets its holds expire. */
  static final int IDLE_RENEWALS_MAX = 180;

  private final CoordinatorCall coordinator;
  private final Map<Integer, BackupSliceFilter> filters = new HashMap<>();

  /** The ids of the open holds, by file system. */
  private final Map<Integer, Long> open = new ConcurrentHashMap<>();

  private final Map<Integer, Long> completed = new HashMap<>();
  private final AtomicInteger idleRenewals = new AtomicInteger();

  private final ScheduledExecutorService renewals;
  private final RandomGenerator random;

  /** Sends a request to the coordinator and waits for a bounded time. Thread-safe; may retry. */
  @FunctionalInterface
  public interface CoordinatorCall {
    CoordinateReply call(CoordinateRequest.Builder request) throws IOException;
  }

  private BackupHolds(Scheduler scheduler, CoordinatorCall coordinator) {
    this.renewals = scheduler.newScheduledPool("hold-renewal", 1);
    this.random = scheduler.random();
    this.coordinator = coordinator;
  }

  /**
   * Suspends the garbage collection of file systems.
   *
   * @throws ErrorCodeException BAD_REQUEST or WRONG_STATE if a metaserver does not support holds
   */
  @SuppressWarnings("FutureReturnValueIgnored") // close() ends the renewals
  public static BackupHolds begin(
      Scheduler scheduler,
      CoordinatorCall coordinator,
      ObjectHold.Kind kind,
      List<FileSystem> fileSystems)
      throws IOException {
    BackupHolds holds = new BackupHolds(scheduler, coordinator);
    try {
      holds.renewals.scheduleWithFixedDelay(
          holds::renew, RENEWAL_SECONDS, RENEWAL_SECONDS, TimeUnit.SECONDS);
      for (FileSystem fileSystem : fileSystems) {
        holds.place(fileSystem.getId(), kind);
      }
      return holds;
    } catch (IOException | RuntimeException e) {
      holds.close();
      throw e;
    }
  }

  private void place(int fileSystem, ObjectHold.Kind kind) throws IOException {
    PlaceHold.Builder place = PlaceHold.newBuilder().setKind(kind).setNonce(random.nextLong());
    HoldsReply placed = change(fileSystem, HoldChange.newBuilder().setPlace(place));
    open.put(fileSystem, placed.getId());
    filters.put(
        fileSystem, new BackupSliceFilter(placed.getNextSession(), placed.getLiveSessionsList()));
  }

  /**
   * Notes what rows of the view refer to. It must see every chunk row of the file systems and each
   * group's {@link RowKeys#appliedIndex} row, in any order, and ignores other rows.
   */
  public void observe(int group, List<BackupRow> rows) {
    idleRenewals.set(0);
    byte chunks = RowKeys.chunks()[0];
    byte applied = RowKeys.appliedIndex()[0];
    for (BackupRow each : rows) {
      byte table = each.getKey().byteAt(0);
      if (table == applied) {
        filters.values().forEach(filter -> filter.observe(group, toRow(each)));
      } else if (table == chunks) {
        Row row = toRow(each);
        BackupSliceFilter filter = filters.get(RowKeys.fileSystemOf(row.key()));
        if (filter != null) {
          filter.observe(group, row);
        }
      }
    }
  }

  /** Notes a chunk row of another cluster's backup, from which the file system was recovered. */
  public void observeChunk(int fileSystem, Row chunk) {
    idleRenewals.set(0);
    Objects.requireNonNull(filters.get(fileSystem)).observe(0, chunk);
  }

  /** Returns the id of a file system's open hold, or 0 if the file system has been deleted. */
  public long idOf(int fileSystem) {
    return open.getOrDefault(fileSystem, 0L);
  }

  private static Row toRow(BackupRow row) {
    return new Row(row.getKey().toByteArray(), row.getValue().toByteArray());
  }

  void renew() {
    if (idleRenewals.incrementAndGet() > IDLE_RENEWALS_MAX) {
      return;
    }
    try {
      for (Map.Entry<Integer, Long> hold : open.entrySet()) {
        call(
            CoordinateRequest.newBuilder()
                .setRenewHold(
                    RenewHold.newBuilder().setFileSystem(hold.getKey()).setId(hold.getValue())));
      }
    } catch (IOException | RuntimeException e) {
      log.debug("cannot renew the hold of a backup: {}", e.toString());
    }
  }

  /**
   * Resumes garbage collection, except for the backup's objects. The holds need no more renewals.
   *
   * @throws ErrorCodeException CHANGED if a hold has expired, so that objects may be missing
   */
  public void complete() throws IOException {
    for (Map.Entry<Integer, Long> hold : open.entrySet()) {
      BackupReferences references =
          Objects.requireNonNull(filters.get(hold.getKey())).toReferences();
      change(
          hold.getKey(),
          HoldChange.newBuilder()
              .setComplete(
                  CompleteHold.newBuilder().setId(hold.getValue()).setReferences(references)));
    }
    completed.putAll(open);
    open.clear();
  }

  /** Records the backup's time and releases older backups. */
  public void markPublished() throws IOException {
    for (Map.Entry<Integer, Long> hold : completed.entrySet()) {
      change(hold.getKey(), HoldChange.newBuilder().setPublished(hold.getValue()));
    }
  }

  private HoldsReply change(int fileSystem, HoldChange.Builder change) throws IOException {
    return call(CoordinateRequest.newBuilder().setChangeHolds(change.setFileSystem(fileSystem)));
  }

  private HoldsReply call(CoordinateRequest.Builder request) throws IOException {
    try {
      return coordinator.call(request).getHolds();
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.NO_SUCH_FILE_SYSTEM) {
        return HoldsReply.getDefaultInstance(); // deleted meanwhile; the others are still backed up
      }
      throw e;
    }
  }

  /** Cancels the holds that were not completed. */
  @Override
  public void close() {
    renewals.shutdownNow();
    try {
      for (Map.Entry<Integer, Long> hold : open.entrySet()) {
        change(hold.getKey(), HoldChange.newBuilder().setCancel(hold.getValue()));
      }
    } catch (IOException e) {
      log.debug("cannot cancel the hold of a backup, which will expire: {}", e.toString());
    }
  }
}
