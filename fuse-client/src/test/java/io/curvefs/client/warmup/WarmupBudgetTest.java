package io.curvefs.client.warmup;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.job.JobBudget;
import io.curvefs.client.job.JobReservation;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class WarmupBudgetTest extends JobsInMemory {
  @BeforeEach
  void createFiles() {
    for (int i = 0; i < 200; i++) {
      tree.file(root, "f" + i, 10);
    }
  }

  @Test
  void a_single_job_on_a_small_mount_gets_its_default_threads() throws IOException {
    budget = JobBudget.forHost(384 * MIB, 2);
    tiers.allowed.drainPermits();
    WarmupJobScheduler jobs = open();
    int id = begin(jobs, add(), "/");
    while (tiers.allowed.getQueueLength() < WarmupJobRequest.THREADS_DEFAULT) {
      pause();
    }
    assertThat(budget.threadsUsed()).isEqualTo(1 + WarmupJobRequest.THREADS_DEFAULT);
    tiers.allowed.release(200);
    assertThat(end(jobs, id).filesCached()).isEqualTo(200);
  }

  @Test
  void a_job_that_gets_no_worker_transfers_on_its_own_thread() throws IOException {
    budget = new JobBudget(96 * MIB, 4);
    assertThat(run(add(), "/").filesCached()).isEqualTo(200);
  }

  @Test
  void resumed_jobs_beyond_the_share_wait_with_the_reason_and_then_run() throws IOException {
    budget = new JobBudget(0, 1);
    WarmupJobScheduler before = open();
    List<Integer> ids = new ArrayList<>();
    for (int i = 0; i < 20; i++) {
      ids.add(begin(before, with(false, false, WarmupShare.ALL, MIB), "/f1", "/f2"));
    }
    before.close();
    opened.clear();
    budget = JobBudget.forHost(384 * MIB, 2);
    tiers.allowed.drainPermits();

    WarmupJobScheduler jobs = open();

    assertThat(jobs.all())
        .filteredOn(job -> job.status().message().equals(JobReservation.WAIT_REASON))
        .hasSize(6);
    tiers.allowed.release(40);
    ids.forEach(id -> assertThat(end(jobs, id).filesCached()).isEqualTo(2));
    while (budget.bytesUsed() + budget.threadsUsed() > 0) { // the last workers are ending
      pause();
    }
  }
}
