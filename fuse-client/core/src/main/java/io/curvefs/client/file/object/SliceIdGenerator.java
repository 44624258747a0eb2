package io.curvefs.client.file.object;

import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;

/**
 * Generates slice IDs from the session ID and a counter, without contacting a metaserver. The
 * counter continues across sessions, because a thread may still use the previous session. It starts
 * at the current time, because a session ID can be reused after a restore from a backup if some
 * metaservers run an older version, or if more than one session per second was created. A worker
 * continues the counter of its predecessor, whose session it resumes. Each cycle through the
 * counter's values uses other sessions, so no ID repeats. Thread-safe.
 *
 * <p>From the second cycle on, {@code curvefs clients} therefore lists the mount twice.
 */
public final class SliceIdGenerator {
  /** The number of counter values; 0 is not used. */
  private static final long COUNT = 0xFFFF_FFFFL;

  /** The words of {@link RecordKind#SLICE_COUNTER}. */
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
   * @param first the initial counter value, 0 or more, unless the state has one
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
