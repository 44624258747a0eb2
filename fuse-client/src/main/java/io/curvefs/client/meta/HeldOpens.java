package io.curvefs.client.meta;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.proto.OpenInode;
import io.curvefs.rpc.Deadline;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the files that this mount has open, for reporting to the metaservers, which retain a file
 * that is unlinked while open. Closes are reported with the next heartbeat. Opens are numbered, so
 * a delayed close report cannot cancel a later open. A file opened from the cache is reported with
 * the next heartbeat if it is still open then. Thread-safe.
 */
final class HeldOpens {
  private static final class State {
    int handles;
    long lastNumber;

    /** Whether a metaserver may know of the open, so that the close must be reported. */
    boolean mayBeKnown;
  }

  @GuardedBy("this")
  private final Map<InodeId, State> open = new HashMap<>();

  @GuardedBy("this")
  private final Map<InodeId, Long> closed = new HashMap<>();

  @GuardedBy("this")
  private long lastNumber;

  /** Files in {@link #open} that may not have been reported to the metaservers. */
  @GuardedBy("this")
  private final Set<InodeId> untold = new HashSet<>();

  /** The number of in-flight requests that remove directory entries. */
  @GuardedBy("this")
  private int removals;

  /** The number of in-flight reports of open files. */
  @GuardedBy("this")
  private int telling;

  /** Whether a report of closes is in flight. */
  @GuardedBy("this")
  private boolean closing;

  @GuardedBy("this")
  private long closingsEnded;

  /** The numbers of in-flight opens, which the metaserver may already have recorded. */
  @GuardedBy("this")
  private final TreeSet<Long> asking = new TreeSet<>();

  /**
   * The last open number at the latest call of {@link #whole}, whose result omits the opens in
   * {@link #asking}.
   */
  @GuardedBy("this")
  private long lastInWhole;

  /**
   * Allocates a number for an open request that is about to be sent. Must be followed by {@link
   * #answered}.
   */
  synchronized long next() {
    asking.add(++lastNumber);
    return lastNumber;
  }

  /**
   * Completes the open with this number, which has either failed or been recorded by {@link
   * #opened}.
   */
  synchronized void answered(long number) {
    asking.remove(number);
  }

  /**
   * Records a successful open. If a new leader has since requested a full report, a former leader
   * granted the open and it must be reported again.
   */
  synchronized void opened(InodeId inode, long number) {
    State state = open.computeIfAbsent(inode, i -> new State());
    state.handles++;
    // A later open may have been closed before this response arrived; reporting that close would
    // also close this open.
    Long closedSince = closed.remove(inode);
    long last = closedSince == null ? number : Math.max(number, closedSince);
    state.lastNumber = Math.max(state.lastNumber, last);
    state.mayBeKnown = true;
    if (number <= lastInWhole) {
      untold.add(inode);
    } else {
      untold.remove(inode);
    }
  }

  /**
   * Marks the start of a removal of directory entries. Only the metaservers can determine which
   * files survive it.
   */
  synchronized void removing() {
    removals++;
  }

  /** Marks the end of a removal. Must follow each {@link #removing}. */
  synchronized void removed() {
    removals--;
  }

  /**
   * Records an open locally, without a request to the metaservers.
   *
   * @return false if the caller must send an open request instead
   */
  synchronized boolean hold(InodeId inode) {
    State state = open.get(inode);
    if (state == null && removals > 0) {
      return false;
    }
    if (state == null) {
      state = new State();
      state.lastNumber = ++lastNumber;
      open.put(inode, state);
      untold.add(inode);
    }
    state.handles++;
    return true;
  }

  synchronized void close(InodeId inode) {
    State state = open.get(inode);
    if (state != null && --state.handles == 0) {
      open.remove(inode);
      untold.remove(inode);
      if (state.mayBeKnown) {
        closed.merge(inode, state.lastNumber, Math::max);
      }
    }
  }

