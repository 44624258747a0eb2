package io.curvefs.client.file.object;

import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;

/**
 * Generates unique slice IDs from the session ID and a 32-bit counter, without contacting a
 * metaserver. Thread-safe.
 *
 * <p>The counter is not reset for a new session, because a thread may still be using the previous
 * one. A restarted worker resumes its predecessor's session, and so continues its counter too.
 *
 * <p>The counter starts at the current time, because a session ID can be reused after a restore
 * from a backup. That is possible if more than one session per second was created.
 *
 * <p>Once the counter has cycled through all its values, the next cycle uses other sessions, so
 * that no ID repeats. From the second cycle on, {@code curvefs clients} therefore lists the mount
 * twice.
 */
public final class SliceIdGenerator {
  /** The number of counter values; 0 is not used. */
  private static final long COUNT = 0xFFFF_FFFFL;

  /**
   * The indexes of the two words in the {@link RecordKind#SLICE_COUNTER} record: the counter's
   * first value, and the number of IDs issued.
   */
  private static final int FIRST = 0;

  private static final int ISSUED = 1;

  private final SessionSupplier sessions;
  private final StateRecord counter;

  @FunctionalInterface
  interface SessionSupplier {
    /** Returns a live session that is never returned for another cycle. */
    SessionId of(long cycle) throws ErrorCodeException;
  }

  /**
   * Creates a generator.
   *
   * @param first the initial counter value, 0 or more. It is ignored if the state has an inherited
   *     counter
   */
  SliceIdGenerator(SessionSupplier sessions, long first, MountState state) {
    this.sessions = sessions;
    this.counter = state.inheritOrAdd(RecordKind.SLICE_COUNTER, first % COUNT);
  }

  public SliceId next() throws ErrorCodeException {
    return next(1);
  }

  /** Returns the first of {@code count} consecutive IDs. */
  public SliceId next(int count) throws ErrorCodeException {
    while (true) {
      long number = issue(count);
      long value = (counter.get(FIRST) + number) % COUNT;
      // a range in which the counter wraps around or a cycle ends is skipped
      if (value + count <= COUNT && number % COUNT + count <= COUNT) {
        return SliceId.of(sessions.of(number / COUNT), 1 + value);
      }
    }
  }

  private synchronized long issue(int count) {
    long number = counter.get(ISSUED);
    counter.set(ISSUED, number + count);
    return number;
  }
}
