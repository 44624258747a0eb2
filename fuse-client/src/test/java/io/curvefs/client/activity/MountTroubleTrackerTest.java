package io.curvefs.client.activity;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.file.FileIo;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.MountTrouble;
import io.curvefs.runtime.flow.RecentFailure;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class MountTroubleTrackerTest {
  private long nanos;
  private final RecentFailure service = new RecentFailure(() -> nanos);
  private final MountTroubleTracker tracker =
      new MountTroubleTracker(() -> nanos, List.of(service::cause), Optional::empty);

  private List<String> causes() {
    return tracker.report().getTroublesList().stream().map(MountTrouble::getCause).toList();
  }

  @ParameterizedTest
  @EnumSource
  void every_failure_of_the_store_is_reported(ObjectStoreException.Kind kind) {
    tracker.onFailure(new ObjectStoreException(kind, "why"));

    assertThat(causes()).containsExactly("why");
  }

  @ParameterizedTest
  @EnumSource
  void every_code_that_becomes_eio_is_reported_except_conflicts(ErrorCode code) {
    tracker.onFailure(new ErrorCodeException(code));

    boolean isEio = code == ErrorCode.EIO || !code.isErrno();
    boolean isConflict = Set.of(ErrorCode.CHANGED, ErrorCode.OVERWRITTEN).contains(code);
    assertThat(causes()).hasSize(isEio && !isConflict ? 1 : 0);
  }

  @Test
  void what_a_program_must_fix_is_not_reported_but_a_bug_is() {
    tracker.onFailure(FileIo.dataDropped(InodeId.ROOT));
    tracker.onFailure(FileIo.keepsChanging(InodeId.ROOT));
    assertThat(causes()).isEmpty();

    tracker.onFailure(new IllegalStateException("x".repeat(10_000)));
    assertThat(causes())
        .singleElement()
        .asString()
        .hasSizeLessThan(700)
        .endsWith("the mount's log");
  }

  @Test
  void request_ids_are_left_out_so_that_equal_failures_have_equal_causes() {
    String ids = ObjectStoreException.REQUEST_IDS + "ABCDEF, host id " + "x".repeat(600) + "]";
    tracker.onFailure(
        new ObjectStoreException(ObjectStoreException.Kind.REJECTED, "why" + ids + ": the fix"));

    assertThat(causes()).containsExactly("why: the fix");
  }

  @Test
  void a_wait_of_half_a_minute_is_reported_for_a_day_with_or_without_a_cause() {
    service.record("why");
    tracker.onWait(Duration.ofSeconds(29));
    assertThat(causes()).isEmpty();

    tracker.onWait(Duration.ofSeconds(30));
    assertThat(causes()).containsExactly("why");

    nanos += Duration.ofSeconds(30).toNanos();
    tracker.onWait(Duration.ofSeconds(30));
    nanos += Duration.ofDays(1).toNanos() - 1;
    assertThat(causes()).singleElement().asString().contains("curvefs doctor");
    nanos++;
    assertThat(causes()).isEmpty();
  }
}
