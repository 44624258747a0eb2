package io.curvefs.runtime.fault;

import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Crash points in the life cycle of volume blocks, at which a process can be halted as if by
 * SIGKILL to test recovery. With {@code CURVEFS_DIE_AT=BLOCKS_RESERVED:3} in its environment, a
 * process halts the third time it reaches that point. If the variable holds a file path, points can
 * be armed at run time through a {@link CrashPointFile}. Without the variable, {@link #reached}
 * costs one comparison. Thread-safe.
 */
public enum CrashPoint {
  /** Blocks have been chosen for a client, but the reservation is not logged yet. */
  RESERVE_PLANNED(ProcessRole.METASERVER),
  /** The entry is applied, but the response has not been sent to the client. */
  RESERVE_APPLIED(ProcessRole.METASERVER),
  /** Blocks are about to be added to a file, but the commit is not logged yet. */
  COMMIT_PLANNED(ProcessRole.METASERVER),
  COMMIT_APPLIED(ProcessRole.METASERVER),
  /** A client's reserved blocks are about to be returned. */
  RETURN_PLANNED(ProcessRole.METASERVER),
  RETURN_APPLIED(ProcessRole.METASERVER),
  /** Blocks are about to be removed from a file by a truncate, a hole punch or an unlink. */
  FREE_PLANNED(ProcessRole.METASERVER),
  FREE_APPLIED(ProcessRole.METASERVER),
  /** A batch of the blocks of a deleted or truncated file is about to be quarantined. */
  RECLAIM_PLANNED(ProcessRole.METASERVER),
  RECLAIM_APPLIED(ProcessRole.METASERVER),
  /** Blocks whose quarantine has expired are about to be freed. */
  RELEASE_PLANNED(ProcessRole.METASERVER),
  RELEASE_APPLIED(ProcessRole.METASERVER),
  /** The reserved blocks of an expired session are about to be quarantined. */
  EXPIRE_PLANNED(ProcessRole.METASERVER),
  EXPIRE_APPLIED(ProcessRole.METASERVER),
  /** The coordinator has assigned a block group, but the Raft group does not hold it yet. */
  HOLD_PLANNED(ProcessRole.METASERVER),
  HOLD_APPLIED(ProcessRole.METASERVER),
  /** An empty block group is about to be returned to the coordinator. */
  DROP_PLANNED(ProcessRole.METASERVER),
  /** The Raft group has dropped the block group, but has not notified the coordinator. */
  DROP_APPLIED(ProcessRole.METASERVER),
  /** A Raft group is about to lend free blocks to another group. */
  LEND_PLANNED(ProcessRole.METASERVER),
  /** The blocks are lent, but the borrower has not received the response. */
  LEND_APPLIED(ProcessRole.METASERVER),
  /** The borrower is about to record the blocks that were lent to it. */
  BORROW_PLANNED(ProcessRole.METASERVER),
  BORROW_APPLIED(ProcessRole.METASERVER),
  /** The borrower is about to return borrowed blocks. */
  HAND_BACK_PLANNED(ProcessRole.METASERVER),
  /** The borrower has dropped the blocks, but has not notified the lender. */
  HAND_BACK_APPLIED(ProcessRole.METASERVER),
  END_LOAN_PLANNED(ProcessRole.METASERVER),
  END_LOAN_APPLIED(ProcessRole.METASERVER),

  /** A mount has been granted blocks and written to none of them. */
  BLOCKS_RESERVED(ProcessRole.CLIENT),
  /** Data has been written to a device but not flushed. */
  BLOCKS_WRITTEN(ProcessRole.CLIENT),
  /** Devices are flushed, nothing is committed. */
  DEVICES_FLUSHED(ProcessRole.CLIENT),
  /** The metaserver has committed, but the waiting caller has not been notified. */
  BLOCKS_COMMITTED(ProcessRole.CLIENT),
  /** Spare blocks have been returned. */
  BLOCKS_RETURNED(ProcessRole.CLIENT),
  /** A hole has been punched. */
  HOLE_PUNCHED(ProcessRole.CLIENT),
  /** The mount has received freed blocks to discard. */
  DISCARDS_HANDED(ProcessRole.CLIENT),
  /** Some blocks have been discarded, but the metaserver has not been notified. */
  BLOCKS_DISCARDED(ProcessRole.CLIENT);

  /**
   * The environment variable that arms a crash point. Its value is NAME, NAME:COUNT to halt when
   * the point is reached for the COUNT-th time, or a file path.
   */
  public static final String VARIABLE = "CURVEFS_DIE_AT";

  /** The exit status that a shell reports for a process killed by SIGKILL. */
  public static final int EXIT_STATUS = 137;

  /** The kind of process in which a point occurs. */
  public enum ProcessRole {
    METASERVER,
    CLIENT
  }

  private final ProcessRole role;

  CrashPoint(ProcessRole role) {
    this.role = role;
  }

  /** All points that processes of this kind pass. */
  public static List<CrashPoint> of(ProcessRole role) {
    return Arrays.stream(values()).filter(point -> point.role == role).toList();
  }

  /** Marks that the process has reached this point, and halts it if the point is armed. */
  public void reached() {
    if (TriggerHolder.TRIGGER != null && TriggerHolder.TRIGGER.shouldCrash(this)) {
      Runtime.getRuntime().halt(EXIT_STATUS);
    }
  }

  /**
   * Describes this process's armed crash point, for logging.
   *
   * @throws IllegalArgumentException if the environment variable is invalid
   */
  public static Optional<String> armed() {
    return Optional.ofNullable(parse(System.getenv(VARIABLE))).map(CrashTrigger::toString);
  }

  /** Lazily holds this process's crash trigger. */
  private static final class TriggerHolder {
    static final @Nullable CrashTrigger TRIGGER = parse(System.getenv(VARIABLE));
  }

  /** Decides when a process halts. Thread-safe. */
  interface CrashTrigger {
    /** Whether the process must halt now, at the given point. */
    boolean shouldCrash(CrashPoint at);
  }

  /** Triggers when one point is reached for the n-th time. */
  private static final class NthHitTrigger implements CrashTrigger {
    private final CrashPoint point;
    private final int count;
    private final AtomicInteger reached = new AtomicInteger();

    NthHitTrigger(CrashPoint point, int count) {
      this.point = point;
      this.count = count;
    }

    @Override
    public boolean shouldCrash(CrashPoint at) {
      return at == point && reached.incrementAndGet() == count;
    }

    @Override
    public String toString() {
      return point + ", time " + count;
    }
  }

  static @Nullable CrashTrigger parse(@Nullable String value) {
    if (value == null || value.isEmpty()) {
      return null;
    }
    if (value.contains("/")) {
      return new CrashPointFile(Path.of(value));
    }
    String[] parts = value.split(":", 2);
    try {
      int count = parts.length == 1 ? 1 : Integer.parseInt(parts[1]);
      if (count > 0) {
        return new NthHitTrigger(valueOf(parts[0].toUpperCase(Locale.ROOT)), count);
      }
    } catch (IllegalArgumentException e) {
      // reported below
    }
    throw new IllegalArgumentException(
        "%s=%s: use NAME, NAME:COUNT, or the path of a file, where NAME is one of %s"
            .formatted(
                VARIABLE,
                value,
                Arrays.stream(values()).map(Enum::name).collect(Collectors.joining(", "))));
  }
}
