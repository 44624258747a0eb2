package io.curvefs.client.pagecache;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import io.curvefs.client.file.DirtyRanges.DirtyRange;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.InodeVersionCalculator;
import io.curvefs.testing.TestSeed;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;

class ServedPagesTest {
  private static final InodeId FILE = new InodeId(7);
  private static final int MIB = 1 << 20;

  private final ServedPages.ServedFile file = new ServedPages(16 << 10).new ServedFile(FILE, 5);

  private List<DirtyRange> changes(long offset, byte[] pages) {
    return file.changes(offset, ByteBuffer.wrap(pages)).all();
  }

  @Test
  void the_changes_turn_the_served_pages_into_the_written_ones() {
    long seed = TestSeed.get();
    Random random = new Random(seed);
    byte[] stored = new byte[20_000];
    byte[] pages = stored.clone();
    for (int round = 0; round < 2000; round++) {
      file.record(0, ByteBuffer.wrap(pages));
      int from = random.nextInt(pages.length);
      int to = Math.min(pages.length, from + 1 + random.nextInt(1 << random.nextInt(13)));
      Arrays.fill(pages, from, to, (byte) (random.nextBoolean() ? 0 : round));
      for (DirtyRange range : changes(0, pages)) {
        System.arraycopy(pages, range.from(), stored, range.from(), range.length());
      }
      assertThat(Arrays.mismatch(stored, pages)).as("seed %d", seed).isEqualTo(-1);
    }
  }

  @Test
  void only_gaps_of_256_bytes_separate_changes_also_across_pages() {
    byte[] pages = new byte[8192];
    file.record(0, ByteBuffer.wrap(pages));
    pages[4000] = 1;
    pages[4256] = 1;
    pages[4513] = 1;
    assertThat(changes(0, pages))
        .containsExactly(new DirtyRange(4000, 4257), new DirtyRange(4513, 4514));
  }

  @Test
  void an_evicted_page_counts_as_changed() {
    byte[] zeros = new byte[MIB];
    for (long number = 0; number < 20; number++) {
      file.record(number * MIB, ByteBuffer.wrap(zeros));
    }
    assertThat(changes(0, zeros)).containsExactly(new DirtyRange(0, MIB));
    assertThat(changes(19L * MIB, zeros)).isEmpty();
  }

  private static List<String> logOf(Runnable action) {
    Logger logger = (Logger) LoggerFactory.getLogger(ServedPages.class);
    ListAppender<ILoggingEvent> events = new ListAppender<>();
    events.start();
    logger.addAppender(events);
    try {
      action.run();
    } finally {
      logger.detachAppender(events);
    }
    return events.list.stream().map(ILoggingEvent::getFormattedMessage).toList();
  }

  @Test
  void mapped_writes_to_a_shared_file_log_one_warning() {
    assertThat(logOf(file::markShared)).isEmpty();
    assertThat(logOf(() -> changes(0, new byte[1])))
        .singleElement()
        .asString()
        .startsWith("inode " + FILE + " is");
    assertThat(logOf(() -> changes(0, new byte[1]))).isEmpty();
  }

  @Test
  void a_new_leader_is_not_reported_as_another_host() {
    long first = InodeVersionCalculator.next(5, 77);
    changes(0, new byte[1]);
    assertThat(logOf(() -> file.changedLocally(5, first))).isEmpty();
    assertThat(file.isShared()).isFalse();
    assertThat(logOf(() -> file.changedLocally(first, first + 1))).isEmpty();
    assertThat(logOf(() -> changes(0, new byte[1]))).isEmpty();
    assertThat(logOf(() -> file.changedLocally(first + 2, first + 3))).hasSize(1);
  }

  @Test
  void a_new_leader_does_not_hide_the_change_of_another_host() {
    changes(0, new byte[1]);
    assertThat(logOf(() -> file.changedLocally(6, InodeVersionCalculator.next(6, 77)))).hasSize(1);
    assertThat(file.isShared()).isTrue();
  }

  @Test
  void a_file_is_shared_once_a_commit_skips_a_version() {
    file.changedLocally(5, 6);
    assertThat(file.isShared()).isFalse();
    file.changedLocally(7, 8);
    assertThat(file.isShared()).isTrue();
    assertThat(file.version()).isEqualTo(6);
  }
}
