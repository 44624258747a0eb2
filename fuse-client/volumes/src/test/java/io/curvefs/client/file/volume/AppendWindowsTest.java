package io.curvefs.client.file.volume;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.space.BlockRange;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class AppendWindowsTest {
  private static final InodeId OTHER = new InodeId(99);
  private static final int LINE_BYTES = 3000;

  private final VolumeFixture on = new VolumeFixture();
  private long length;

  @AfterEach
  void end() {
    on.close();
  }

  /** Appends as {@code >>} does, while another file takes a block after each line. */
  private void append(int lines) throws IOException {
    for (int i = 0; i < lines; i++) {
      VolumeFile log = on.open();
      log.write(length, ByteBuffer.wrap(VolumeFixture.filled(LINE_BYTES, 1)));
      log.flush();
      log.close();
      length += LINE_BYTES;
      on.pool.take(on.pool.earmark(OTHER, 1, 1, 0, 0), 0);
    }
  }

  private long reservedAfter(int seconds) {
    on.advance(Duration.ofSeconds(seconds));
    on.pool.releaseSpare(false);
    return on.pool.blocks();
  }

  @Test
  void a_log_that_is_reopened_for_each_line_gets_few_extents() throws IOException {
    append(100);
    FragmentCounter extents = new FragmentCounter();
    on.meta.blocksOf(VolumeFixture.INODE).forEach(run -> extents.add(run.address(), run.count()));
    assertThat(extents.count()).isLessThanOrEqualTo(8);
    on.assertHolds(VolumeFixture.filled((int) length, 1));
  }

  @Test
  void a_window_ends_once_its_log_is_idle() throws IOException {
    append(15);
    assertThat(reservedAfter(20)).isBetween(1L, 15L);
    assertThat(reservedAfter(11)).isZero();
  }

  @Test
  void a_window_is_returned_when_other_mounts_have_made_space_scarce() throws IOException {
    append(15);
    assertThat(reservedAfter(6)).isPositive();
    on.meta.scarce = true;
    assertThat(reservedAfter(5)).isZero();
  }

  @Test
  void a_window_is_returned_when_other_mounts_have_filled_the_volume() throws IOException {
    append(15);
    on.meta.grow(-100_000);
    assertThat(reservedAfter(11)).isZero();
  }

  @Test
  void another_file_gets_a_window_instead_of_enospc() throws IOException {
    append(15);
    int window = (int) reservedAfter(6);
    on.meta.grow(-100_000);
    assertThat(on.pool.earmark(OTHER, 16, 16, 0, 0)).isEqualTo(window);
  }

  @Test
  void a_window_is_lost_with_its_session() throws IOException {
    append(15);
    on.meta.loseSession();
    assertThat(reservedAfter(0)).isPositive();
    append(3);
    on.assertHolds(VolumeFixture.filled((int) length, 1));
  }

  @Test
  void one_write_intent_covers_the_rest_of_a_window() throws IOException {
    append(15);
    int window = (int) reservedAfter(6);
    List<BlockRun> runs = on.meta.blocksOf(VolumeFixture.INODE);
    assertThat(on.pool.unusedAfter(runs.get(runs.size() - 1).range()))
        .extracting(BlockRange::count)
        .containsExactly(window);
  }
}
