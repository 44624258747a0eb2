package io.curvefs.client.job;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.job.JobScheduler.JobQueue;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class JobBudgetTest {
  private static final int MIB = 1 << 20;

  /** That of memory_limit=1G: 96 MiB and 384 threads. */
  private final JobBudget budget = JobBudget.forHost(384 * MIB, 128);

  private final Semaphore mayEnd = new Semaphore(0);

  @AfterEach
  void endWorkers() {
    mayEnd.release(10_000);
  }

  private JobReservation admitted(int uid) {
    JobReservation job = budget.newReservation(uid, 3 * MIB, 1);
    assertThat(job.tryAdmit(true)).isTrue();
    return job;
  }

  private int startWorkers(JobReservation job) {
    int workers = 0;
    while (job.tryStartWorker(0, mayEnd::acquireUninterruptibly)) {
      workers++;
    }
    return workers;
  }

  @Test
  void a_newcomer_is_admitted_whatever_four_users_do_and_everything_is_returned() {
    Random random = new Random(1);
    for (int round = 0; round < 20; round++) {
      List<JobReservation> jobs = new ArrayList<>();
      for (int step = 0; step < 1000; step++) {
        int uid = round % 2 == 0 ? step / 250 : random.nextInt(4);
        JobReservation job = budget.newReservation(uid, random.nextInt(MIB / 8), 1);
        jobs.add(job);
        job.tryAdmit(random.nextBoolean());
        MemoryAllowance memory = job.allowance(0);
        memory.tryAdd(random.nextInt(4 * MIB));
        memory.tryRequire(random.nextInt(4 * MIB));
        memory.remove(random.nextInt(MIB / 8));
        job.reserveThreads(random.nextInt(100), 0);
        assertThat(budget.bytesUsed()).isLessThanOrEqualTo(96 * MIB);
        assertThat(budget.threadsUsed()).isLessThanOrEqualTo(384);
      }
      assertThat(budget.bytesUsed()).isGreaterThan(48 * MIB);
      jobs.add(admitted(4));
      jobs.forEach(JobReservation::close);
      assertThat(List.of(budget.bytesUsed(), budget.threadsUsed())).containsOnly(0L);
    }
  }

  @Test
  void a_single_user_of_a_large_host_gets_the_most_threads_that_a_warmup_may_ask_for() {
    JobReservation job = JobBudget.forHost(8L << 30, 128).newReservation(1, MIB, 1);
    assertThat(job.tryAdmit(true)).isTrue();
    assertThat(job.reserveThreads(1024, 16 << 10)).isEqualTo(1024);
  }

  @Test
  void workers_make_way_for_another_user_and_for_another_job_of_their_user() {
    JobReservation first = admitted(1);
    assertThat(startWorkers(first)).isEqualTo(143);
    assertThat(first.hasTooManyWorkers()).isFalse();

    JobReservation second = admitted(1);
    assertThat(startWorkers(second)).isOne();
    assertThat(first.hasTooManyWorkers()).isTrue();
    assertThat(startWorkers(admitted(2))).isEqualTo(70);
  }

  @Test
  void buffers_leave_room_for_workers_and_for_what_a_job_requires() throws Exception {
    JobReservation job = admitted(1);
    MemoryAllowance buffer = job.allowance(MIB);
    assertThat(buffer.tryAdd(25 * MIB)).isTrue();
    assertThat(buffer.tryAdd(1)).isFalse();
    assertThat(job.tryStartWorker(MIB, () -> {})).isTrue();

    MemoryAllowance plan = job.allowance(0);
    plan.require(40 * MIB);
    assertThatThrownBy(() -> plan.require(6 * MIB)).hasMessageContaining("run fewer jobs at once");
  }

  @Test
  void a_plan_gets_a_quarter_of_the_heap_and_leaves_all_users_their_shares() {
    JobReservation large = admitted(1);
    MemoryAllowance plan = large.allowance(0);
    assertThat(plan.tryAddToPlan(96 * MIB)).isTrue();
    assertThat(plan.tryAddToPlan(1)).isFalse();
    assertThat(large.allowance(0).tryRequire(20 * MIB)).isTrue();

    MemoryAllowance other = admitted(2).allowance(0);
    assertThat(other.tryAddToPlan(20 * MIB)).isTrue();
    assertThat(other.tryAddToPlan(20 * MIB)).isFalse();
    plan.remove(20 * MIB);
    assertThat(other.tryAddToPlan(20 * MIB)).isTrue();

    large.close();
    other.close();
    assertThat(budget.bytesUsed()).isEqualTo(3 * MIB);
    assertThat(other.tryAddToPlan(96 * MIB)).isTrue();
  }

  @Test
  void a_job_that_does_not_fit_holds_nothing_and_starts_when_another_kind_of_job_ends()
      throws Exception {
    BlockingQueue<JobReservation> started = new LinkedBlockingQueue<>();
    JobScheduler<Integer, JobReservation> jobs =
        new JobScheduler<>(budget, 8, job -> job, started::add);
    JobReservation other = admitted(1);
    other.allowance(0).require(44 * MIB);
    JobReservation waiting = budget.newReservation(1, 2 * MIB, 1);

    jobs.submit(1, waiting, new JobQueue("queue", 8));

    assertThat(waiting.waitReason()).isEqualTo(JobReservation.WAIT_REASON);
    assertThat(budget.bytesUsed()).isEqualTo(47 * MIB);
    other.close();
    assertThat(started.take()).isSameAs(waiting);
    assertThat(waiting.waitReason()).isEmpty();
    assertThat(jobs.awaitStopped(Duration.ofMinutes(1))).isTrue();
  }
}
