package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.WallClock;
import org.junit.jupiter.api.Test;

class CompactionSliceTimeTest {
  private static WallClock at(long idSeconds) {
    return () -> Timestamp.newBuilder().setSeconds(WallClock.SECONDS_TO_2026 + idSeconds).build();
  }

  @Test
  void it_starts_at_the_floor_of_a_loaded_file_system_and_advances_with_the_clock() {
    FileSystem loaded =
        FileSystem.newBuilder().setCreated(at(1000).now()).setSliceSecondsMin(9000).build();
    assertThat(CompactionSliceTime.of(loaded, at(1000))).hasValue(9000);
    assertThat(CompactionSliceTime.of(loaded, at(1007))).hasValue(9007);
    assertThat(CompactionSliceTime.of(loaded, at(999))).isEmpty();
  }

  @Test
  void there_is_none_while_the_clock_is_outside_the_range_of_ids() {
    FileSystem plain = FileSystem.newBuilder().setCreated(at(1000).now()).build();
    assertThat(CompactionSliceTime.of(plain, at(500))).hasValue(500);
    assertThat(CompactionSliceTime.of(plain, at(-5))).isEmpty();
    assertThat(CompactionSliceTime.of(plain, at(1L << 31))).isEmpty();
  }
}
