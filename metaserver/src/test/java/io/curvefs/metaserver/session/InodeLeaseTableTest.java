package io.curvefs.metaserver.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class InodeLeaseTableTest {
  private static final int FILE_SYSTEM = 1;
  private static final SessionId ONE = new SessionId(1);
  private static final SessionId OTHER = new SessionId(2);
  private static final InodeId FILE = new InodeId(1000);

  private long now = 1_000_000_000_000L;
  private final List<SessionId> silent = new ArrayList<>();
  private final RecallCounters counters = new RecallCounters();
  private final InodeLeaseTable leases = table(List.of());

  private InodeLeaseTable table(List<SessionId> earlier) {
    return new InodeLeaseTable(
        5, LeasePeriods.DEFAULT, earlier, () -> now, silent::add, counters, 256 << 20);
  }

  private static List<InodeId> inodes(long first, long count) {
    return LongStream.range(first, first + count).mapToObj(InodeId::new).toList();
  }

  /** Inodes of which the session may not rely on what it is told now. */
  private List<InodeId> refused(SessionId session, List<InodeId> inodes) {
    return leases.lease(leases.renew(session).lease(), leases.readTimestamp(), FILE_SYSTEM, inodes);
  }

  private InodeChange change(InodeId inode) {
    return leases.begin(FILE_SYSTEM, List.of(inode));
  }

  @Test
  void later_changes_join_the_recall_that_waits_for_a_dead_holder() {
    List<SessionId> live = IntStream.rangeClosed(2, 100).mapToObj(SessionId::new).toList();
    refused(ONE, List.of(FILE));
    live.forEach(session -> refused(session, List.of(FILE)));
    List<InodeChange> changes = new ArrayList<>();
    int delivered = 0;
    for (SessionId writer : live) {
      changes.add(leases.begin(FILE_SYSTEM, List.of(FILE), writer));
      for (SessionId holder : live) {
        InodeLeaseTable.PendingRecalls pending = leases.pendingRecalls(holder);
        delivered += pending.inodes().size();
        leases.acknowledgeRecall(holder, pending.number());
      }
    }
    assertThat(delivered).isEqualTo(99);
    assertThat(changes).noneMatch(change -> change.recalled().isDone());
    now += changes.get(98).maxWaitNanos();
    leases.expire();
    assertThat(changes).allMatch(change -> change.recalled().isDone());
    assertThat(counters.recalls()).isEqualTo(100);
    assertThat(counters.waits()).isEqualTo(99);
    assertThat(counters.waitSeconds()).isEqualTo(990);
    assertThat(counters.timeouts()).isEqualTo(1);
  }

  @Test
  void a_holder_that_acknowledges_a_continuous_stream_of_recalls_keeps_its_lease() {
    List<InodeId> files = LongStream.rangeClosed(1, 30).mapToObj(i -> new InodeId(i << 8)).toList();
    refused(ONE, files);
    long lease = leases.renew(ONE).lease();
    for (InodeId file : files) {
      long delivered = leases.pendingRecalls(ONE).number();
      change(file); // while the acknowledgement is in transit
      now += Duration.ofSeconds(1).toNanos();
      leases.acknowledgeRecall(ONE, delivered);
      assertThat(leases.renew(ONE).lease()).isEqualTo(lease);
      leases.expire();
    }
    assertThat(silent).isEmpty();
  }

  @Test
  void a_holder_that_renews_but_never_acknowledges_delays_a_change_by_one_period() {
    refused(ONE, List.of(FILE));
    now += Duration.ofSeconds(2).toNanos();
    long began = now;
    InodeChange change = change(FILE);
    change.scheduleExpiry(
        (nanos, task) -> {
          now += nanos;
          assertThat(leases.renew(ONE).isNew()).isFalse();
          assertThat(change.recalled()).isNotDone();
          task.run();
        });
    assertThat(change.recalled()).isDone();
    assertThat(now - began).isEqualTo(LeasePeriods.DEFAULT.metadata().toNanos());
  }

  @Test
  void only_the_recalls_of_a_silent_holder_are_stalled() {
    Duration second = Duration.ofSeconds(1);
    refused(ONE, List.of(FILE, new InodeId(2000)));
    refused(OTHER, inodes(3000, 1));
    change(FILE);
    assertThat(leases.isStalled(FILE_SYSTEM, List.of(FILE), second)).isFalse();
    now += second.toNanos();
    change(new InodeId(2000));
    change(new InodeId(3000));
    assertThat(leases.isStalled(FILE_SYSTEM, inodes(2000, 1), second)).isTrue();
    assertThat(leases.isStalled(FILE_SYSTEM, inodes(3000, 1), second)).isFalse();
  }

  @Test
  void ended_holders_share_table_scans_and_pass_no_lease_to_later_ones() {
    refused(ONE, List.of(FILE));
    for (int i = 10; i < 1010; i++) {
      refused(new SessionId(i), List.of(FILE, new InodeId(i * 256L)));
      leases.removeSession(new SessionId(i));
    }
    assertThat(leases.sweeps()).isEqualTo(3);
    refused(OTHER, inodes(1009 * 256, 1));
    assertThat(leases.begin(FILE_SYSTEM, inodes(1009 * 256, 1), OTHER).recalled()).isDone();
    for (int i = 10; i < 1009; i++) {
      assertThat(change(new InodeId(i * 256L)).recalled()).isDone();
    }
    assertThat(change(FILE).recalled()).isNotDone();
    assertThat(counters.recalls()).isEqualTo(1);
  }

  @Test
  void a_change_waits_until_all_who_rely_on_the_inode_have_forgotten_it() {
    assertThat(refused(ONE, List.of(FILE))).isEmpty();
    assertThat(refused(OTHER, List.of(FILE))).isEmpty();
    InodeChange change = change(FILE);
    assertThat(change.recalled()).isNotDone();

    InodeLeaseTable.PendingRecalls forget = leases.pendingRecalls(ONE);
    assertThat(forget.inodes()).containsExactly(FILE);
    leases.acknowledgeRecall(ONE, forget.number());
    assertThat(change.recalled()).isNotDone();
    leases.acknowledgeRecall(OTHER, leases.pendingRecalls(OTHER).number());
    assertThat(change.recalled()).isDone();
    change.end();
    assertThat(change(FILE).recalled()).as("nobody relies on it any more").isDone();
  }

  @Test
  void nobody_is_leased_what_changes_or_has_just_changed() {
    InodeChange change = change(FILE);
    now += LeasePeriods.DEFAULT.cooldown().multipliedBy(2).toNanos();
    assertThat(refused(ONE, List.of(FILE))).as("it changes").containsExactly(FILE);
    long reading = leases.readTimestamp();
    change.end();
    now += LeasePeriods.DEFAULT.cooldown().toNanos() + 1;
    assertThat(leases.lease(leases.renew(ONE).lease(), reading, FILE_SYSTEM, List.of(FILE)))
        .as("it was read before")
        .containsExactly(FILE);
    assertThat(refused(ONE, List.of(FILE))).isEmpty();
  }

  @Test
  void a_lease_that_has_run_out_holds_nobody_up_and_counts_no_more() {
    refused(ONE, List.of(FILE));
    long lease = leases.renew(ONE).lease();
    InodeChange change = change(FILE);
    assertThat(change.maxWaitNanos()).isEqualTo(LeasePeriods.DEFAULT.metadata().toNanos());
    now += change.maxWaitNanos() - 1;
    assertThat(leases.renew(ONE).period()).as("before it has forgotten").hasNanos(1);
    leases.expire();
    assertThat(change.recalled()).isNotDone();
    now++;
    leases.expire();
    assertThat(change.recalled()).isDone();
    assertThat(silent).containsExactly(ONE);
    assertThat(leases.renew(ONE).lease()).isGreaterThan(lease);
  }

  @Test
  void a_next_leader_changes_nothing_before_all_have_reported_or_their_leases_have_run_out() {
    InodeLeaseTable next = table(List.of(ONE, OTHER));
    InodeChange change = next.begin(FILE_SYSTEM, List.of(FILE));
    assertThat(next.begin(FILE_SYSTEM, List.of()).recalled()).as("nobody can rely on it").isDone();
    next.reported(ONE);
    assertThat(change.recalled()).isNotDone();
    next.removeSession(OTHER);
    assertThat(change.recalled()).isDone();

    InodeLeaseTable known = table(List.of(ONE, OTHER));
    known.settle(Set.of(ONE));
    assertThat(known.isSettled()).isFalse();
    known.settle(Set.of(OTHER));
    assertThat(known.isSettled()).as("neither of them is left").isTrue();

    InodeLeaseTable silentOnes = table(List.of(ONE));
    InodeChange late = silentOnes.begin(FILE_SYSTEM, List.of(FILE));
    now += late.maxWaitNanos();
    silentOnes.expire();
    assertThat(late.recalled()).isDone();
  }

  @Test
  void changing_a_whole_set_takes_it_back_in_few_steps() {
    List<InodeId> files = inodes(1024, 256);
    assertThat(refused(ONE, files)).isEmpty();
    int waited = 0;
    for (InodeId file : files) {
      InodeChange change = change(file);
      if (!change.recalled().isDone()) {
        waited++;
        leases.acknowledgeRecall(ONE, leases.pendingRecalls(ONE).number());
      }
      assertThat(change.recalled()).isDone();
      change.end();
    }
    assertThat(waited).isEqualTo(3);
  }

  @Test
  void a_session_that_alone_relies_on_an_inode_changes_it_without_being_asked() {
    assertThat(refused(ONE, List.of(FILE))).isEmpty();
    long lease = leases.renew(ONE).lease();
    InodeChange own = leases.begin(FILE_SYSTEM, List.of(FILE), ONE);
    assertThat(own.recalled()).isDone();
    assertThat(own.end(lease))
        .isEqualTo(new InodeLeaseTable.ChangeLeaseInfo(List.of(FILE), lease, List.of()));
    assertThat(change(FILE).recalled()).as("it is asked when another changes it").isNotDone();
  }

  @Test
  void what_another_has_changed_is_not_leased_to_who_read_it_before_and_changes_it_too() {
    long lease = leases.renew(ONE).lease();
    long reading = leases.readTimestamp();
    change(FILE).end();
    now++;
    leases.begin(FILE_SYSTEM, List.of(FILE), ONE).end();
    assertThat(leases.lease(lease, reading, FILE_SYSTEM, List.of(FILE))).containsExactly(FILE);
  }

  @Test
  void the_smallest_heap_of_a_metaserver_leases_five_million_files_in_one_group() {
    InodeLeaseTable table =
        new InodeLeaseTable(
            5, LeasePeriods.DEFAULT, List.of(), () -> now, silent::add, counters, 495 << 20);
    List<InodeId> oneOfEachRange =
        LongStream.rangeClosed(1, 5_500_000 >> 8).mapToObj(i -> new InodeId(i << 8)).toList();
    long lease = table.renew(ONE).lease();
    assertThat(table.lease(lease, table.readTimestamp(), FILE_SYSTEM, oneOfEachRange)).isEmpty();
  }

  @Test
  void when_the_table_is_full_what_was_leased_first_is_taken_back() {
    List<InodeId> files = LongStream.range(1, 1 << 14).mapToObj(i -> new InodeId(i << 8)).toList();
    assertThat(refused(ONE, files)).isEmpty();
    assertThat(refused(ONE, inodes(1, 1))).isEmpty();
    InodeId late = new InodeId(1L << 30);
    assertThat(refused(ONE, List.of(late))).containsExactly(late);

    InodeLeaseTable.PendingRecalls forget = leases.pendingRecalls(ONE);
    assertThat(forget.inodes()).containsExactly(files.get(0));
    assertThat(forget.hasChange()).isFalse();
    leases.acknowledgeRecall(ONE, forget.number());
    assertThat(refused(ONE, List.of(late))).isEmpty();

    assertThat(leases.begin(FILE_SYSTEM, List.of(late)).recalled()).isNotDone();
    assertThat(leases.pendingRecalls(ONE).hasChange()).isTrue();
  }

  @Test
  void a_leader_with_shortened_periods_waits_the_default_only_for_leases_of_earlier_terms() {
    LeasePeriods periods =
        new LeasePeriods(Duration.ofSeconds(6), Duration.ofSeconds(5), Duration.ofMillis(1));
    InodeLeaseTable table =
        new InodeLeaseTable(5, periods, List.of(OTHER), () -> now, silent::add, counters);
    InodeChange first = table.begin(FILE_SYSTEM, List.of(FILE));
    now += LeasePeriods.DEFAULT.metadata().toNanos() - 1;
    table.expire();
    assertThat(first.recalled()).isNotDone();
    now++;
    table.expire();
    assertThat(first.recalled()).isDone();
    first.end();

    now += periods.cooldown().toNanos();
    assertThat(table.lease(table.renew(ONE).lease(), now, FILE_SYSTEM, List.of(FILE))).isEmpty();
    assertThat(table.begin(FILE_SYSTEM, List.of(FILE)).maxWaitNanos())
        .isEqualTo(periods.metadata().toNanos());
  }

  @Test
  void only_reads_of_the_sender_after_an_applied_change_skip_the_cooldown() {
    now += LeasePeriods.DEFAULT.cooldown().toNanos();
    long lease = leases.renew(ONE).lease();
    InodeChange change = change(FILE);
    change.skipCooldownFor(ONE);
    assertThat(refused(ONE, List.of(FILE))).as("during the change").isNotEmpty();
    long earlierRead = leases.readTimestamp();
    now++;
    change.end(true, 0);
    assertThat(leases.lease(lease, earlierRead, FILE_SYSTEM, List.of(FILE))).isNotEmpty();
    assertThat(refused(OTHER, List.of(FILE))).isNotEmpty();
    assertThat(refused(ONE, List.of(FILE))).isEmpty();

    InodeId other = new InodeId(5000);
    InodeChange aborted = change(other);
    aborted.skipCooldownFor(ONE);
    aborted.end(false, 0);
    assertThat(refused(ONE, List.of(other))).as("its retry must need no recall").isNotEmpty();
  }
}
