package io.curvefs.tools.profile;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import io.curvefs.client.accesslog.AccessRecord;
import io.curvefs.tools.profile.AccessLogAggregator.GroupingField;
import io.curvefs.tools.profile.AccessLogAggregator.ProfileRow;
import java.time.Instant;
import java.util.List;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.LongRange;
import net.jqwik.api.constraints.Size;
import org.junit.jupiter.api.Test;

class AccessLogAggregatorTest {
  private static AccessRecord access(String operation, long inode, long micros) {
    return new AccessRecord(
        Instant.EPOCH, 1000, 100, 7, operation, inode, "", AccessRecord.OK, micros);
  }

  @Test
  void requests_are_added_up_by_operation_the_costliest_first() {
    AccessLogAggregator profile = new AccessLogAggregator(GroupingField.OP);
    for (int i = 0; i < 98; i++) {
      profile.add(access("read", i, 10));
    }
    profile.add(access("read", 1, 20));
    profile.add(access("read", 1, 5000));
    profile.add(access("flush", 1, 18_000));

    assertThat(profile.records()).isEqualTo(101);
    List<ProfileRow> lines = profile.lines(10);
    assertThat(lines).extracting(ProfileRow::key).containsExactly("flush", "read");
    ProfileRow read = lines.get(1);
    assertThat(read.count()).isEqualTo(100);
    assertThat(read.averageMicros()).isEqualTo(60);
    assertThat(read.p99Micros()).isEqualTo(20);
    assertThat(read.totalSeconds()).isEqualTo(0.006);
    assertThat(read.sharePercent()).isEqualTo(25);
    assertThat(profile.lines(1)).extracting(ProfileRow::key).containsExactly("flush");
  }

  @Test
  void requests_are_told_apart_by_who_made_them_or_what_they_are_about() {
    AccessRecord access = access("read", 4711, 10);
    for (GroupingField by : GroupingField.values()) {
      AccessLogAggregator profile = new AccessLogAggregator(by);
      profile.add(access);
      assertThat(profile.lines(1).get(0).key())
          .isEqualTo(
              switch (by) {
                case OP -> "read";
                case UID -> "1000";
                case PID -> "7";
                case INODE -> "4711";
              });
    }
  }

  @Test
  void lines_that_are_none_of_ours_are_counted_and_do_no_harm() {
    AccessLogAggregator profile = new AccessLogAggregator(GroupingField.OP);
    profile.add("nonsense");
    profile.add(access("read", 1, 10).toString());
    profile.add("");

    assertThat(profile.malformed()).isEqualTo(2);
    assertThat(profile.records()).isEqualTo(1);
  }

  @Test
  void a_profile_of_nothing_is_empty() {
    assertThat(new AccessLogAggregator(GroupingField.OP).lines(10)).isEmpty();
  }

  @Test
  void more_keys_than_fit_are_one_together() {
    AccessLogAggregator profile = new AccessLogAggregator(GroupingField.INODE);
    for (int i = 0; i < AccessLogAggregator.KEYS_MAX + 5; i++) {
      profile.add(access("read", i, 1));
    }
    assertThat(profile.lines(Integer.MAX_VALUE)).hasSize(AccessLogAggregator.KEYS_MAX + 1);
    assertThat(profile.lines(1))
        .containsExactly(
            new ProfileRow(
                AccessLogAggregator.OTHERS,
                5,
                1,
                1,
                5e-6,
                500.0 / (AccessLogAggregator.KEYS_MAX + 5)));
  }

  @Property
  void a_percentile_is_at_most_a_32nd_too_high(
      @ForAll @Size(min = 1, max = 200) List<@LongRange(max = 1L << 40) Long> micros) {
    LatencyHistogram durations = new LatencyHistogram();
    micros.forEach(durations::add);

    List<Long> sorted = micros.stream().sorted().toList();
    long exact = sorted.get((sorted.size() * 99 + 99) / 100 - 1);
    assertThat(durations.percentile(99)).isBetween(exact, exact + exact / 32);
    assertThat(durations.total()).isEqualTo(micros.stream().mapToLong(Long::longValue).sum());
    assertThat((double) durations.count()).isCloseTo(micros.size(), within(0.0));
  }
}
