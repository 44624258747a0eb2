package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.TransactionId;
import java.util.BitSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;

/**
 * The transactions that a replica has seen commit as a participant. A late delivery of a PREPARE
 * must not prepare one of them again: its home may still have the decision, so it would be applied
 * twice. It likewise remembers the file systems that were dropped, whose partitions a late
 * CREATE_PARTITION must not bring back.
 *
 * <p>To bound the memory, a transaction also counts as committed if it is far older than one that
 * has, or from an earlier term of the same home. That is safe, because a refused PREPARE only makes
 * the driver start a new transaction. Thread-safe.
 *
 * <p>A replica does not know the commits from before the replica's start, which no message in
 * flight can follow, and those that it skipped by installing a Raft snapshot.
 */
public final class CommittedTransactions {
  static final int WINDOW = 1 << 14;

  @GuardedBy("this")
  private final Map<Integer, Window> byHomeGroup = new HashMap<>();

  /** Their ids are never reused. */
  @GuardedBy("this")
  private final Set<Integer> droppedFileSystems = new HashSet<>();

  /** One bit for each of the last {@link #WINDOW} transaction numbers of one term. */
  private static final class Window {
    private final long term;
    private final BitSet committed = new BitSet(WINDOW);
    private long highest;

    Window(long term) {
      this.term = term;
    }

    void add(long number) {
      for (long passed = Math.max(highest, number - WINDOW) + 1; passed < number; passed++) {
        committed.clear(bit(passed));
      }
      highest = Math.max(highest, number);
      if (number > highest - WINDOW) {
        committed.set(bit(number));
      }
    }

    boolean mayContain(long number) {
      return number <= highest - WINDOW || (number <= highest && committed.get(bit(number)));
    }

    private static int bit(long number) {
      return Math.floorMod(number, WINDOW);
    }
  }

  /**
   * Notes a FINISH or a drop. A leader calls this before it proposes an entry, and every replica
   * when it applies one, so that a later leader knows it too.
   */
  public void record(LogEntry entry) {
    if (entry.hasFinish() && entry.getFinish().getCommit()) {
      add(entry.getFinish().getId());
    } else if (entry.hasDropFileSystem()) {
      addDropped(entry.getDropFileSystem().getFileSystem());
    }
  }

  private synchronized void addDropped(int fileSystem) {
    droppedFileSystems.add(fileSystem);
  }

  /** Like {@link #unlessCommitted}, for an entry that must precede the drop of a file system. */
  synchronized <T> T unlessDropped(int fileSystem, Supplier<T> propose, T refusal) {
    return droppedFileSystems.contains(fileSystem) ? refusal : propose.get();
  }

  private synchronized void add(TransactionId id) {
    Window window = byHomeGroup.get(id.getHomeGroup());
    if (window == null || window.term < id.getTerm()) {
      window = new Window(id.getTerm());
      byHomeGroup.put(id.getHomeGroup(), window);
    }
    if (window.term == id.getTerm()) {
      window.add(id.getNumber());
    }
  }

  /**
   * Proposes a PREPARE unless its transaction may have committed. The lock ensures that the entry
   * precedes the transaction's FINISH in the log.
   *
   * @param propose must not block
   */
  synchronized <T> T unlessCommitted(TransactionId id, Supplier<T> propose, T refusal) {
    Window window = byHomeGroup.get(id.getHomeGroup());
    boolean mayHaveCommitted =
        window != null
            && (id.getTerm() < window.term
                || (id.getTerm() == window.term && window.mayContain(id.getNumber())));
    return mayHaveCommitted ? refusal : propose.get();
  }
}
