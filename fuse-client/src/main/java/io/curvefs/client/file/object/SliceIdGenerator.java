package io.curvefs.client.file.object;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Generates slice IDs from the session ID and a counter, without contacting a metaserver. The
 * counter continues across sessions, because a thread may still use the previous session. It starts
 * at the current time, because a session ID can be reused after a restore from a backup if some
 * metaservers run an older version, or if more than one session per second was created.
 * Thread-safe.
 */
public final class SliceIdGenerator {
  /** The number of counter values; 0 is not used. */
  private static final long COUNT = 0xFFFF_FFFFL;

  private final SessionSupplier sessions;
  private final long first;
  private final AtomicLong issued = new AtomicLong();

  /** Supplies the current session. */
  @FunctionalInterface
  interface SessionSupplier {
    SessionId current() throws ErrorCodeException;
  }

  /**
   * Creates a generator.
   *
   * @param first the initial counter value, 0 or more
   */
  SliceIdGenerator(SessionSupplier sessions, long first) {
    this.sessions = sessions;
    this.first = first % COUNT;
  }

  public SliceId next() throws ErrorCodeException {
    return next(1);
  }

  /** Returns the first of {@code count} consecutive IDs. */
  public SliceId next(int count) throws ErrorCodeException {
    SessionId session = sessions.current();
    while (true) {
      long number = issued.getAndAdd(count);
      if (number + count > COUNT) {
        throw new ErrorCodeException(
            ErrorCode.EIO,
            "this mount has used all of its 2^32 slice IDs: unmount it and mount it again");
      }
      long counter = (first + number) % COUNT;
      if (counter + count <= COUNT) { // a range in which the counter wraps around is skipped
        return SliceId.of(session, 1 + counter);
      }
    }
  }
}
