package io.curvefs.client.meta.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.ChangeNotice;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.Inode;
import io.curvefs.slice.FileSpans;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class FileWatchTest {
  private final FileWatch watch = new FileWatch();

  private static ChangeNotice.Builder notice() {
    return ChangeNotice.newBuilder().setFile(Inode.newBuilder().setDataVersion(5));
  }

  private static ChangeNotice overwrite(long begin, long end) {
    return notice().addOverwritten(FileSpans.of(begin, end)).build();
  }

  private void read(long begin, long end) {
    assertThat(watch.addReader(1, false)).isEqualTo(FileWatch.COVERED);
    assertThat(watch.use(begin, end)).isEqualTo(FileWatch.COVERED);
  }

  private FileSpan span() {
    return watch.toMessage().getSpan();
  }

  @Test
  void a_file_without_readers_is_watched_again_when_the_first_one_arrives() {
    assertThat(watch.onNotice(overwrite(0, 10))).isFalse();
    assertThat(FileSpans.isEmpty(span())).isTrue();
    assertThat(watch.toMessage().getGrowth()).isFalse();

    assertThat(watch.addReader(5, false)).isNotEqualTo(FileWatch.COVERED);
    assertThat(span()).isEqualTo(FileSpans.ALL);
    assertThat(watch.toMessage().getGrowth()).isTrue();
  }

  @Test
  void changes_beside_the_used_bytes_narrow_the_watch_and_others_do_not() {
    read(100, 200);

    watch.onNotice(overwrite(90, 101));
    watch.onNotice(overwrite(199, 300));
    assertThat(span()).isEqualTo(FileSpans.ALL);

    watch.onNotice(overwrite(10, 20));
    watch.onNotice(overwrite(300, 400));
    assertThat(span()).isEqualTo(FileSpans.of(20, 300));
    assertThat(watch.use(20, 300)).isEqualTo(FileWatch.COVERED);
  }

  @Test
  void a_truncation_does_not_narrow_the_watch() {
    read(0, 10);

    watch.onNotice(overwrite(100, Long.MAX_VALUE).toBuilder().setTruncated(true).build());

    assertThat(span()).isEqualTo(FileSpans.ALL);
  }

  @Test
  void pages_from_an_earlier_open_count_as_used() {
    assertThat(watch.addReader(1, true)).isEqualTo(FileWatch.COVERED);

    watch.onNotice(overwrite(300, 400));

    assertThat(span()).isEqualTo(FileSpans.ALL);
  }

  @Test
  void a_wider_watch_covers_no_read_until_its_latest_widening_is_confirmed() {
    read(0, 10);
    watch.onNotice(overwrite(100, 200));
    long first = watch.use(100, 110);
    watch.onNotice(overwrite(300, 400));
    long second = watch.use(300, 310);

    watch.confirm(first);
    assertThat(watch.use(0, 10)).isEqualTo(second).isNotEqualTo(FileWatch.COVERED);

    watch.confirm(second);
    watch.confirm(first);
    assertThat(watch.use(0, 1000)).isEqualTo(FileWatch.COVERED);
  }

  @Test
  void only_an_open_that_a_notice_has_overtaken_needs_a_request() {
    read(0, 10);
    watch.onNotice(overwrite(0, 10));

    assertThat(watch.addReader(5, false)).isEqualTo(FileWatch.COVERED);
    assertThat(watch.addReader(4, false)).isNotEqualTo(FileWatch.COVERED);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void the_third_growth_ends_the_watch_of_the_growth_only_in_a_crowd(boolean isCrowded) {
    read(0, 10);
    ChangeNotice growth = notice().setGrown(FileSpans.of(10, 20)).setCrowded(isCrowded).build();

    watch.onNotice(growth);
    watch.onNotice(growth);
    assertThat(watch.missesGrowth()).isFalse();

    watch.onNotice(growth);
    assertThat(watch.missesGrowth()).isEqualTo(isCrowded);
    assertThat(span()).isEqualTo(FileSpans.ALL);
  }
}
