package io.curvefs.client.job;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.job.JobScheduler.JobQueue;
import io.curvefs.error.ErrorCode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class JobSchedulerTest {
  private final BlockingQueue<String> started = new LinkedBlockingQueue<>();
  private final Semaphore mayEnd = new Semaphore(0);
  private final JobQueue serial = new JobQueue(1, Thread::new);
  private final JobScheduler<Integer, String> jobs =
      new JobScheduler<>(
          job -> {
            started.add(job);
            mayEnd.acquireUninterruptibly();
          });

  @AfterEach
  void endAllJobs() {
    jobs.stop(job -> mayEnd.release());
    assertThat(overdue(Duration.ofMinutes(1))).isEmpty();
  }

  private List<ExecutorService> overdue(Duration timeout) {
    List<ExecutorService> overdue = new ArrayList<>();
    jobs.awaitStopped(timeout, overdue::add);
    return overdue;
  }

  @Test
  void a_job_waits_only_in_its_own_queue_and_never_runs_once_dequeued() throws Exception {
    jobs.submit(1, "running", serial);
    assertThat(started.take()).isEqualTo("running");
    jobs.submit(2, "queued", serial);
    jobs.submit(3, "dequeued", serial);
    jobs.submit(4, "other", new JobQueue(2, Thread::new));
    assertThat(started.take()).isEqualTo("other");

    assertThat(jobs.dequeue("running")).isFalse();
    assertThat(jobs.dequeue("dequeued")).isTrue();
    endAllJobs();
    assertThat(started).containsExactly("queued");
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
    assertThat(overdue(Duration.ZERO)).hasSize(1);
  }
}
