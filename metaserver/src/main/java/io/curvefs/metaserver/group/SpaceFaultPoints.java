package io.curvefs.metaserver.group;

import io.curvefs.proto.Effect;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.fault.CrashPoint;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The {@link CrashPoint}s passed by log entries that change block ownership. */
enum SpaceFaultPoints {
  RESERVE(CrashPoint.RESERVE_PLANNED, CrashPoint.RESERVE_APPLIED),
  COMMIT(CrashPoint.COMMIT_PLANNED, CrashPoint.COMMIT_APPLIED),
  RETURN(CrashPoint.RETURN_PLANNED, CrashPoint.RETURN_APPLIED),
  FREE(CrashPoint.FREE_PLANNED, CrashPoint.FREE_APPLIED),
  RECLAIM(CrashPoint.RECLAIM_PLANNED, CrashPoint.RECLAIM_APPLIED),
  RELEASE(CrashPoint.RELEASE_PLANNED, CrashPoint.RELEASE_APPLIED),
  EXPIRE(CrashPoint.EXPIRE_PLANNED, CrashPoint.EXPIRE_APPLIED),
  HOLD(CrashPoint.HOLD_PLANNED, CrashPoint.HOLD_APPLIED),
  DROP(CrashPoint.DROP_PLANNED, CrashPoint.DROP_APPLIED),
  LEND(CrashPoint.LEND_PLANNED, CrashPoint.LEND_APPLIED),
  BORROW(CrashPoint.BORROW_PLANNED, CrashPoint.BORROW_APPLIED),
  HAND_BACK(CrashPoint.HAND_BACK_PLANNED, CrashPoint.HAND_BACK_APPLIED),
  END_LOAN(CrashPoint.END_LOAN_PLANNED, CrashPoint.END_LOAN_APPLIED);

  final CrashPoint planned;
  final CrashPoint applied;

  SpaceFaultPoints(CrashPoint planned, CrashPoint applied) {
    this.planned = planned;
    this.applied = applied;
  }

  /** Returns the entry's fault points, or null if it does not change block ownership. */
  static @Nullable SpaceFaultPoints of(LogEntry entry) {
    return switch (entry.getBodyCase()) {
      case MUTATION -> ofFirst(entry.getMutation().getEffectsList());
      case FREE_CHUNKS, FREE_TRUNCATED_CHUNKS -> RECLAIM;
      case RELEASE_QUARANTINE -> RELEASE;
      case EXPIRE_SESSION -> EXPIRE;
      case HOLD_BLOCK_GROUPS -> HOLD;
      case DROP_BLOCK_GROUPS -> DROP;
      case LEND_BLOCKS -> LEND;
      case BORROW_BLOCKS -> BORROW;
      case RETURN_BORROWED -> HAND_BACK;
      case END_LOANS -> END_LOAN;
      default -> null;
    };
  }

  private static @Nullable SpaceFaultPoints ofFirst(List<Effect> effects) {
    for (Effect effect : effects) {
      SpaceFaultPoints faults = of(effect);
      if (faults != null) {
        return faults;
      }
    }
    return null;
  }

  private static @Nullable SpaceFaultPoints of(Effect effect) {
    return switch (effect.getKindCase()) {
      case RESERVE_BLOCKS -> RESERVE;
      case COMMIT_BLOCKS -> COMMIT;
      case RETURN_BLOCKS -> RETURN;
      case PUNCH_HOLE -> FREE;
      case SET_ATTRIBUTES -> effect.getSetAttributes().hasLength() ? FREE : null;
      case CHANGE_LINKS -> effect.getChangeLinks().getDelta() < 0 ? FREE : null;
      default -> null;
    };
  }
}
