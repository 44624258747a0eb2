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
 * What this mount holds open, as the metaservers are to know it: they keep a file that is unlinked
 * meanwhile. A close is told with the next beat; a close that overtakes a later open does not undo
 * it, because opens are numbered. What is only held, without having asked, is told with the next
 * beat, if it is still open then. Thread-safe.
 */
final class HeldOpens {
  private static final class State {
    int handles;
    long lastNumber;

    /** Whether a metaserver may have heard of it, and is to hear of its end. */
    boolean mayBeKnown;
  }

  @GuardedBy("this")
  private final Map<InodeId, State> open = new HashMap<>();

  @GuardedBy("this")
  private final Map<InodeId, Long> closed = new HashMap<>();

  @GuardedBy("this")
  private long lastNumber;

  /** Files in {@link #open} that the metaservers may not know of. */
  @GuardedBy("this")
  private final Set<InodeId> untold = new HashSet<>();

  /** Removals of names under way. */
  @GuardedBy("this")
  private int removals;

  /** Messages under way that tell of those. */
  @GuardedBy("this")
  private int telling;

  /** Whether a message with closes is under way. */
  @GuardedBy("this")
  private boolean closing;

  @GuardedBy("this")
  private long closingsEnded;

  /** Opens whose answers have not come yet: the metaserver may know more than we do. */
  @GuardedBy("this")
  private final TreeSet<Long> asking = new TreeSet<>();

  /**
   * Number of the last open when {@link #whole} was last called, which leaves out {@link #asking}.
   */
  @GuardedBy("this")
  private long lastInWhole;

  /** A number for an open that is about to be asked for; {@link #answered} follows. */
  synchronized long next() {
    asking.add(++lastNumber);
    return lastNumber;
  }

  /** The open with this number was refused, or is {@link #opened} now. */
  synchronized void answered(long number) {
    asking.remove(number);
  }

  /** The open with this number was granted; by a former leader, if a new one has asked since. */
  synchronized void opened(InodeId inode, long number) {
    State state = open.computeIfAbsent(inode, i -> new State());
    state.handles++;
    // A later open may have come and gone before this one's answer: its close would end this too.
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

  /** This mount is going to remove names: only the metaservers can tell whose files stay. */
  synchronized void removing() {
    removals++;
  }

  /** After each {@link #removing}. */
  synchronized void removed() {
    removals--;
  }

  /**
   * Holds open what the metaservers may not know to be.
   *
   * @return false: ask them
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

  /** Everything held open, and the number up to which that is all. */
  record Whole(List<OpenInode> opened, long upTo) {}

  synchronized Whole whole() {
    List<OpenInode> opened = new ArrayList<>();
    open.forEach((inode, state) -> opened.add(tell(inode, state)));
    lastInWhole = lastNumber;
    return new Whole(opened, asking.isEmpty() ? lastNumber : asking.first() - 1);
  }

  /** Everything is about to be told, by {@link #whole}; {@link #toldWhole} follows. */
  synchronized void tellWhole() {
    telling++;
  }

  synchronized void toldWhole() {
    telling--;
  }

  /**
   * Closes that have not been told yet; they count as told from now on. None while opens are being
   * told, which a close must not overtake; nor those behind an open whose answer has not come,
   * which may be of the same file.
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

  /** After each {@link #takeClosed}: its message has been answered, or has failed. */
  synchronized void closesTold() {
    if (closing) {
      closing = false;
      closingsEnded++;
      notifyAll();
    }
  }

  /** How many messages with closes have ended. */
  synchronized long closingsEnded() {
    return closingsEnded;
  }

  /** Waits until the closes up to now have been told, or the deadline; not for later ones. */
  synchronized void awaitClosesTold(Deadline deadline) throws InterruptedException {
    long awaited = closingsEnded + (closing ? 1 : 0) + (closed.isEmpty() ? 0 : 1);
    while (closingsEnded < awaited && hasClosed() && deadline.left().toMillis() > 0) {
      TimeUnit.MILLISECONDS.timedWait(this, deadline.left().toMillis());
    }
  }

  /** Whether the metaservers may take files for open that are closed. */
  synchronized boolean hasClosed() {
    return closing || !closed.isEmpty();
  }

  /** Whether the file is open, and the metaservers may not know. */
  synchronized boolean isUntold(@Nullable InodeId inode) {
    return inode != null && untold.contains(inode);
  }

  synchronized boolean hasUntold() {
    return !untold.isEmpty();
  }

  /** All that the metaservers may not know to be open, to be told now; {@link #told} follows. */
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
   * @param known those of what {@link #tellHeld} gave that the metaservers know now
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

  /** Telling of these closes failed. */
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
