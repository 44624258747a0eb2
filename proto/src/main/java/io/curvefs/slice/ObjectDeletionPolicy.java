package io.curvefs.slice;

import static io.curvefs.slice.ObjectFacts.Fact.BACKUP_REFERENCE;
import static io.curvefs.slice.ObjectFacts.Fact.CLONE_REFERENCE;
import static io.curvefs.slice.ObjectFacts.Fact.COMMIT_SENT;
import static io.curvefs.slice.ObjectFacts.Fact.COMPACTION_UNSETTLED;
import static io.curvefs.slice.ObjectFacts.Fact.HOLD_OPEN;
import static io.curvefs.slice.ObjectFacts.Fact.HOLD_PLACED_SINCE;
import static io.curvefs.slice.ObjectFacts.Fact.LEADER_CHANGED;
import static io.curvefs.slice.ObjectFacts.Fact.SHARED;
import static io.curvefs.slice.ObjectFacts.Fact.UPLOAD_IN_FLIGHT;
import static io.curvefs.slice.ObjectFacts.Fact.WRITE_PENDING;

import io.curvefs.slice.ObjectFacts.Fact;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Decides whether a data object may be deleted. Pure. */
public final class ObjectDeletionPolicy {
  /** What the caller must do with an object. */
  public enum Action {
    DELETE,
    /** Leave the object, and the row that names it. */
    KEEP,
    /** Leave the object but remove its garbage row: the last file to release it deletes it. */
    RELEASE,
    /** Move the object from its garbage row to the retained table. */
    RETAIN
  }

  /**
   * A decision and its reason.
   *
   * @param reason the fact that prevents the deletion; null if none does
   * @param isProvisional whether that fact is unknown, so that learning it may change the action
   */
  public record Verdict(Action action, @Nullable Fact reason, boolean isProvisional) {
    public boolean allowsDeletion() {
      return action == Action.DELETE;
    }

    /** Whether a known fact keeps the object, so that the others need not be gathered. */
    public boolean isFinalKeep() {
      return action == Action.KEEP && !isProvisional;
    }
  }

  /** The action for an object of which the fact is true. */
  private record Rule(Fact fact, Action action) {}

  private static final Verdict DELETE = new Verdict(Action.DELETE, null, false);

  // In each list, the first rule that applies gives the reason.
  private static final List<Rule> WRITER = List.of(keepIf(WRITE_PENDING), keepIf(COMMIT_SENT));
  private static final List<Rule> GARBAGE =
      List.of(
          keepIf(HOLD_OPEN),
          keepIf(COMPACTION_UNSETTLED),
          keepIf(UPLOAD_IN_FLIGHT),
          keepIf(HOLD_PLACED_SINCE),
          keepIf(LEADER_CHANGED),
          new Rule(CLONE_REFERENCE, Action.RELEASE),
          new Rule(BACKUP_REFERENCE, Action.RETAIN));
  private static final List<Rule> RETAINED = List.of(keepIf(BACKUP_REFERENCE));

  private ObjectDeletionPolicy() {}

  private static Rule keepIf(Fact fact) {
    return new Rule(fact, Action.KEEP);
  }

  /**
   * Returns the verdict on an object. The object is kept unless every fact that its source needs is
   * known.
   *
   * <p>The facts are read at different times while the file system changes. The verdict is valid
   * only if they were gathered in the following order, in which no reference can move from a place
   * that is still to be read to one that was already read.
   *
   * <p><b>WRITER.</b> {@code WRITE_PENDING}, then {@code COMMIT_SENT}: no commit of a dropped block
   * is sent later. Only a commit lets a file, a clone or a view refer to an object. If one may have
   * been applied, the object is left to the collector, or to {@code curvefs gc} if it was not.
   *
   * <p><b>GARBAGE.</b> The row proves that its own file will never use the object again. A row from
   * {@code curvefs gc} is shared, and proves that no chunk does unless it is shared.
   *
   * <ol>
   *   <li>The holds, read linearizably after the row: {@code HOLD_OPEN}, {@code BACKUP_REFERENCE}.
   *       A view is taken after its hold is placed, so a later view lacks the file's reference.
   *   <li>{@code SHARED}, after the holds: a snapshot that has ended by then may have cloned an
   *       object that its file dropped as unshared.
   *   <li>{@code COMPACTION_UNSETTLED}, by reading the row again after it was seen to be settled: a
   *       compaction removes the row first.
   *   <li>{@code UPLOAD_IN_FLIGHT}, while cancelling the queued uploads: a later PUT would recreate
   *       the object.
   *   <li>Unless the object is known to be unshared: {@code CLONE_REFERENCE} from all current
   *       groups, then {@code HOLD_PLACED_SINCE}. A view taken during the check may contain a clone
   *       that was deleted before its group replied.
   *   <li>{@code LEADER_CHANGED}, last: the facts about compactions and uploads hold for one term.
   * </ol>
   *
   * <p><b>RETAINED.</b> {@code BACKUP_REFERENCE} is false once all holds up to the row's are gone.
   * It may be read at any time, because hold ids are never reused. All other checks preceded the
   * row.
   */
  public static Verdict decide(ObjectFacts facts) {
    List<Rule> rules =
        switch (facts.source()) {
          case WRITER -> WRITER;
          case GARBAGE -> GARBAGE;
          case RETAINED -> RETAINED;
        };
    for (Rule rule : rules) {
      if (rule.action == Action.KEEP && facts.isTrue(rule.fact)) {
        return new Verdict(Action.KEEP, rule.fact, false);
      }
    }
    for (Rule rule : rules) {
      if (!facts.isKnown(rule.fact) && isNeeded(rule.fact, facts)) {
        return new Verdict(Action.KEEP, rule.fact, true);
      }
    }
    for (Rule rule : rules) {
      if (facts.isTrue(rule.fact)) {
        return new Verdict(rule.action, rule.fact, false);
      }
    }
    return DELETE;
  }

  /** Garbage that was never shared needs no check for clones. */
  private static boolean isNeeded(Fact fact, ObjectFacts facts) {
    boolean isUnsharedGarbage =
        facts.source() == ObjectFacts.Source.GARBAGE && facts.isFalse(SHARED);
    return !isUnsharedGarbage || (fact != CLONE_REFERENCE && fact != HOLD_PLACED_SINCE);
  }
}
