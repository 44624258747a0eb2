package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class ReadProgressTrackerTest {
  private static final int MIB = 1 << 20;
  private static final long LENGTH = 500L * MIB;

  private final List<String> events = new ArrayList<>();

  private ReadProgressTracker tracker(boolean mayHavePages) {
    ReadProgressTracker tracker = new ReadProgressTracker(inode -> mayHavePages);
    tracker.setListener(
        new OpenListener() {
          @Override
          public void opened(InodeId inode) {
            events.add("opened");
          }

          @Override
          public void closed(InodeId inode) {
            events.add("closed");
          }
        });
    return tracker;
  }

  /** Opens a file, reads 512 KiB at each offset, closes it, and returns the events. */
  private List<String> read(ReadProgressTracker tracker, long length, long... offsets) {
    events.clear();
    ReadProgressTracker.FileProgress file = tracker.track(new InodeId(11));
    file.onOpened(length);
    for (long offset : offsets) {
      file.onRead(offset, MIB / 2, length);
    }
    file.onLastClose();
    return events;
  }

  @Test
  void a_column_counts_and_a_footer_does_not_also_when_the_page_cache_repeats_them() {
    ReadProgressTracker tracker = tracker(true);
    assertThat(read(tracker, LENGTH, 0, LENGTH - MIB, LENGTH - MIB / 2)).isEmpty();
    assertThat(read(tracker, LENGTH)).isEmpty();
    assertThat(read(tracker, LENGTH, MIB, LENGTH / 4, LENGTH / 2))
        .containsExactly("opened", "closed");
    assertThat(read(tracker, LENGTH)).containsExactly("opened", "closed");
  }

  @Test
  void an_open_alone_counts_only_for_a_small_file() {
    assertThat(read(tracker(false), LENGTH)).isEmpty();
    assertThat(read(tracker(false), 0)).containsExactly("opened", "closed");
  }
}
