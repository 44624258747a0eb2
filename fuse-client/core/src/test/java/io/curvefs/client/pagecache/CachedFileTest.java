package io.curvefs.client.pagecache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.client.state.MountState;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class CachedFileTest {
  private static final long WRITE = 100_000;
  private static final long PAGE = 4096;

  private final CachedFile file = new CachedFile(new InodeId(7), Scheduler.SYSTEM);

  @BeforeEach
  void openForWriting() {
    FileHandleRecord writer = FileHandleRecord.add(MountState.inMemory(), file.inode, 1, 0, true);
    file.onOpened(new CachedHandle(file, 0, 0, writer), false);
  }

  @ParameterizedTest
  @ValueSource(longs = {0, WRITE + 2})
  void an_overtaking_read_is_found_behind_any_number_of_other_reads(long firstOther) {
    file.beforeRead(WRITE + 1, 0, PAGE);
    for (int i = 0; i < 10_000; i++) {
      file.beforeRead(firstOther + i, PAGE, PAGE);
    }
    assertThat(file.isOvertaken(WRITE, 10, 10)).isTrue();
  }

  @Test
  void earlier_reads_and_reads_of_other_pages_do_not_count() {
    for (int i = 0; i < 10_000; i++) {
      file.beforeRead(i, PAGE, PAGE);
    }
    file.beforeRead(WRITE + 1, 0, PAGE);
    file.beforeRead(WRITE + 2, 2 * PAGE, PAGE);
    assertThat(file.isOvertaken(WRITE, PAGE, PAGE)).isFalse();
  }
}
