package io.curvefs.client.fuse.jnr;

import io.curvefs.client.activity.MountTroubleTracker;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.io.IOException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The single place that maps failures to the errno that an application sees. */
final class ErrnoMapper {
  private static final Logger log = LoggerFactory.getLogger(ErrnoMapper.class);

  private final MountTroubleTracker troubles;

  ErrnoMapper(MountTroubleTracker troubles) {
    this.troubles = troubles;
  }

  /**
   * Returns a failure's own errno if it has one. Anything else becomes EIO, and its cause is
   * logged. Every failure is offered to the tracker.
   *
   * @param operation used in the log message
   */
  int of(FuseCallbackTable.FuseOperation operation, Throwable failure) {
    troubles.onFailure(failure);
    if (failure instanceof ErrorCodeException refused) {
      if (refused.errorCode() == ErrorCode.EIO || !refused.errorCode().isErrno()) {
        log.error("{}: {}", operation, refused.getMessage());
        return ErrorCode.EIO.code();
      }
      return refused.errorCode().code();
    }
    if (failure instanceof IOException) {
      log.error("{}: {}", operation, failure.getMessage());
    } else {
      log.error("{} failed: internal error", operation, failure);
    }
    return ErrorCode.EIO.code();
  }
}
