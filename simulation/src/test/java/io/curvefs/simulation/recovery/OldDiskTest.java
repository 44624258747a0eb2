package io.curvefs.simulation.recovery;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Create;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.VanishedMount;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.Machine;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedBucket;
import io.curvefs.simulation.SimulatedCluster;
import io.curvefs.simulation.SimulatedMount;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** All disks of a cluster return to copies, as with the snapshots of virtual machines. */
class OldDiskTest {
  private static final String EARLIER_STATE = "returned to an earlier state";
  private static final Duration TWO_HEARTBEATS = Duration.ofSeconds(65);

  private final List<String> exits = new ArrayList<>();
  private Simulation simulation;
  private Installation current;
  private int names;

  private interface Script {
    void run() throws Exception;
  }

  private void run(int servers, Script script) {
    try (Simulation started = new Simulation(1)) {
      simulation = started;
      started.run(
          () -> {
            current =
                new Installation(
                    started,
                    new SimulatedNetwork(started),
                    new SimulatedBucket(started),
                    new SimulatedCluster.Config(1, servers, 2, LeasePeriods.DEFAULT));
            current.startServers();
            current.admin.coordinate(
                CoordinateRequest.newBuilder()
                    .setCreateFs(
                        CreateFsRequest.newBuilder()
                            .setName(Scenario.FILE_SYSTEM)
                            .setUuid(new UUID(1, 1).toString())
                            .setObjectStore(SimulatedBucket.CONFIG)));
            script.run();
          });
    }
  }

  private SimulatedMount mount(MountState state) throws ErrorCodeException {
    return SimulatedMount.connect(
        current.cluster,
        Scenario.FILE_SYSTEM,
        simulation.driver(),
        SimulatedMount.options(true, Duration.ofSeconds(60)),
        current.cluster.network().of(simulation.driver()),
        state);
  }

  private SimulatedMount mount() throws ErrorCodeException {
    return mount(MountState.inMemory());
  }

  private List<InodeId> mkdirs(SimulatedMount mount, InodeId parent, int count)
      throws ErrorCodeException {
    List<InodeId> created = new ArrayList<>();
    while (created.size() < count) {
      Create.Builder create =
          Create.newBuilder()
              .setParent(parent.value())
              .setName(ByteString.copyFromUtf8("d" + names++))
              .setType(FileType.DIRECTORY)
              .setMode(0755);
      created.add(mount.namespace().mutator().create(create).id());
    }
    return created;
  }

  private void assertWorks(SimulatedMount mount) throws ErrorCodeException {
    assertThat(mkdirs(mount, InodeId.ROOT, 8)).hasSize(8);
    assertThat(exits).isEmpty();
  }

  private void startFrom(SimulatedCluster.Disks copy) throws Exception {
    current.stop();
    simulation.driver().pause(Duration.ofSeconds(2));
    current = current.withEmptyDisks();
    current.cluster.putBack(copy);
    current.cluster.servers().forEach(server -> server.onExit(exits::add));
    current.cluster.servers().forEach(Machine::start);
  }

