package io.curvefs.client.warmup;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJson;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.job.JobBudget;
import io.curvefs.client.job.JobReservation;
import io.curvefs.id.InodeId;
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
    WarmupJobs jobs = open();
    int threads = WarmupJobRequest.threadsFor(2);
    int id = begin(jobs, withThreads(threads), "/");
    while (tiers.allowed.getQueueLength() < threads) {
      pause();
    }
    while (budget.threadsUsed() != 1 + 128) { // a worker that has listed a page may be ending
      pause();
    }
    tiers.allowed.release(200);
    assertThat(end(jobs, id).filesCached()).isEqualTo(200);
  }

  private static WarmupJobRequest withThreads(int threads) {
    return new WarmupJobRequest(
        WarmupJobKind.ADD,
        "",
        WarmupTierSelection.DISK,
        threads,
        0,
        false,
        false,
        WarmupShare.ALL,
        0);
  }

  @Test
  void a_single_job_on_a_large_host_has_a_thousand_small_files_in_flight() throws IOException {
    for (int i = 200; i < 1100; i++) {
      tree.file(root, "f" + i, 10);
    }
    budget = JobBudget.forHost(21L << 30, 128);
    transferBytes = 1L << 30;
    tiers.allowed.drainPermits();
    WarmupJobs jobs = open();
    int id = begin(jobs, withThreads(WarmupJobRequest.threadsFor(128)), "/");
    while (tiers.allowed.getQueueLength() < 1024) {
      pause();
    }
    tiers.allowed.release(1100);
    assertThat(end(jobs, id).filesCached()).isEqualTo(1100);
  }

  @Test
  void one_of_a_thousand_hosts_lists_one_page_at_a_time() throws IOException {
    InodeId top = tree.directory(root, "top");
    for (int i = 0; i < 20; i++) {
      tree.directory(top, "d" + i);
    }

    run(with(false, false, new WarmupShare(1, 1000), 0), "/top");

    assertThat(tree.requestThreads).hasSize(2 * 21).containsOnly(tree.requestThreads.get(0));
  }

  @Test
  void workers_fetch_each_listing_and_block_list_once_and_return_their_memory() throws IOException {
    InodeId top = tree.directory(root, "top");
    for (int i = 0; i < 20; i++) {
      InodeId directory = tree.directory(top, "d" + i);
      for (int file = 0; file < 128; file++) {
        tree.file(directory, "f" + file, 10);
      }
    }

    assertThat(run(add(), "/top").filesCached()).isEqualTo(2560);

    int pages = 1 + 20 * 2;
    assertThat(tree.requestThreads).hasSize(2 * pages + 2560 / 256);
    Thread jobThread = tree.requestThreads.get(0);
    assertThat(tree.requestThreads)
        .as("the top directory in both passes")
        .filteredOn(jobThread::equals)
        .hasSize(2);
    while (budget.bytesUsed() + budget.threadsUsed() > 0) {
      pause();
    }
  }

  @Test
  void the_mount_chooses_the_threads_unless_the_user_has() throws IOException {
    ByteString json = WarmupJson.encode(withThreads(7).withAutoThreads().withMountPoint("/mnt"));
    assertThat(WarmupJson.parseRequest(json).withResolvedThreads())
        .isEqualTo(withThreads(WarmupJobRequest.THREADS_DEFAULT).withMountPoint("/mnt"));
    assertThat(withThreads(7).withResolvedThreads()).isEqualTo(withThreads(7));
  }

  @Test
  void a_job_that_gets_no_worker_transfers_on_its_own_thread() throws IOException {
    budget = new JobBudget(96 * MIB, 4);
    assertThat(run(add(), "/").filesCached()).isEqualTo(200);
  }

  @Test
  void resumed_jobs_beyond_the_share_wait_with_the_reason_and_then_run() throws IOException {
    budget = new JobBudget(0, 1);
    WarmupJobs before = open();
    List<Integer> ids = new ArrayList<>();
    for (int i = 0; i < 20; i++) {
      ids.add(begin(before, with(false, false, WarmupShare.ALL, MIB), "/f1", "/f2"));
    }
    before.close();
    opened.clear();
    budget = JobBudget.forHost(384 * MIB, 2);
    tiers.allowed.drainPermits();

    WarmupJobs jobs = open();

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
