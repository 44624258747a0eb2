package io.curvefs.client.meta.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.state.MountState;
import io.curvefs.id.InodeId;
import io.curvefs.proto.OpenInode;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class OpenFileTrackerTest {
  private static final InodeId FILE = new InodeId(7);

  private final OpenFileTracker files = new OpenFileTracker(MountState.inMemory());

  private void open() {
    long number = files.beginOpen();
    files.opened(FILE, number);
    files.endOpen(number);
  }

  @Test
  void a_full_report_is_complete_up_to_its_number_while_files_are_opened() throws Exception {
    FutureTask<Boolean> opens =
        new FutureTask<>(
            () ->
                LongStream.rangeClosed(1, 50_000)
                    .mapToObj(InodeId::new)
                    .allMatch(files::openLocally));
    long first = files.fullReport().upTo();
    new Thread(opens).start();
    do {
      OpenFileTracker.FullReport report = files.fullReport();
      assertThat(report.opened().stream().filter(open -> open.getNumber() <= report.upTo()).count())
          .isEqualTo(report.upTo() - first);
    } while (!opens.isDone());
    assertThat(opens.get()).isTrue();
  }

  @Test
  void a_removal_prevents_local_opens_only_in_its_scope() {
    files.beginRemoval(List.of(FILE));
    assertThat(files.openLocally(FILE)).isFalse();
    assertThat(files.openLocally(new InodeId(9001))).isTrue();
    files.beginRemoval(null);
    assertThat(files.openLocally(new InodeId(9002))).isFalse();
    files.endRemoval(null);
    files.endRemoval(List.of(FILE));
    assertThat(files.openLocally(FILE)).isTrue();
  }

  @Test
  @Timeout(60)
  void a_close_is_waited_for_while_its_message_is_under_way() throws Exception {
    open();
    files.close(FILE);
    assertThat(files.takeClosed()).hasSize(1);
    assertThat(files.hasUnreportedCloses()).isTrue();
    FutureTask<Long> waiting =
        new FutureTask<>(
            () -> {
              files.awaitClosesReported(Scheduler.SYSTEM, Deadline.in(Duration.ofHours(1)));
              return files.closeReportsEnded();
            });
    Thread writer = new Thread(waiting);
    writer.setDaemon(true);
    writer.start();
    while (writer.getState() != Thread.State.TIMED_WAITING && !waiting.isDone()) {
      Thread.sleep(1);
    }

    files.endCloseReport();
    assertThat(waiting.get()).isEqualTo(1);
    assertThat(files.hasUnreportedCloses()).isFalse();
  }

  @Test
  void a_report_does_not_speak_for_opens_that_are_being_asked_for() {
    long first = files.beginOpen();
    long second = files.beginOpen();
    files.opened(FILE, second);
    files.endOpen(second);
    assertThat(files.fullReport().upTo()).isEqualTo(first - 1);
    assertThat(files.fullReport().opened()).hasSize(1);

    files.endOpen(first); // refused
    assertThat(files.fullReport().upTo()).isEqualTo(second);
  }

  @Test
  void an_open_that_was_answered_after_a_report_of_everything_is_told_with_the_next() {
    long number = files.beginOpen();
    assertThat(files.fullReport().opened()).isEmpty();
    files.opened(FILE, number);
    files.endOpen(number);
    assertThat(files.beginOpenReport()).extracting(OpenInode::getNumber).containsExactly(number);

    files.endOpenReport(List.of());
    files.close(FILE);
    assertThat(files.takeClosed()).as("who granted it may still lead").hasSize(1);
  }

  @Test
  void a_close_is_told_when_the_answer_to_its_open_was_lost() {
    files.openLocally(FILE);
    files.beginOpenReport();
    files.endOpenReport(List.of());
    files.close(FILE);
    assertThat(files.takeClosed()).hasSize(1);
  }

  @Test
  void a_close_is_told_once_the_last_handle_is_gone() {
    open();
    open();
    files.close(FILE);
    assertThat(files.takeClosed()).isEmpty();
    files.close(FILE);
    assertThat(files.takeClosed()).hasSize(1);
    assertThat(files.takeClosed()).isEmpty();
  }

  @Test
  void a_close_does_not_end_an_older_open_whose_answer_comes_late() {
    long first = files.beginOpen();
    long second = files.beginOpen();
    files.opened(FILE, second);
    files.endOpen(second);
    files.close(FILE);
    assertThat(files.takeClosed()).as("while the first is under way").isEmpty();

    files.opened(FILE, first);
    files.endOpen(first);
    assertThat(files.takeClosed()).as("while it is open").isEmpty();

    files.close(FILE);
    assertThat(files.takeClosed()).extracting(OpenInode::getNumber).containsExactly(second);
  }

  @Test
  void a_close_that_could_not_be_told_is_told_again() {
    open();
    files.close(FILE);
    files.requeueCloses(files.takeClosed());
    assertThat(files.takeClosed()).hasSize(1);
  }

  @Test
  void what_is_held_and_closed_before_it_was_told_is_never_told() {
    files.openLocally(FILE);
    files.openLocally(FILE);
    files.close(FILE);
    files.close(FILE);

    assertThat(files.hasUnreportedOpens()).isFalse();
    assertThat(files.takeClosed()).isEmpty();
  }

  @Test
  void what_is_held_stays_untold_until_an_answer_came() {
    files.openLocally(FILE);
    List<OpenInode> first = files.beginOpenReport();
    assertThat(first).hasSize(1);
    files.endOpenReport(List.of());
    assertThat(files.hasUnreportedOpens()).isTrue();

    files.endOpenReport(files.beginOpenReport());
    assertThat(files.hasUnreportedOpens()).isFalse();
    assertThat(files.beginOpenReport()).isEmpty();
  }

  @Test
  void a_close_waits_for_the_message_that_tells_of_its_open() {
    files.openLocally(FILE);
    List<OpenInode> held = files.beginOpenReport();
    files.close(FILE);
    assertThat(files.takeClosed()).isEmpty();

    files.endOpenReport(held);
    assertThat(files.takeClosed()).isEqualTo(held);
  }

  @Test
  void an_open_that_asked_tells_of_what_was_held() {
    files.openLocally(FILE);
    open();
    assertThat(files.hasUnreportedOpens()).isFalse();

    files.close(FILE);
    files.close(FILE);
    assertThat(files.takeClosed()).hasSize(1);
  }
}
