package io.curvefs.slice;

import com.google.errorprone.annotations.CheckReturnValue;
import java.util.Arrays;
import java.util.stream.Collectors;

/**
 * What is known about a data object, as input to {@link ObjectDeletionPolicy}. Each fact is true,
 * false or unknown, and is unknown until it is set. Immutable.
 */
public final class ObjectFacts {
  /** How the object became a candidate for deletion. */
  public enum Source {
    /** The mount that uploaded it has dropped its block. */
    WRITER,
    /** A garbage row names it. */
    GARBAGE,
    /** A row of the retained table names it. */
    RETAINED
  }

  /** A statement about an object. Each one, if true, speaks against deleting it. */
  public enum Fact {
    /** Its writer may still commit it. */
    WRITE_PENDING,
    /** A commit of it was sent, and was not certainly rejected. */
    COMMIT_SENT,
    /** A backup or a snapshot is in progress. */
    HOLD_OPEN,
    /** A compaction may still commit it, or has done so since the garbage row was read. */
    COMPACTION_UNSETTLED,
    /** A PUT of an inline block of the same garbage row is in flight. */
    UPLOAD_IN_FLIGHT,
    /** A clone or a snapshot may have given it to another file. */
    SHARED,
    /** A shared chunk references it. False only if no group gained it during the check. */
    CLONE_REFERENCE,
    /** A hold was placed during that check, so its view may contain a clone that is now gone. */
    HOLD_PLACED_SINCE,
    /** The leader that gathered the facts has lost its leadership. */
    LEADER_CHANGED,
    /** A complete backup that is still held may refer to it. */
    BACKUP_REFERENCE
  }

  private final Source source;
  private final int trueFacts;
  private final int falseFacts;

  private ObjectFacts(Source source, int trueFacts, int falseFacts) {
    this.source = source;
    this.trueFacts = trueFacts;
    this.falseFacts = falseFacts;
  }

  /** Returns facts that are all unknown. */
  public static ObjectFacts of(Source source) {
    return new ObjectFacts(source, 0, 0);
  }

  @CheckReturnValue
  public ObjectFacts with(Fact fact, boolean value) {
    int bit = bit(fact);
    return value
        ? new ObjectFacts(source, trueFacts | bit, falseFacts & ~bit)
        : new ObjectFacts(source, trueFacts & ~bit, falseFacts | bit);
  }

  public Source source() {
    return source;
  }

  public boolean isTrue(Fact fact) {
    return (trueFacts & bit(fact)) != 0;
  }

  public boolean isFalse(Fact fact) {
    return (falseFacts & bit(fact)) != 0;
  }

  public boolean isKnown(Fact fact) {
    return isTrue(fact) || isFalse(fact);
  }

  @SuppressWarnings("EnumOrdinal") // the ordinal is never persisted
  private static int bit(Fact fact) {
    return 1 << fact.ordinal();
  }

  @Override
  public String toString() {
    return Arrays.stream(Fact.values())
        .filter(this::isKnown)
        .map(fact -> fact + "=" + isTrue(fact))
        .collect(Collectors.joining(", ", source + "[", "]"));
  }
}
