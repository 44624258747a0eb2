package io.curvefs.metaserver.coordinator.session;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.Client;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.HeartbeatRequest;
import io.curvefs.proto.JobLoad;
import io.curvefs.proto.JobLoadReport;
import io.curvefs.proto.JobMeasure;
import io.curvefs.proto.JobRanking;
import io.curvefs.proto.JobRates;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.OpenSessionRequest;
import io.curvefs.proto.RankJobsRequest;
import io.curvefs.proto.RankedJob;
import io.curvefs.proto.Session;
import io.curvefs.runtime.metrics.JobLoads;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Job loads on their way from heartbeats to a ranking, through a real coordinator. */
@Timeout(120)
class JobRankerTest extends CoordinatorFixture {
  private static final int HOSTS = 1000;

  private static RankJobsRequest.Builder top(int limit) {
    return RankJobsRequest.newBuilder().setLimit(limit);
  }

  private static JobLoad load(int uid, String job, JobRates.Builder rates) {
    return JobLoad.newBuilder().setUid(uid).setJob(job).setRates(rates).build();
  }

  private static JobRates.Builder meta(double requests) {
    return JobRates.newBuilder().setMetaRequests(requests);
  }

  private static JobLoadReport.Builder report(JobLoad... loads) {
    return JobLoadReport.newBuilder().addAllJobs(List.of(loads));
  }

  private int mount(String fileSystem, String host, String point) throws Exception {
    OpenSessionRequest.Builder open =
        OpenSessionRequest.newBuilder()
            .setFileSystem(fileSystem)
            .setSession(Session.newBuilder().setHost(host).setMountPoint(point));
    return ask(CoordinateRequest.newBuilder().setOpenSession(open)).getSession();
  }

  private static HeartbeatRequest.Builder heartbeat(int session) {
    return HeartbeatRequest.newBuilder().setSession(session).setRoutingEpoch(1);
  }

  private void send(int session, JobLoadReport.Builder report) throws Exception {
    ask(CoordinateRequest.newBuilder().setHeartbeat(heartbeat(session).setJobLoads(report)));
  }

  private JobRanking rank(RankJobsRequest.Builder request) throws Exception {
    return ask(CoordinateRequest.newBuilder().setRankJobs(request)).getJobRanking();
  }

  private String first(JobMeasure order) throws Exception {
    return rank(top(1).setOrder(order)).getJobs(0).getLoad().getJob();
  }

  @Test
  @Tag("extended")
  void the_jobs_of_a_thousand_hosts_are_ranked_without_a_raft_entry() throws Exception {
    create("fs");
    List<Integer> sessions = new ArrayList<>();
    for (int host = 0; host < HOSTS; host++) {
      sessions.add(mount("fs", "n" + host, "/mnt"));
    }
    long entries = coordinator.raft().position().lastIndex();

    for (int host = 0; host < HOSTS; host++) {
      JobLoadReport.Builder report =
          report(
              load(1, "wide", meta(host == 77 ? 3 : 2)),
              load(2, "reader", JobRates.newBuilder().setStoreReadBytes(9)),
              load(3, "cached", JobRates.newBuilder().setRequests(9)),
              load(4, "waiter", JobRates.newBuilder().setWaitSeconds(1)));
      for (int task = 0; task < 16; task++) { // four more than the leader keeps
        report.addJobs(load(5, "task " + host + "." + task, meta(5)));
      }
      send(sessions.get(host), report);
    }

    JobRanking ranking = rank(top(20));
    assertThat(ranking.getJobs(0))
        .isEqualTo(
            RankedJob.newBuilder()
                .setFileSystem("fs")
                .setLoad(load(1, "wide", meta(2001)))
                .setHosts(HOSTS)
                .setBusiestHost("n77")
                .build());
    assertThat(ranking.getMountsReporting()).isEqualTo(HOSTS);
    assertThat(ranking.getJobsOmitted()).isEqualTo(4 + 12 * HOSTS - 20);
    assertThat(ranking.getUnlisted().getMetaRequests()).isEqualTo(4 * 5 * HOSTS);
    assertThat(ranking.getTotal().getMetaRequests()).isEqualTo(2001 + 16 * 5 * HOSTS);
    assertThat(ranking.getSerializedSize()).isLessThan(2000);
    assertThat(rank(top(-1)).getJobsCount()).isEqualTo(JobLoads.RANKED_JOBS_MAX);
    assertThat(first(JobMeasure.JOB_MEASURE_STORE)).isEqualTo("reader");
    assertThat(first(JobMeasure.JOB_MEASURE_REQUESTS)).isEqualTo("cached");
    assertThat(first(JobMeasure.JOB_MEASURE_WAIT)).isEqualTo("waiter");
    assertThat(rank(top(1).setByUser(true)).getJobs(0).getLoad())
        .isEqualTo(load(5, "", meta(12 * 5 * HOSTS)));
    assertThat(coordinator.raft().position().lastIndex()).isEqualTo(entries);
    assertThat(
            ask(CoordinateRequest.newBuilder().setListClients(ListFsRequest.getDefaultInstance()))
                .getClientsList())
        .hasSize(HOSTS)
        .noneMatch(Client::hasJobLoads);
  }

