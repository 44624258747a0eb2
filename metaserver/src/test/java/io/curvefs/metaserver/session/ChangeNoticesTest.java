package io.curvefs.metaserver.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.proto.ChangeNotice;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.NoticeAcknowledgement;
import io.curvefs.proto.Watch;
import io.curvefs.slice.FileSpans;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.LongStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ChangeNoticesTest {
  private static final Duration LEASE = Duration.ofSeconds(10);
  private static final SessionId WRITER = new SessionId(1);
  private static final SessionId READER = new SessionId(2);
  private static final FileKey FILE = file(7);
  private static final long OPEN = 3;

  private final SessionOpenInodeTracker opens = new SessionOpenInodeTracker(List.of());
  private long now;
  private final ChangeNotices notices =
      new ChangeNotices(2, LEASE, opens, () -> now, new RecallCounters());

  private static FileKey file(long inode) {
    return new FileKey(1, new InodeId(inode));
  }

  @BeforeEach
  void openOnTheReader() {
    notices.onFullReport(READER);
    opens.open(FILE, READER, OPEN);
  }

  private long overwrite(FileKey file, long begin, long end) {
    ChangeNotice.Builder change = ChangeNotice.newBuilder().setInode(file.inode().value());
    return notices.onChanged(file, WRITER, change.addOverwritten(FileSpans.of(begin, end)).build());
  }

  private KeepOpenReply poll(long received) {
    KeepOpenReply.Builder reply = KeepOpenReply.newBuilder();
    notices.onPoll(READER, received, new CompletableFuture<>());
    notices.addTo(reply, READER);
    return reply.build();
  }

  private static NoticeAcknowledgement.Builder of(KeepOpenReply reply) {
    return NoticeAcknowledgement.newBuilder().setNoticeNumber(reply.getNoticeNumber());
  }

  private void acknowledge(NoticeAcknowledgement.Builder done) {
    notices.acknowledge(READER, FILE, done.build());
  }

  private CompletableFuture<Boolean> settled(long number) {
    return notices.awaitSettled(FILE, WRITER, number);
  }

  @Test
  void a_sync_is_announced_once_to_a_session_that_has_asked_for_it() {
    long change = overwrite(FILE, 0, 10);
    KeepOpenReply first = poll(0);
    acknowledge(of(first).setWatch(Watch.newBuilder().setOpenNumber(OPEN).setSync(true)));

    long sync = notices.onSynced(FILE, WRITER, change);
    assertThat(notices.onSynced(FILE, new SessionId(9), change)).isEqualTo(sync);
    CompletableFuture<Boolean> settled = settled(sync);
    KeepOpenReply second = poll(first.getNoticeNumber());
    assertThat(second.getNoticesList()).singleElement().matches(ChangeNotice::getSynced);
    assertThat(settled).isNotDone();
    acknowledge(of(second));
    assertThat(settled).isDone();
    assertThat(notices.onSynced(FILE, WRITER, change)).isZero();
  }

  @Test
  void a_sync_is_not_announced_to_a_mere_reader() {
    long change = overwrite(FILE, 0, 10);
    KeepOpenReply reply = poll(0);
    acknowledge(of(reply).setWatch(Watch.newBuilder().setOpenNumber(OPEN)));
    assertThat(notices.onSynced(FILE, WRITER, change)).isZero();
    assertThat(poll(reply.getNoticeNumber()).getNoticesList()).isEmpty();
  }

  @Test
  void a_change_wakes_the_poll_and_is_settled_by_its_acknowledgement() {
    CompletableFuture<Void> woken = new CompletableFuture<>();
    notices.onPoll(READER, 0, woken);
    assertThat(woken).isNotDone();

    CompletableFuture<Boolean> settled = settled(overwrite(FILE, 0, 10));
    assertThat(woken).isDone();
    KeepOpenReply reply = poll(0);
    assertThat(poll(reply.getNoticeNumber()).getNoticesList()).isEmpty();
    assertThat(settled).isNotDone();

    acknowledge(of(reply));
    assertThat(settled).isCompletedWithValue(true);
  }

  @Test
  void neither_the_writer_nor_a_session_that_does_not_watch_gets_a_notice() {
    notices.onFullReport(WRITER);
    opens.open(file(8), WRITER, 1);
    opens.open(file(8), new SessionId(3), 1);

    assertThat(overwrite(file(8), 0, 10)).isZero();
  }

  @Test
  void the_notice_of_a_lost_response_is_repeated_with_later_changes() {
    overwrite(FILE, 0, 10);
    assertThat(poll(0).getNoticesCount()).isEqualTo(1);
    overwrite(FILE, 20, 30);

    assertThat(poll(0).getNoticesList())
        .singleElement()
        .extracting(ChangeNotice::getOverwrittenList)
        .isEqualTo(List.of(FileSpans.of(0, 10), FileSpans.of(20, 30)));
  }

  @Test
  void an_acknowledgement_settles_only_earlier_changes_in_whatever_order_it_arrives() {
    long first = overwrite(FILE, 0, 10);
    KeepOpenReply one = poll(0);
    long second = overwrite(FILE, 0, 10);
    KeepOpenReply two = poll(one.getNoticeNumber());
    long third = overwrite(FILE, 0, 10);

    acknowledge(of(two));
    acknowledge(of(one));

    assertThat(settled(first)).isDone();
    assertThat(settled(second)).isDone();
    assertThat(settled(third)).isNotDone();
  }

  @Test
  void more_than_a_thousand_notices_take_several_responses_even_if_one_is_lost() {
    LongStream.range(100, 2599).forEach(inode -> opens.open(file(inode), READER, OPEN));
    notices.onFullReport(READER);

    KeepOpenReply first = poll(0);
    KeepOpenReply lost = poll(first.getNoticeNumber());
    KeepOpenReply second = poll(first.getNoticeNumber());
    KeepOpenReply third = poll(second.getNoticeNumber());

    List<KeepOpenReply> received = List.of(first, second, third);
    assertThat(second.getNoticesList()).isEqualTo(lost.getNoticesList());
    assertThat(received).map(KeepOpenReply::getNoticesCount).containsExactly(1000, 1000, 500);
    assertThat(received).map(KeepOpenReply::getHasMoreNotices).containsExactly(true, true, false);
    assertThat(
            received.stream()
                .flatMap(reply -> reply.getNoticesList().stream())
                .map(notice -> file(notice.getInode()))
                .toList())
        .isEqualTo(opens.openBy(READER));
  }

  @Test
  void a_narrow_watch_lasts_until_the_next_open() {
    overwrite(FILE, 100, 110);
    Watch.Builder start = Watch.newBuilder().setOpenNumber(OPEN).setSpan(FileSpans.of(0, 100));
    acknowledge(of(poll(0)).setWatch(start));
    assertThat(overwrite(FILE, 100, 110)).isZero();
    assertThat(overwrite(FILE, 99, 110)).isPositive();

    opens.open(FILE, READER, OPEN + 1);
    acknowledge(of(poll(0)).setWatch(start));

    assertThat(overwrite(FILE, 100, 110)).isPositive();
  }

  @Test
  void a_watcher_that_returns_is_awaited_again_although_it_owes_an_old_notice() {
    overwrite(FILE, 0, 10);
    now += 2 * LEASE.toNanos();
    poll(0);

    long number = overwrite(FILE, 0, 10);

    assertThat(settled(number)).isNotDone();
  }

  @Test
  void a_silent_watcher_delays_changes_until_its_lease_ends() {
    now = LEASE.toNanos() - 1;
    long number = overwrite(FILE, 0, 10);
    assertThat(settled(number)).isNotDone();

    now++;
    assertThat(settled(number)).isDone();
    assertThat(poll(0).getNoticesCount()).isEqualTo(1);
  }

  @Test
  void a_watcher_that_polls_but_does_not_acknowledge_delays_only_that_file_and_once() {
    opens.open(file(8), READER, 1);
    overwrite(FILE, 0, 10);
    now = LEASE.toNanos() / 2;
    poll(0);
    now = LEASE.toNanos();
    assertThat(poll(0).getNoticesCount()).isEqualTo(1);

    assertThat(settled(overwrite(FILE, 0, 10))).isDone();
    assertThat(notices.awaitSettled(file(8), WRITER, overwrite(file(8), 0, 10))).isNotDone();
  }

  @Test
  void the_end_of_a_session_releases_the_writers() {
    CompletableFuture<Boolean> settled = settled(overwrite(FILE, 0, 10));

    notices.removeSession(READER);

    assertThat(settled).isDone();
  }

  @Test
  void a_number_of_another_term_waits_for_the_notices_that_answer_the_reports() {
    notices.onFullReport(READER);

    CompletableFuture<Boolean> settled = settled(notices.inThisTerm((1L << 32) + 5));
    assertThat(settled).isNotDone();

    acknowledge(of(poll(0)));
    assertThat(settled).isDone();
  }
}
