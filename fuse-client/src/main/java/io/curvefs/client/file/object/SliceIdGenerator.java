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
    SessionId session = sessions.current();
    long number = issued.getAndIncrement();
    if (number >= COUNT) {
      throw new ErrorCodeException(
          ErrorCode.EIO,
          "this mount has used all of its 2^32 slice IDs: unmount it and mount it again");
    }
    return SliceId.of(session, 1 + (first + number) % COUNT);
  }
}
