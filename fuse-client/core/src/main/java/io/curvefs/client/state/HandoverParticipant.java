package io.curvefs.client.state;

import java.io.IOException;

/**
 * A component with state that does not survive a crash, such as dirty data, and that must save it
 * before an upgrade. The methods are called from one thread at a time. After {@link #prepare} the
 * process normally halts, without closing anything.
 */
public interface HandoverParticipant {
  /** Does what it can of {@link #prepare} while requests are still served, to shorten the pause. */
  default void flushAhead() {}

  /**
   * Saves everything that the successor needs. No request is in flight, except lock waiters.
   *
   * @throws IOException to abandon the upgrade; the message is shown to the user
   */
  void prepare() throws IOException;

  /** Continues after an abandoned upgrade, whether or not {@link #prepare} ran or succeeded. */
  default void resume() {}
}
