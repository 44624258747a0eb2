package io.curvefs.metaserver.coordinator.table;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.runtime.time.WallClock;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class IdFloorsTest extends CoordinatorFixture {
  private final int now = WallClock.SYSTEM.idSeconds();
  private final int nextMonth = now + 30 * 24 * 3600;

  private static CoordinateRequest.Builder openFrom(int idMin) {
    return CoordinateRequest.newBuilder()
        .setOpenSession(OpenSessionRequest.newBuilder().setFileSystem("a").setIdMin(idMin));
  }

  @Test
  void only_an_administrator_raises_session_ids_and_not_to_their_end() throws Exception {
    create("a");
    Grant mount = Grant.newBuilder().setId(7).setFileSystem(1).setFileSystemName("a").build();
    CallerIdentity.Builder caller = CallerIdentity.newBuilder().setGrant(mount);
    assertThatThrownBy(() -> ask(openFrom(nextMonth).setCaller(caller)))
        .hasCauseInstanceOf(ErrorCodeException.class);
    assertThatThrownBy(() -> ask(openFrom(1 << 30))).hasMessageContaining("too few ids");
    assertThat(ask(openFrom(0).setCaller(caller)).getSession()).isLessThan(nextMonth);

    assertThat(ask(openFrom(nextMonth)).getSession()).isEqualTo(nextMonth);
    assertThat(open("a")).isEqualTo(nextMonth + 1);
  }

  @Test
  void only_a_slice_time_in_the_future_is_stored() throws Exception {
    create(CreateFsRequest.newBuilder().setName("a").setUuid("a").setSliceSecondsMin(now));
    assertThat(routing("a").getFileSystem().getSliceSecondsMin()).isZero();

    create(CreateFsRequest.newBuilder().setName("b").setUuid("b").setSliceSecondsMin(nextMonth));
    assertThat(routing("b").getFileSystem().getSliceSecondsMin()).isEqualTo(nextMonth);
  }
}
