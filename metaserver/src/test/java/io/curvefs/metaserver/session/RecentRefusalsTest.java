package io.curvefs.metaserver.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.proto.EmptyTrash;
import io.curvefs.proto.LockDelegation;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.SetLock;
import io.curvefs.proto.Target;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class RecentRefusalsTest {
  private static final MutateRequest REQUEST =
      MutateRequest.newBuilder()
          .setTarget(Target.newBuilder().setSession(7))
          .setSequence(5)
          .setSetLock(SetLock.newBuilder().setInode(9))
          .build();

  private final RecentRefusals refusals = new RecentRefusals();

  @ParameterizedTest
  @EnumSource(
      names = {
        "EEXIST",
        "INLINE_DECLINED",
        "CHANGED",
        "NOT_RESERVED",
        "SPACE_QUARANTINED",
        "SPACE_HELD_OPEN"
      })
  void a_final_refusal_is_repeated(ErrorCode error) {
    refusals.record(REQUEST, new ErrorCodeException(error));

    assertThat(refusal(REQUEST)).contains(error);
  }

  @ParameterizedTest
  @EnumSource(names = {"BUSY", "TIMED_OUT", "UNREACHABLE", "WRONG_GROUP"})
  void a_request_that_its_caller_sends_again_is_not_refused(ErrorCode error) {
    refusals.record(REQUEST, new ErrorCodeException(error));

    assertThat(refusal(REQUEST)).isEmpty();
  }

  @Test
  void a_lock_that_was_refused_after_its_grace_period_stays_refused() {
    refusals.record(REQUEST, new ErrorCodeException(ErrorCode.EAGAIN));

    assertThat(refusal(REQUEST.toBuilder().setLockGraceMillis(20).build()))
        .contains(ErrorCode.EAGAIN);
  }

  @Test
  void a_refused_lock_stays_refused_without_its_request_for_a_delegation() {
    refusals.record(
        REQUEST.toBuilder().setDelegate(LockDelegation.newBuilder().setId(3)).build(),
        new ErrorCodeException(ErrorCode.EAGAIN));

    assertThat(refusal(REQUEST)).contains(ErrorCode.EAGAIN);
  }

  @Test
  void a_substitute_and_the_next_request_are_not_refused() {
    refusals.record(REQUEST, new ErrorCodeException(ErrorCode.EAGAIN));

    assertThat(refusal(REQUEST.toBuilder().setEmptyTrash(EmptyTrash.getDefaultInstance()).build()))
        .isEmpty();
    assertThat(refusal(REQUEST.toBuilder().setSequence(6).build())).isEmpty();
    assertThat(refusal(REQUEST.toBuilder().setSequence(4).build())).contains(ErrorCode.BAD_REQUEST);
  }

  @Test
  void the_end_of_a_session_removes_its_refusals() {
    refusals.record(REQUEST, new ErrorCodeException(ErrorCode.EAGAIN));

    refusals.removeSession(new SessionId(7));

    assertThat(refusal(REQUEST)).isEmpty();
  }

  private Optional<ErrorCode> refusal(MutateRequest request) {
    try {
      refusals.requireNotRefused(request);
      return Optional.empty();
    } catch (ErrorCodeException e) {
      return Optional.of(e.errorCode());
    }
  }
}
