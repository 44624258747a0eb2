package io.curvefs.metaserver.coordinator.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.balance.BalanceThresholds;
import io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.BalanceLimits;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.LogEntry;
import java.time.Duration;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** What is set and what is not; no raft. */
class BalanceLimitsHandlerTest {
  private final MemoryRows rows = new MemoryRows();
  private final CoordinatorTables tables = new CoordinatorTables(rows);
  private int index;

  @BeforeEach
  void form() {
    apply(
        CoordinatorChange.newBuilder().setFormCluster(FormCluster.newBuilder().setUuid("cluster")));
  }

  private void apply(CoordinatorChange.Builder change) {
    WriteSet changes = new WriteSet(rows);
    new CoordinatorStateMachine()
        .apply(LogEntry.newBuilder().setCoordinator(change).build(), ++index, changes);
    rows.write(changes);
  }

  private void set(BalanceLimits.Builder limits) throws Exception {
    BalanceLimitsHandler.validate(limits.build());
    apply(CoordinatorChange.newBuilder().setSetLimits(limits));
  }

  @Test
  void what_nobody_has_set_is_as_the_version_has_it() {
    assertThat(BalanceLimitsHandler.policy(tables)).isEqualTo(BalanceThresholds.DEFAULT);
    assertThat(BalanceLimitsHandler.of(tables).getMoveBytesPerSecond()).isEqualTo(100 << 20);
  }

  @Test
  void what_is_set_stays_while_others_are_changed() throws Exception {
    set(BalanceLimits.newBuilder().setLostAfterSeconds(1200).setMoveBytesPerSecond(50 << 20));
    set(BalanceLimits.newBuilder().setReplicas(5).setDiskPercentMax(70));
    set(BalanceLimits.newBuilder().setMoveBytesPerSecond(0));
    assertThat(BalanceLimitsHandler.policy(tables))
        .isEqualTo(BalanceThresholds.DEFAULT.with(5, true, Duration.ofMinutes(20), 0.7));
    assertThat(BalanceLimitsHandler.of(tables).getMoveBytesPerSecond()).as("no limit").isZero();
    assertThat(tables.cluster().getUuid()).isEqualTo("cluster");
  }

  @Test
  void what_cannot_be_meant_is_refused() {
    assertRefused(BalanceLimits.newBuilder().setLostAfterSeconds(59), "59 seconds");
    assertRefused(BalanceLimits.newBuilder().setLostAfterSeconds(-1), "4294967295 seconds");
    assertRefused(BalanceLimits.newBuilder().setReplicas(2), "1, 3 or 5 replicas, not 2");
    assertRefused(BalanceLimits.newBuilder().setReplicas(0), "not 0");
    assertRefused(BalanceLimits.newBuilder().setDiskPercentMax(0), "1 to 100 percent");
    assertRefused(BalanceLimits.newBuilder().setDiskPercentMax(101), "1 to 100 percent");
    assertRefused(BalanceLimits.newBuilder().setMoveBytesPerSecond(50), "at least 1 MiB/s");
  }

  private static void assertRefused(BalanceLimits.Builder limits, String why) {
    assertThatThrownBy(() -> BalanceLimitsHandler.validate(limits.build()))
        .hasMessageContaining(why);
  }
}
