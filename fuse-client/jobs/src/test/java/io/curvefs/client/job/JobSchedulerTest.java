package io.curvefs.client.job;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.job.JobScheduler.JobQueue;
import io.curvefs.error.ErrorCode;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class JobSchedulerTest {
  private final BlockingQueue<String> started = new LinkedBlockingQueue<>();
  private final Semaphore mayEnd = new Semaphore(0);
  private final JobQueue serial = new JobQueue("serial", 1);
  private final JobBudget budget = JobBudget.forHost(4L << 30, 128);
  private final Map<String, JobReservation> reservations = new ConcurrentHashMap<>();
  private final JobScheduler<Integer, String> jobs =
      new JobScheduler<>(
          budget,
          8,
          job ->
              reservations.computeIfAbsent(
                  job, name -> budget.newReservation(name.indexOf(':'), 1, 1)),
          job -> {
            started.add(job);
            mayEnd.acquireUninterruptibly();
          });

  @AfterEach
  void endAllJobs() {
    jobs.stop(job -> mayEnd.release());
    assertThat(jobs.awaitStopped(Duration.ofMinutes(1))).isTrue();
  }

  @Test
  void a_job_waits_only_in_its_own_queue_and_never_runs_once_dequeued() throws Exception {
    jobs.submit(1, "running", serial);
    assertThat(started.take()).isEqualTo("running");
    jobs.submit(2, "queued", serial);
    jobs.submit(3, "dequeued", serial);
    jobs.submit(4, "other", new JobQueue("other", 2));
    assertThat(started.take()).isEqualTo("other");

    assertThat(jobs.dequeue("running")).isFalse();
    assertThat(jobs.dequeue("dequeued")).isTrue();
    mayEnd.release(3);
    assertThat(started.take()).isEqualTo("queued");
    endAllJobs();
    assertThat(started).isEmpty();
  }

  /** The position of the colon in a job's name is its user. */
  @Test
  void a_user_waits_only_behind_own_jobs_and_takes_at_most_half_of_the_free_slots()
      throws Exception {
    int id = 0;
    while (jobs.hasRoomFor(1)) {
      jobs.submit(++id, "a:" + id, serial);
    }
    assertThat(started.take()).isEqualTo("a:1");
    while (jobs.hasRoomFor(2)) {
      jobs.submit(++id, "bb:" + id, serial);
    }
    assertThat(started.take()).isEqualTo("bb:5");

    assertThat(List.of(jobs.countOf(1), jobs.countOf(2))).containsExactly(4L, 2L);
    assertThat(jobs.hasRoomFor(3)).isTrue();
    mayEnd.release(6);
    assertThat(List.of(started.take(), started.take(), started.take(), started.take()))
        .containsExactlyInAnyOrder("a:2", "a:3", "a:4", "bb:6");
  }

  @Test
  void a_job_is_rejected_if_its_id_is_in_use_or_the_scheduler_has_stopped() throws Exception {
    jobs.submit(1, "first", serial);
    assertThatThrownBy(() -> jobs.submit(1, "second", serial)).hasMessage(ErrorCode.EEXIST.text());
    endAllJobs();
    assertThatThrownBy(() -> jobs.submit(2, "late", serial)).hasMessage(ErrorCode.EBUSY.text());
    assertThat(jobs.all()).containsExactly("first");
    assertThat(started).containsExactly("first");
  }

  @Test
  void a_job_that_ignores_the_stop_signal_is_reported() throws Exception {
    jobs.submit(1, "stuck", serial);
    jobs.stop(job -> {});
    assertThat(jobs.awaitStopped(Duration.ZERO)).isFalse();
  }
}
