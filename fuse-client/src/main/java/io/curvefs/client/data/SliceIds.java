package io.curvefs.client.data;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import java.util.concurrent.atomic.AtomicLong;

/**
 * New slice ids: the session's id and a counter, so that nobody has to be asked. The counter goes
 * on in the next session, for a thread may use the last one late. It begins at the time of day: a
 * session's number may come again when metadata was put back from a copy and is served by
 * metaservers of which some are older, or after more than a session a second. Thread-safe.
 */
public final class SliceIds {
  /** How many numbers there are; 0 is none. */
  private static final long COUNT = 0xFFFF_FFFFL;

  private final Sessions sessions;
  private final long first;
  private final AtomicLong given = new AtomicLong();

  /** Tells the current session. */
  @FunctionalInterface
  interface Sessions {
    SessionId current() throws RefusedException;
  }

  /**
   * @param first where the counter begins, 0 or more
   */
  SliceIds(Sessions sessions, long first) {
    this.sessions = sessions;
    this.first = first % COUNT;
  }

  public SliceId next() throws RefusedException {
    SessionId session = sessions.current();
    long number = given.getAndIncrement();
    if (number >= COUNT) {
      throw new RefusedException(
          Refusal.EIO,
          "this mount has used all of its 2^32 slice IDs: unmount it and mount it again");
    }
    return SliceId.of(session, 1 + (first + number) % COUNT);
  }
}
