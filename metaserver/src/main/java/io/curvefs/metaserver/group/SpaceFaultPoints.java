package io.curvefs.metaserver.group;

import io.curvefs.proto.Effect;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.fault.FaultPoint;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The {@link FaultPoint}s passed by log entries that change block ownership. */
enum SpaceFaultPoints {
  RESERVE(FaultPoint.RESERVE_PLANNED, FaultPoint.RESERVE_APPLIED),
  COMMIT(FaultPoint.COMMIT_PLANNED, FaultPoint.COMMIT_APPLIED),
  RETURN(FaultPoint.RETURN_PLANNED, FaultPoint.RETURN_APPLIED),
  FREE(FaultPoint.FREE_PLANNED, FaultPoint.FREE_APPLIED),
  RECLAIM(FaultPoint.RECLAIM_PLANNED, FaultPoint.RECLAIM_APPLIED),
  RELEASE(FaultPoint.RELEASE_PLANNED, FaultPoint.RELEASE_APPLIED),
  EXPIRE(FaultPoint.EXPIRE_PLANNED, FaultPoint.EXPIRE_APPLIED),
  HOLD(FaultPoint.HOLD_PLANNED, FaultPoint.HOLD_APPLIED),
  DROP(FaultPoint.DROP_PLANNED, FaultPoint.DROP_APPLIED),
  LEND(FaultPoint.LEND_PLANNED, FaultPoint.LEND_APPLIED),
  BORROW(FaultPoint.BORROW_PLANNED, FaultPoint.BORROW_APPLIED),
  HAND_BACK(FaultPoint.HAND_BACK_PLANNED, FaultPoint.HAND_BACK_APPLIED),
  END_LOAN(FaultPoint.END_LOAN_PLANNED, FaultPoint.END_LOAN_APPLIED);

  final FaultPoint planned;
  final FaultPoint applied;

  SpaceFaultPoints(FaultPoint planned, FaultPoint applied) {
    this.planned = planned;
    this.applied = applied;
  }

  /** Returns the entry's fault points, or null if it does not change block ownership. */
  static @Nullable SpaceFaultPoints of(LogEntry entry) {
    return switch (entry.getBodyCase()) {
      case MUTATION -> ofFirst(entry.getMutation().getEffectsList());
      case FREE_CHUNKS, FREE_CUT -> RECLAIM;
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
