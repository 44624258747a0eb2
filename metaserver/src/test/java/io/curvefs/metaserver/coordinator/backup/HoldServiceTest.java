package io.curvefs.metaserver.coordinator.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.metaserver.coordinator.LoneGroup;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.HoldLeases;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CreateFileSystem;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.HoldChange;
import io.curvefs.proto.ObjectHold;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.HoldStates;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The expiry of holds on a real coordinator whose clocks the test advances. */
@Timeout(120)
class HoldServiceTest {
  private final AtomicLong nanos = new AtomicLong();
  private final Coordinator coordinator =
      new Coordinator(
          Duration.ofMinutes(1),
          Scheduler.SYSTEM,
          () -> WallClock.of(Instant.EPOCH.plusNanos(nanos.get())),
          nanos::get);
  private final HoldService holds = new HoldService(coordinator);
  private LoneGroup group;
  private LeaderTerm term;

  @BeforeEach
  void start(@TempDir Path directory) throws Exception {
    group = new LoneGroup(directory, coordinator);
    CoordinatorFixture.until(() -> coordinator.leaderTerm() != null);
    term = Objects.requireNonNull(coordinator.leaderTerm());
    propose(CoordinatorChange.newBuilder().setFormCluster(FormCluster.getDefaultInstance()));
    propose(
        CoordinatorChange.newBuilder().setCreateFileSystem(CreateFileSystem.getDefaultInstance()));
  }

  @AfterEach
  void stop() {
    group.close();
  }

  @Test
  void an_open_hold_lasts_while_it_is_renewed_but_not_for_ever() throws Exception {
    long renewed = holds.placeForSnapshot(term, 1, 7).get();
    long abandoned = holds.placeForSnapshot(term, 1, 8).get();
    holds.expire(term, coordinator.tables());

    advance(HoldLeases.LEASE.plusSeconds(1), renewed);
    CoordinatorFixture.until(() -> !ids().contains(abandoned));
    assertThat(ids()).containsExactly(renewed);
    assertThatThrownBy(() -> holds.renew(term, 1, abandoned).get())
        .hasMessageContaining("has expired");

    advance(HoldStates.DEFAULT_LIMIT, renewed);
    CoordinatorFixture.until(() -> ids().isEmpty());
  }

  @Test
  void a_repeated_request_gets_its_earlier_hold_but_never_that_of_a_backup() throws Exception {
    long first = holds.placeForSnapshot(term, 1, 7).get();
    assertThat(holds.placeForSnapshot(term, 1, 7).get()).isEqualTo(first);
    assertThat(ids()).containsExactly(first);

    HoldChange.Builder backup = HoldChange.newBuilder().setFileSystem(1);
    backup.getPlaceBuilder().setKind(ObjectHold.Kind.MANUAL_BACKUP).setNonce(8);
    holds.change(term, backup.build()).get();
    assertThatThrownBy(() -> holds.placeForSnapshot(term, 1, 8).get())
        .hasMessageContaining("try again");
  }

  private void propose(CoordinatorChange.Builder change) throws Exception {
    coordinator.propose(term, change).get();
  }

  private void advance(Duration time, long renewed) throws Exception {
    nanos.addAndGet(time.toNanos());
    holds.renew(term, 1, renewed).get();
    holds.expire(term, coordinator.tables());
  }

  private List<Long> ids() {
    return coordinator.tables().fileSystems().get(0).getHolds().getHoldsList().stream()
        .map(ObjectHold::getId)
        .toList();
  }
}
