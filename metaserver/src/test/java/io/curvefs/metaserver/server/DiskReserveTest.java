package io.curvefs.metaserver.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Create;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Unlink;
import org.junit.jupiter.api.Test;

class DiskReserveTest {
  private static final MutateRequest CREATE =
      MutateRequest.newBuilder().setCreate(Create.getDefaultInstance()).build();
  private static final MutateRequest UNLINK =
      MutateRequest.newBuilder().setUnlink(Unlink.getDefaultInstance()).build();

  private long free = DiskReserve.BYTES;
  private final DiskReserve reserve = new DiskReserve(() -> free);

  @Test
  void of_the_last_gibibyte_only_what_makes_room_takes_any() {
    reserve.refresh();
    assertThatCode(() -> reserve.require(CREATE)).doesNotThrowAnyException();
    free--;
    reserve.refresh();
    assertThat(
            catchThrowableOfType(ErrorCodeException.class, () -> reserve.require(CREATE))
                .errorCode())
        .isEqualTo(ErrorCode.ENOSPC);
    assertThatCode(() -> reserve.require(UNLINK)).doesNotThrowAnyException();
    free++;
    reserve.refresh();
    assertThatCode(() -> reserve.require(CREATE)).doesNotThrowAnyException();
  }
}
