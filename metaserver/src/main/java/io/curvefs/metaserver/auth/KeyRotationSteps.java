package io.curvefs.metaserver.auth;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.auth.AcceptedKeys.Standing;
import io.curvefs.proto.AuthStage;
import io.curvefs.proto.AuthState;
import io.curvefs.proto.KeyMaterial;
import io.curvefs.proto.RotationStep;
import io.curvefs.runtime.auth.ClusterKey;

/** Computes a metaserver's key state after a step of a rotation. Every step may be repeated. */
final class KeyRotationSteps {
  private KeyRotationSteps() {}

  /**
   * Returns the state after the step.
   *
   * @param caller the standing of the key that signed the caller's token: current or staged
   */
  static AuthState apply(AuthState stored, RotationStep step, Standing caller)
      throws ErrorCodeException {
    if (stored.getAuthStage() != AuthStage.AUTH_STAGE_ENFORCED) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE, "'curvefs cluster enable-auth' has not finished: run it again");
    }
    return switch (step.getKindCase()) {
      case STAGE -> stage(stored, step.getStage());
      case USE -> caller == Standing.STAGED ? use(stored) : stored;
      case BEGIN_GRACE -> beginGrace(stored, step.getBeginGrace(), caller);
      case KIND_NOT_SET -> throw new ErrorCodeException(ErrorCode.BAD_REQUEST);
    };
  }

  /**
   * Replaces the key that an interrupted command may have staged. Also stops handing the key to
   * initial servers, which need no token for that.
   */
  private static AuthState stage(AuthState stored, KeyMaterial next) throws ErrorCodeException {
    ClusterKey key = new ClusterKey(stored.getKey());
    if (key.awaitsGracePeriod()
        || next.getReplacedCount() != key.generation() + 1
        || !next.getReplaced(key.generation()).equals(key.fingerprint())) {
      throw outOfOrder();
    }
    return stored.toBuilder()
        .setKey(key.withoutPrevious())
        .setStaged(new ClusterKey(next).withoutPrevious())
        .build();
  }

  private static AuthState use(AuthState stored) {
    return stored.toBuilder()
        .setKey(stored.getStaged().toBuilder().setPrevious(stored.getKey()))
        .clearStaged()
        .build();
  }

  /** A period that has begun keeps its end. */
  private static AuthState beginGrace(AuthState stored, long until, Standing caller)
      throws ErrorCodeException {
    if (caller != Standing.CURRENT || until <= 0) {
      throw outOfOrder();
    }
    return new ClusterKey(stored.getKey()).awaitsGracePeriod()
        ? stored.toBuilder().setKey(stored.getKey().toBuilder().setPreviousUntil(until)).build()
        : stored;
  }

  private static ErrorCodeException outOfOrder() {
    return new ErrorCodeException(
        ErrorCode.WRONG_STATE,
        "the metaserver is at another step of a key rotation: is 'curvefs cluster rotate-key'"
            + " running elsewhere?");
  }
}
