package io.curvefs.client.tree.control;

import static io.curvefs.id.InodeId.ROOT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.control.TreeProtocol;
import io.curvefs.client.job.JobBudget;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.vfs.ControlXattrs.CallerCredentials;
import io.curvefs.error.ErrorCode;
import io.curvefs.objectstore.s3.SourcePolicy;
import io.curvefs.proto.CopyTree;
import io.curvefs.proto.FindQuota;
import io.curvefs.proto.FindUploads;
import io.curvefs.proto.ImportTree;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import io.curvefs.runtime.time.ProgressClock;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
@Tag("extended")
class TreeJobsTest {
  private record Caller(int uid, int gid, int thread) implements CallerCredentials {
    @Override
    public boolean isInGroup(int group) {
      return group == gid;
    }
  }

  private static final Caller CALLER = new Caller(0, 0, 0);

  private static LocalCluster cluster;
  private static LocalMount mount;

  private final AtomicLong nanos = new AtomicLong();
  private final Semaphore clockReads = new Semaphore(0);
  private final ProgressClock clock =
      new ProgressClock(
          () -> {
            clockReads.release();
            return nanos.get();
          });
  private final JobBudget budget = JobBudget.forHost(384 << 20, 128);
  private final TreeJobs jobs = new TreeJobs(false, false, budget, clock);
  private String unusedTicket;