  @Test
  void only_the_last_heartbeat_of_each_live_mount_counts() throws Exception {
    create("fs");
    int one = mount("fs", "n1", "/a");
    int other = mount("fs", "n1", "/b");
    send(one, report(load(1, "job", meta(50))));
    send(one, report(load(1, "job", meta(1))));
    send(other, report(load(1, "job", meta(2))));
    assertThat(rank(top(9)).getJobs(0).getHosts()).isEqualTo(1);
    assertThat(rank(top(9)).getTotal().getMetaRequests()).isEqualTo(3);

    send(one, report());
    close(other);
    assertThat(rank(top(9)).getJobsList()).isEmpty();
    assertThat(rank(top(9)).getMountsReporting()).isEqualTo(1);
  }

  @Test
  void mounts_without_a_recent_report_are_counted_by_cause_and_commands_are_not() throws Exception {
    create("fs");
    mount("fs", "new", "/mnt");
    mount("fs", "admin", "curvefs gc");
    ask(CoordinateRequest.newBuilder().setHeartbeat(heartbeat(mount("fs", "old", "/mnt"))));
    JobRanking.Builder empty = JobRanking.newBuilder().setTotal(JobRates.getDefaultInstance());
    assertThat(rank(top(9)))
        .isEqualTo(empty.clone().setMountsAwaitingHeartbeat(1).setMountsOutdated(1).build());

    Client silent =
        Client.newBuilder()
            .setSession(Session.newBuilder().setMountPoint("/mnt"))
            .setHeartbeatAgeMillis(13_000)
            .setJobLoads(report(load(1, "job", meta(1))))
            .build();
    assertThat(JobRanker.rank(List.of(silent), top(9).build()))
        .isEqualTo(empty.setMountsUnresponsive(1).build());
  }

  @Test
  void the_token_of_a_file_system_sees_no_other() throws Exception {
    create("own");
    create("other");
    send(mount("own", "n1", "/a"), report(load(1, "job", meta(1))));
    send(mount("other", "n1", "/b"), report(load(1, "job", meta(2))));
    Grant.Builder grant =
        Grant.newBuilder()
            .setFileSystem(routing("own").getFileSystem().getId())
            .setFileSystemName("own");
    CoordinateRequest.Builder request =
        CoordinateRequest.newBuilder().setCaller(CallerIdentity.newBuilder().setGrant(grant));

    JobRanking seen = ask(request.setRankJobs(top(9))).getJobRanking();
    assertThat(seen).isEqualTo(rank(top(9).setFileSystem("own")));
    assertThat(seen.getTotal().getMetaRequests()).isEqualTo(1);
    assertThat(rank(top(9)).getJobsList())
        .extracting(RankedJob::getFileSystem)
        .containsExactly("other", "own");
    assertThatThrownBy(() -> ask(request.setRankJobs(top(9).setFileSystem("other"))))
        .hasMessageContaining("permission denied");
  }
}