  /** All open files, and the open number up to which the list is complete. */
  record Whole(List<OpenInode> opened, long upTo) {}

  synchronized Whole whole() {
    List<OpenInode> opened = new ArrayList<>();
    open.forEach((inode, state) -> opened.add(tell(inode, state)));
    lastInWhole = lastNumber;
    return new Whole(opened, asking.isEmpty() ? lastNumber : asking.first() - 1);
  }

  /**
   * Marks the start of a full report built by {@link #whole}. Must be followed by {@link
   * #toldWhole}.
   */
  synchronized void tellWhole() {
    telling++;
  }

  synchronized void toldWhole() {
    telling--;
  }

  /**
   * Removes and returns the unreported closes. Returns none while a report of opens is in flight,
   * because a close must not overtake it. Holds back closes numbered after an in-flight open, which
   * may be for the same file.
   */
  synchronized List<OpenInode> takeClosed() {
    if (telling > 0) {
      return List.of();
    }
    long first = asking.isEmpty() ? Long.MAX_VALUE : asking.first();
    List<OpenInode> taken = new ArrayList<>();
    closed.forEach(
        (inode, number) -> {
          if (number < first) {
            taken.add(message(inode, number));
          }
        });
    closed.values().removeIf(number -> number < first);
    closing = !taken.isEmpty();
    return taken;
  }

  /** Marks the report of closes as completed or failed. Must follow each {@link #takeClosed}. */
  synchronized void closesTold() {
    if (closing) {
      closing = false;
      closingsEnded++;
      notifyAll();
    }
  }

  /** Returns the number of close reports that have completed or failed. */
  synchronized long closingsEnded() {
    return closingsEnded;
  }

  /**
   * Waits until the closes so far have been reported or the deadline expires. Does not wait for
   * later closes.
   */
  synchronized void awaitClosesTold(Deadline deadline) throws InterruptedException {
    long awaited = closingsEnded + (closing ? 1 : 0) + (closed.isEmpty() ? 0 : 1);
    while (closingsEnded < awaited && hasClosed() && deadline.left().toMillis() > 0) {
      TimeUnit.MILLISECONDS.timedWait(this, deadline.left().toMillis());
    }
  }

  /** Whether the metaservers may still consider a closed file open. */
  synchronized boolean hasClosed() {
    return closing || !closed.isEmpty();
  }

  /** Whether the file is open but may not have been reported to the metaservers. */
  synchronized boolean isUntold(@Nullable InodeId inode) {
    return inode != null && untold.contains(inode);
  }

  synchronized boolean hasUntold() {
    return !untold.isEmpty();
  }

  /** Starts a report and returns all unreported opens. Must be followed by {@link #told}. */
  synchronized List<OpenInode> tellHeld() {
    telling++;
    List<OpenInode> held = new ArrayList<>();
    for (InodeId inode : untold) {
      State state = open.get(inode);
      if (state != null) {
        held.add(tell(inode, state));
      }
    }
    return held;
  }

  /**
   * Ends a report of opens.
   *
   * @param known the opens from {@link #tellHeld} that the metaservers acknowledged
   */
  synchronized void told(Collection<OpenInode> known) {
    telling--;
    for (OpenInode told : known) {
      InodeId inode = new InodeId(told.getInode());
      State state = open.get(inode);
      if (state != null && state.lastNumber == told.getNumber()) {
        untold.remove(inode);
      }
    }
  }

  /** Requeues closes whose report failed. */
  synchronized void closedUntold(List<OpenInode> closes) {
    for (OpenInode inode : closes) {
      closed.merge(new InodeId(inode.getInode()), inode.getNumber(), Math::max);
    }
  }

  private static OpenInode tell(InodeId inode, State state) {
    state.mayBeKnown = true;
    return message(inode, state.lastNumber);
  }

  private static OpenInode message(InodeId inode, long number) {
    return OpenInode.newBuilder().setInode(inode.value()).setNumber(number).build();
  }
}