  private void restore(byte[] backup) throws Exception {
    current.stop();
    simulation.driver().pause(Duration.ofSeconds(2));
    current = current.withEmptyDisks();
    current.restore(backup);
    current.startServers();
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 3})
  void a_mount_that_has_seen_a_later_state_fails_but_stops_no_server(int servers) {
    run(
        servers,
        () -> {
          MountState state = MountState.inMemory();
          SimulatedMount ann = mount(state);
          startFrom(current.cluster.copyDisks());
          assertWorks(ann);
          SimulatedCluster.Disks copy = current.cluster.copyDisks();
          List<InodeId> lost = mkdirs(ann, InodeId.ROOT, 8);

          startFrom(copy);
          assertThat(mkdirs(mount(), InodeId.ROOT, 40)).containsAnyElementsOf(lost);

          for (InodeId home : lost) {
            assertThatThrownBy(() -> mkdirs(ann, home, 1)).hasMessageContaining(EARLIER_STATE);
            assertThatThrownBy(() -> ann.namespace().freshAttributes(home))
                .hasMessageContaining(EARLIER_STATE);
          }
          ann.meta().detach();
          assertThatThrownBy(() -> mount(state.afterCrash())).hasMessageContaining(EARLIER_STATE);
          assertWorks(mount());
        });
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 3})
  void every_coordinator_learns_of_a_mount_that_has_seen_a_later_state_and_of_no_other(
      int servers) {
    run(
        servers,
        () -> {
          SimulatedMount ann = mount();
          startFrom(current.cluster.copyDisks());
          assertWorks(ann);
          simulation.driver().pause(Duration.ofSeconds(40));
          assertThat(lostMounts()).isEmpty();
          SimulatedCluster.Disks copy = current.cluster.copyDisks();
          assertWorks(ann);

          startFrom(copy);
          assertThatThrownBy(() -> assertWorks(ann)).hasMessageContaining(EARLIER_STATE);
          Scenario.await(simulation, "the report", () -> lostMounts().size() == 1);

          startFrom(current.cluster.copyDisks());
          Scenario.await(simulation, "another report", () -> lostMounts().size() == 1);
        });
  }

  private List<VanishedMount> lostMounts() throws ErrorCodeException {
    return current
        .admin
        .coordinate(
            CoordinateRequest.newBuilder().setListClients(ListFsRequest.getDefaultInstance()))
        .getVanishedMountsList()
        .stream()
        .filter(VanishedMount::getHasLostHistory)
        .toList();
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 3})
  void a_new_worker_knows_what_its_predecessor_has_seen(int servers) {
    run(
        servers,
        () -> {
          MountState state = MountState.inMemory();
          SimulatedMount ann = mount(state);
          SimulatedCluster.Disks copy = current.cluster.copyDisks();
          InodeId home = mkdirs(ann, InodeId.ROOT, 8).get(0);
          ann.meta().detach();

          startFrom(copy);
          assertWorks(mount());

          assertThatThrownBy(() -> mkdirs(mount(state.afterCrash()), home, 1))
              .hasMessageContaining(EARLIER_STATE);
        });
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 3})
  void the_bucket_stops_a_cluster_before_it_serves_until_a_new_era_begins(int servers) {
    run(
        servers,
        () -> {
          SimulatedMount ann = mount();
          current.backUpToBucket(false);
          byte[] backup = current.backUpToFile();
          simulation.driver().pause(TWO_HEARTBEATS);
          startFrom(current.cluster.copyDisks());
          assertWorks(ann);
          SimulatedCluster.Disks copy = current.cluster.copyDisks();
          assertWorks(ann);
          simulation.driver().pause(TWO_HEARTBEATS);

          for (int attempt = 0; attempt < 2; attempt++) {
            startFrom(copy);
            assertThatThrownBy(this::mount).isInstanceOf(ErrorCodeException.class);
            assertThat(exits.get(0)).contains(EARLIER_STATE, "curvefs cluster rebuild");
            exits.clear();
          }

          restore(backup);
          assertWorks(ann);
          simulation.driver().pause(TWO_HEARTBEATS);
          startFrom(current.cluster.copyDisks());
          assertWorks(ann);

          startFrom(copy);
          Scenario.await(
              simulation, "a state of the former era is refused", () -> !exits.isEmpty());
        });
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 3})
  void an_unreachable_bucket_delays_a_start_only_briefly_and_is_compared_later(int servers) {
    run(
        servers,
        () -> {
          current.backUpToBucket(false);
          SimulatedCluster.Disks copy = current.cluster.copyDisks();
          assertWorks(mount());
          simulation.driver().pause(TWO_HEARTBEATS);
          SimulatedBucket bucket = current.cluster.bucket();
          bucket.setFaults(new SimulatedBucket.Faults(1, 0, 0, 0));

          startFrom(copy);
          assertWorks(mount());

          bucket.setFaults(SimulatedBucket.Faults.NONE);
          Scenario.await(simulation, "a server notices", () -> !exits.isEmpty());
        });
  }

  @ParameterizedTest
  @ValueSource(ints = {1})
  void a_mount_fails_in_an_era_from_before_it_was_mounted(int servers) {
    run(
        servers,
        () -> {
          restore(current.backUpToFile());
          SimulatedMount earlier = mount();
          assertWorks(earlier);
          SimulatedCluster.Disks copy = current.cluster.copyDisks();
          List<InodeId> lost = mkdirs(earlier, InodeId.ROOT, 8);
          restore(current.backUpToFile());
          SimulatedMount ann = mount();
          assertWorks(ann);

          startFrom(copy);
          assertThat(mkdirs(mount(), InodeId.ROOT, 40)).containsAnyElementsOf(lost);

          for (InodeId home : lost) {
            assertThatThrownBy(() -> mkdirs(ann, home, 1)).hasMessageContaining(EARLIER_STATE);
          }
        });
  }

  @ParameterizedTest
  @ValueSource(ints = {1})
  void a_new_era_skips_the_session_ids_of_a_clock_that_was_ahead(int servers) {
    run(
        servers,
        () -> {
          current.backUpToBucket(false);
          byte[] backup = current.backUpToFile();
          current.cluster.servers().get(0).setWallClockOffset(Duration.ofDays(1));
          int ahead = mount().meta().session().value();
          simulation.driver().pause(TWO_HEARTBEATS);

          restore(backup);

          assertThat(mount().meta().session().value()).isGreaterThan(ahead);
        });
  }
}
