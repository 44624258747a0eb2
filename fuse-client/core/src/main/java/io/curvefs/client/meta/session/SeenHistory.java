package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.HistoryPosition;
import io.curvefs.slice.PendingWrites;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The latest position that a mount has seen in each Raft group. It survives the worker, as the
 * kernel's inode numbers do. Thread-safe.
 *
 * <p>Invariant: <b>a mount continues after the loss of a state that it has seen only if the file
 * system has begun a new era.</b> An era is a value of {@code FileSystem.restored_millis}, and each
 * skips the ids of the earlier ones.
 */
final class SeenHistory {
  private static final Logger log = LoggerFactory.getLogger(SeenHistory.class);

  static final String LOST_MESSAGE =
      "the metaservers have returned to an earlier state than this mount has seen: stop them, run"
          + " 'curvefs cluster rebuild', and only then mount it again";

  /** The words of {@link RecordKind#ERA}. */
  private static final int RESTORED_MILLIS = 0;

  private static final int IS_LOST = 1;

  /** The words of {@link RecordKind#SEEN_POSITION}. */
  private static final int GROUP = 0;

  private static final int INDEX = 1;
  private static final int TENURE = 2;

  /** The positions of one era. A response counts only for the era in which it was requested. */
  static final class Era {
    private final long restoredMillis;
    private final Map<Integer, HistoryPosition> positions = new ConcurrentHashMap<>();

    private Era(long restoredMillis) {
      this.restoredMillis = restoredMillis;
    }

    HistoryPosition position(int group) {
      return positions.getOrDefault(group, HistoryPosition.getDefaultInstance());
    }

    /** Several restores can have this value, until their first session. */
    private boolean isUndated() {
      return restoredMillis == PendingWrites.NOT_MOUNTED_YET;
    }
  }

  private final MountState state;
  private final StateRecord saved;
  private final Runnable onLost;
  private volatile Era era;
  private volatile boolean isLost;

  @GuardedBy("this")
  private final Map<Integer, StateRecord> savedPositions = new HashMap<>();

  /**
   * The date of the latest era that has one. Dates tell a new era from a former one, because the
   * mount has not seen the eras before its start.
   */
  @GuardedBy("this")
  private long latestDate;

  /** The id of the file system in the first routing; 0 until then. */
  @GuardedBy("this")
  private int fileSystem;

  @GuardedBy("this")
  private long routingRequests;

  /** The responses to requests up to this one may be from before the current era. */
  @GuardedBy("this")
  private long lastEarlierRequest;

  /**
   * @param onLost drops what the mount has cached; it must not wait for a request
   */
  SeenHistory(MountState state, Runnable onLost) {
    this.state = state;
    this.onLost = onLost;
    this.saved = state.inheritOrAdd(RecordKind.ERA);
    this.isLost = saved.get(IS_LOST) != 0;
    this.era = new Era(saved.get(RESTORED_MILLIS));
    this.latestDate = era.isUndated() ? 0 : era.restoredMillis;
    for (StateRecord record : state.inherited(RecordKind.SEEN_POSITION)) {
      int group = (int) record.get(GROUP);
      savedPositions.put(group, record);
      if (record.get(INDEX) != 0) {
        era.positions.put(
            group,
            HistoryPosition.newBuilder()
                .setGroup(group)
                .setIndex(record.get(INDEX))
                .setTenure(record.get(TENURE))
                .build());
      }
    }
  }

  Era era() {
    return era;
  }

  boolean isLost() {
    return isLost;
  }

  /** Has the code with which a mount fails its calls instead of waiting. */
  static ErrorCodeException lostError() {
    return new ErrorCodeException(ErrorCode.NO_SUCH_FILE_SYSTEM, LOST_MESSAGE);
  }

  void record(Era requestedIn, HistoryPosition position) {
    if (position.getIndex() > requestedIn.position(position.getGroup()).getIndex()) {
      advance(requestedIn, position);
    }
  }

  private synchronized void advance(Era requestedIn, HistoryPosition position) {
    int group = position.getGroup();
    if (requestedIn.equals(era) && position.getIndex() > era.position(group).getIndex()) {
      era.positions.put(group, position);
      StateRecord record =
          savedPositions.computeIfAbsent(
              group, absent -> state.add(RecordKind.SEEN_POSITION, group));
      if (record.get(TENURE) != position.getTenure()) {
        record.set(INDEX, 0); // a crash must not leave the index with another tenure
        record.set(TENURE, position.getTenure());
      }
      record.set(INDEX, position.getIndex());
    }
  }

  synchronized long nextRoutingRequest() {
    return ++routingRequests;
  }

  /** Follows the era of a routing, unless the response is a late one. */
  void onRouting(long request, FileSystem row) {
    if (!tryFollow(request, row)) {
      lose("the file system is in a state from before its last restore or rebuild");
    }
  }

  private synchronized boolean tryFollow(long request, FileSystem row) {
    if (fileSystem == 0) {
      fileSystem = row.getId();
    }
    long restored = row.getRestoredMillis();
    boolean isLate = request <= lastEarlierRequest;
    if (row.getId() != fileSystem || restored == era.restoredMillis) {
      return true;
    }
    if (restored <= latestDate) {
      return isLate;
    }
    if (!isLate || era.isUndated()) {
      begin(restored);
    }
    return true;
  }

  @GuardedBy("this")
  private void begin(long restoredMillis) {
    savedPositions.values().forEach(StateRecord::remove);
    savedPositions.clear();
    saved.set(RESTORED_MILLIS, restoredMillis);
    era = new Era(restoredMillis);
    if (!era.isUndated()) {
      latestDate = restoredMillis;
    }
    lastEarlierRequest = routingRequests;
  }

  /** Judges a leader's refusal, once {@link #onRouting} has had a routing from after it. */
  void onRefusal(Era requestedIn, String reason) {
    synchronized (this) {
      if (!requestedIn.equals(era)) {
        return;
      }
      if (era.isUndated()) {
        begin(era.restoredMillis);
        return;
      }
    }
    lose(reason);
  }

  /** Makes all later requests fail. */
  void lose(String reason) {
    synchronized (this) {
      if (isLost) {
        return;
      }
      isLost = true;
      saved.set(IS_LOST, 1);
    }
    log.error(
        "the metaservers have returned to an earlier state than this mount has seen ({}), as after the restore of a disk snapshot."
            + " Its inode numbers may now denote other files, so its calls fail until you mount it again;"
            + " see 'Rolling back the metadata' in docs/operating/backup.md",
        reason);
    onLost.run();
  }
}
