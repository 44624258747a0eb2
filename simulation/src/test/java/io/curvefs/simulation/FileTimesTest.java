package io.curvefs.simulation;

import static io.curvefs.simulation.ScriptedCluster.name;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.time.Duration;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The times of a host's files, while its clock or that of a metaserver is wrong. */
@Tag("extended")
class FileTimesTest {
  private static final Duration MINUTE = Duration.ofMinutes(1);

  private static final class Host {
    final ScriptedCluster test;
    final SimulatedProcess process;
    final SimulatedMount mount;
    final DataMount data;
    int files;

    Host(ScriptedCluster test, String name, Duration clockError) throws Exception {
      this.test = test;
      process = test.simulation.newProcess(name, 0);
      process.setWallClockOffset(clockError);
      mount = test.mount(process, true);
      data = call(() -> new DataMount(mount));
    }

    <T> T call(Callable<T> call) throws Exception {
      return test.await(test.start(process, call));
    }

    InodeId write() throws Exception {
      return call(() -> data.create(InodeId.ROOT, name(process.name() + files++), new byte[9]));
    }

    void assertRightTimes() throws Exception {
      long before = test.simulation.driver().now().getSeconds();
      Attributes file = test.observer.namespace().freshAttributes(write());
      Attributes parent = test.observer.namespace().freshAttributes(InodeId.ROOT);
      long after = test.simulation.driver().now().getSeconds();
      for (long seconds :
          new long[] {
            file.atimeSeconds(), file.mtimeSeconds(), file.ctimeSeconds(), parent.mtimeSeconds()
          }) {
        assertThat(seconds).isBetween(before - 1, after + 1);
      }
    }

    long reportedOffsetSeconds() throws Exception {
      test.pause(Duration.ofSeconds(5)); // a heartbeat
      CoordinateRequest.Builder list = CoordinateRequest.newBuilder();
      list.getListClientsBuilder().setName(Scenario.FILE_SYSTEM);
      return test.admin.coordinate(list).getClientsList().stream()
          .filter(client -> client.getSession().getHost().equals(process.name()))
          .map(client -> Math.round((double) client.getWorker().getClockOffsetMillis() / 1000))
          .findFirst()
          .orElseThrow();
    }
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 3})
  void a_slow_host_has_right_times_from_its_first_file_on_and_after_its_repair(int servers) {
    ScriptedCluster.run(
        servers,
        test -> {
          Host host = new Host(test, "slow", MINUTE.negated());
          host.assertRightTimes();
          assertThat(host.reportedOffsetSeconds()).isEqualTo(-60);

          host.process.setWallClockOffset(Duration.ZERO);
          host.assertRightTimes();
          assertThat(host.reportedOffsetSeconds()).isZero();
          host.assertRightTimes();
        });
  }

  @Test
  void a_time_that_a_program_sets_is_not_corrected() {
    ScriptedCluster.run(
        1,
        test -> {
          Host host = new Host(test, "fast", MINUTE);
          InodeId file = host.write();
          Timestamp own = host.process.now();
          SetAttributes.Builder set =
              SetAttributes.newBuilder().setInode(file.value()).setMtime(own);

          Attributes changed = host.call(() -> host.mount.namespace().setAttributes(set));

          assertThat(changed.mtimeSeconds()).isEqualTo(own.getSeconds());
          assertThat(own.getSeconds() - changed.ctimeSeconds()).isBetween(59L, 61L);
        });
  }

  @Test
  void a_leader_with_a_wrong_clock_shifts_nothing_even_while_another_server_is_down() {
    ScriptedCluster.run(
        3,
        test -> {
          SimulatedProcess leader = test.raft.leader(RaftGroupId.COORDINATOR).orElseThrow();
          leader.setWallClockOffset(Duration.ofSeconds(-30));
          Host right = new Host(test, "right", Duration.ZERO);
          Host slow = new Host(test, "slow", MINUTE.negated());
          right.assertRightTimes();
          slow.assertRightTimes();

          test.cluster.servers().stream()
              .filter(server -> !server.process().equals(leader))
              .findFirst()
              .orElseThrow()
              .stop();
          test.pause(MINUTE.multipliedBy(2));

          right.assertRightTimes();
          slow.assertRightTimes();
          new Host(test, "late", Duration.ZERO).assertRightTimes();
          assertThat(right.reportedOffsetSeconds()).isZero();
        });
  }

  @Test
  void late_messages_shift_nothing_on_a_host_whose_clock_is_right() {
    ScriptedCluster.run(
        3,
        test -> {
          Host host = new Host(test, "right", Duration.ZERO);
          test.cluster
              .network()
              .setFaults(new SimulatedNetwork.Faults(0, 0.5, 0, Duration.ofSeconds(3)));
          for (int i = 0; i < 60; i++) {
            test.pause(Duration.ofSeconds(5));
            assertThat(host.mount.meta().clock().now()).isEqualTo(host.process.now());
          }
        });
  }
}