  @BeforeAll
  static void mount(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 1);
    cluster.createFileSystem("jobs");
    mount = new LocalMount(cluster, "jobs");
  }

  @AfterAll
  static void unmount() throws IOException {
    mount.close();
    cluster.close();
  }

  @BeforeEach
  void startJob() throws IOException {
    jobs.serve(mount.vfs, SourcePolicy.DEFAULT);
    startCopy("running");
    unusedTicket = jobs.get(CALLER, ROOT, TreeJobs.TREE_ADMIN_TICKET).toStringUtf8();
  }

  @AfterEach
  void stopJobs() {
    jobs.close();
  }

  /** The job waits for input until it is cancelled. */
  private void startCopy(String id) throws IOException {
    TreeRequest copy =
        TreeRequest.newBuilder().setThreads(1).setCopy(CopyTree.getDefaultInstance()).build();
    jobs.set(CALLER, ROOT, TreeProtocol.START + id, copy.toByteString());
  }

  private TreeStatus poll() throws IOException {
    return TreeStatus.parseFrom(jobs.get(CALLER, ROOT, TreeProtocol.STATUS + "running"));
  }

  @Test
  void jobs_and_tickets_survive_a_pause_of_the_mount() throws Exception {
    nanos.addAndGet(TimeUnit.HOURS.toNanos(1));
    clockReads.drainPermits();
    clockReads.acquire(5); // the job checks its timeout several times a second

    assertThat(poll().getDone()).isFalse();
    startCopy(unusedTicket);
  }

  @Test
  void a_copy_prevents_an_upgrade_but_a_wait_for_uploads_does_not() throws Exception {
    FindUploads wait = FindUploads.newBuilder().setWait(true).build();
    TreeRequest request = TreeRequest.newBuilder().setThreads(1).setFindUploads(wait).build();
    jobs.set(CALLER, ROOT, TreeProtocol.START + "waiting", request.toByteString());
    assertThatThrownBy(jobs::prepare).hasMessageContaining("try again");

    jobs.get(CALLER, ROOT, TreeProtocol.CANCEL + "running");
    while (!poll().getDone()) {
      Thread.sleep(20);
    }
    jobs.prepare(); // although the wait is running, or its result has not been fetched
    assertThat(
            TreeStatus.parseFrom(jobs.get(CALLER, ROOT, TreeProtocol.STATUS + "waiting"))
                .hasFailure())
        .isFalse();
  }

  private void start(Caller caller, String id, TreeRequest.Builder request) throws IOException {
    jobs.set(caller, ROOT, TreeProtocol.START + id, request.setThreads(256).build().toByteString());
  }

  private TreeStatus status(Caller caller, String id) throws IOException {
    return TreeStatus.parseFrom(jobs.get(caller, ROOT, TreeProtocol.STATUS + id));
  }

  private TreeStatus awaitEnd(Caller caller, String id) throws Exception {
    TreeStatus status = status(caller, id);
    for (; !status.getDone(); status = status(caller, id)) {
      Thread.sleep(1);
    }
    return status;
  }

  @Test
  void jobs_beyond_the_share_queue_and_all_end_while_waits_and_other_users_start_at_once()
      throws Exception {
    FindUploads wait = FindUploads.newBuilder().setWait(true).build();
    ImportTree dryRun = ImportTree.newBuilder().setDryRun(true).setNoDestination(true).build();
    for (int i = 0; i < 250; i++) {
      start(CALLER, "import" + i, TreeRequest.newBuilder().setImportObjects(dryRun));
    }
    assertThat(budget.bytesUsed()).isBetween(30L << 20, 36L << 20);
    assertThat(status(CALLER, "import249").getWaiting()).isEqualTo(JobReservation.WAIT_REASON);
    start(CALLER, "wait", TreeRequest.newBuilder().setFindUploads(wait));
    assertThat(awaitEnd(CALLER, "wait").hasFailure()).isFalse();
    Caller other = new Caller(1, 1, 0);
    start(other, "info", TreeRequest.newBuilder().setFindQuota(FindQuota.getDefaultInstance()));
    assertThat(awaitEnd(other, "info").hasFailure()).isFalse();

    jobs.get(CALLER, ROOT, TreeProtocol.CANCEL + "import249");
    assertThat(status(CALLER, "import249").getFailure().getErrno())
        .isEqualTo(ErrorCode.EINTR.code());
    ByteString lastPage = ByteString.fromHex("021001");
    for (int i = 248; i >= 0; i--) {
      jobs.set(CALLER, ROOT, TreeProtocol.INPUT + "import" + i, lastPage);
    }
    for (int i = 0; i < 249; i++) {
      assertThat(awaitEnd(CALLER, "import" + i).hasFailure()).isFalse();
    }
    assertThat(budget.threadsUsed()).as("the copy's").isOne();
  }

  @Test
  void input_that_would_exceed_the_share_ends_only_its_job() throws Exception {
    long before = budget.bytesUsed();
    ImportTree dryRun = ImportTree.newBuilder().setDryRun(true).build();
    start(CALLER, "long", TreeRequest.newBuilder().setImportObjects(dryRun));
    jobs.set(CALLER, ROOT, TreeProtocol.INPUT + "long", ByteString.fromHex("80808008"));
    assertThat(awaitEnd(CALLER, "long").getFailure().getDetail()).contains("more memory");

    // 256 KiB of empty entries, each of which takes hundreds of bytes.
    start(CALLER, "dense", TreeRequest.newBuilder().setImportObjects(dryRun));
    jobs.set(CALLER, ROOT, TreeProtocol.INPUT + "dense", ByteString.fromHex("808010"));
    for (int i = 0; i < 4; i++) {
      jobs.set(
          CALLER, ROOT, TreeProtocol.INPUT + "dense", ByteString.fromHex("0a00".repeat(32 << 10)));
    }
    assertThat(awaitEnd(CALLER, "dense").getFailure().getDetail()).contains("more memory");
    assertThat(poll().getDone()).isFalse();
    assertThat(budget.bytesUsed()).isEqualTo(before);
  }

  @Test
  void jobs_and_tickets_time_out_while_the_mount_runs() throws Exception {
    for (int second = 0; second <= 30; second++) {
      nanos.addAndGet(TimeUnit.SECONDS.toNanos(1));
      clock.recordProgress();
    }
    while (jobs.hasActiveJobs()) { // a poll would restart the timeout
      Thread.sleep(20);
    }

    while (budget.threadsUsed() > 0) { // although nobody fetches the result
      Thread.sleep(20);
    }
    assertThat(poll().getFailure().getErrno()).isEqualTo(ErrorCode.EINTR.code());
    assertThatThrownBy(() -> startCopy(unusedTicket))
        .extracting("errorCode")
        .isEqualTo(ErrorCode.EBADF);
  }

  @Test
  void a_command_behind_a_pager_gets_the_result_of_its_finished_job() throws Exception {
    TreeRequest.Builder info = TreeRequest.newBuilder();
    info.getDescribeInodeBuilder();
    start(CALLER, "info", info);
    while (jobs.list(uid -> true).size() > 1) {
      Thread.sleep(20);
    }

    for (int second = 0; second <= 30; second++) {
      nanos.addAndGet(TimeUnit.SECONDS.toNanos(1));
      clock.recordProgress();
    }
    while (budget.threadsUsed() > 1) { // until the copy, which has timed out, is released
      Thread.sleep(20);
    }

    TreeStatus status = status(CALLER, "info");
    assertThat(status.hasFailure()).isFalse();
    assertThat(status.getSkippedList()).isNotEmpty();
  }

  @Test
  void an_upgrade_names_a_job_and_its_command_learns_who_cancelled_it() throws Exception {
    assertThat(jobs.list(uid -> uid == 7)).isEmpty();
    String id = jobs.list(uid -> true).get(0).job().getId();
    assertThatThrownBy(jobs::prepare)
        .hasMessageContaining(id + " (copy of root)")
        .hasMessageContaining("'curvefs job cancel " + id + "'");
    assertThat(jobs.cancel(id, uid -> uid == 7, 7)).isFalse();

    assertThat(jobs.cancel(id, uid -> true, 9)).isTrue();

    while (!jobs.list(uid -> true).isEmpty()) {
      Thread.sleep(20);
    }
    assertThat(poll().getFailure().getDetail()).isEqualTo("cancelled by uid 9");
  }
}
