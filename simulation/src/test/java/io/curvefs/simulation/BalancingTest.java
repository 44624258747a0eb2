package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.BalanceRequest.Kind;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ServerBalance;
import java.time.Duration;
import java.util.function.ToLongFunction;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Balancing runs on real metaservers, among which no election happens by chance. */
@Tag("extended")
class BalancingTest {
  /** By then, the coordinator has every server's report. */
  private static final Duration REPORTS = Duration.ofSeconds(5);

  private static BalanceReply ask(ScriptedCluster test, Kind kind) throws ErrorCodeException {
    BalanceRequest.Builder request = BalanceRequest.newBuilder().setKind(kind).setMaySplit(true);
    return test.admin.coordinate(CoordinateRequest.newBuilder().setBalance(request)).getBalance();
  }

  /** Like the command, it starts the run again if the coordinator's leadership has moved. */
  private static BalanceReply run(ScriptedCluster test) throws ErrorCodeException {
    BalanceReply reply = ask(test, Kind.RUN);
    while (reply.getRunning()
        || (!reply.getRunEnded() && reply.getPlannedCount() + reply.getInProgressCount() > 0)) {
      test.pause(Duration.ofMillis(200));
      reply = ask(test, reply.getRunning() ? Kind.SHOW : Kind.RUN);
    }
    assertThat(reply.getFailedList()).isEmpty();
    test.pause(REPORTS);
    return ask(test, Kind.SHOW);
  }

  private static void addServers(ScriptedCluster test, int count) throws Exception {
    for (int i = 0; i < count; i++) {
      SimulatedServer server = test.cluster.addServer();
      server.start();
      test.until("the server joins", server::isReady);
    }
    test.pause(REPORTS);
  }

  private static double maxOverMean(BalanceReply reply, ToLongFunction<ServerBalance> share) {
    var shares = reply.getServersList().stream().mapToLong(share).summaryStatistics();
    return shares.getMax() / shares.getAverage();
  }

  @Test
  void a_server_leads_nothing_when_it_ends_and_its_part_again_after_a_run() {
    ScriptedCluster.run(
        3,
        5,
        test -> {
          String name = test.raft.leader(new RaftGroupId(1)).orElseThrow().name();
          SimulatedServer server =
              test.cluster.servers().stream()
                  .filter(one -> one.name().equals(name))
                  .findFirst()
                  .orElseThrow();

          test.await(server.transferLeadership());
          assertThat(test.cluster.groups())
              .noneMatch(group -> test.raft.leader(group).orElseThrow().name().equals(name));
          server.restartGracefully(Duration.ofSeconds(1));
          test.until("the server returns", test.cluster::isReady);
          test.pause(REPORTS);

          BalanceReply after = run(test);
          assertThat(after.getServersList()).allMatch(one -> one.getLeaders() > 0);
          assertThat(after.getPlannedList()).isEmpty();
        });
  }

  @Test
  void a_run_spreads_the_existing_files_over_added_servers() {
    ScriptedCluster.run(
        3,
        3,
        test -> {
          for (int i = 0; i < 100; i++) {
            InodeId parent = test.create(InodeId.ROOT, "d" + i, FileType.DIRECTORY);
            for (int j = 0; j < 11; j++) {
              test.create(parent, "f" + j, FileType.REGULAR);
            }
          }
          addServers(test, 2);
          assertThat(ask(test, Kind.SHOW).getPlannedList())
              .map(BalanceStep::getKind)
              .contains(BalanceStep.Kind.SPLIT);

          BalanceReply after = run(test);

          assertThat(maxOverMean(after, ServerBalance::getInodes)).isLessThan(1.3);
          assertThat(maxOverMean(after, ServerBalance::getLedInodes)).isLessThan(1.5);
          test.checkRows();
        });
  }
}
