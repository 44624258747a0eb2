package io.curvefs.client.fuse.jnr;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import java.io.IOException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The single place that maps failures to the errno that an application sees. */
final class Errnos {
  private static final Logger log = LoggerFactory.getLogger(Errnos.class);

  private Errnos() {}

  /**
   * Returns a failure's own errno if it has one. Anything else becomes EIO, and its cause is
   * logged.
   *
   * @param operation used in the log message
   */
  static int of(Callbacks.Place operation, Throwable failure) {
    if (failure instanceof RefusedException refused) {
      if (refused.refusal() == Refusal.EIO || !refused.refusal().isErrno()) {
        log.error("{}: {}", operation, refused.getMessage());
        return Refusal.EIO.code();
      }
      return refused.refusal().code();
    }
    if (failure instanceof IOException) {
      log.error("{}: {}", operation, failure.getMessage());
    } else {
      log.error("{} failed: internal error", operation, failure);
    }
    return Refusal.EIO.code();
  }
}
