package io.curvefs.metaserver.raft;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.metaserver.testing.RaftHosts;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.RemoveGarbageRows;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class SnapshotThresholdTest {
  /** A snapshot is due after 1,000 entries or 256,000 bytes. */
  private static final RaftSettings SETTINGS = new RaftSettings(200, 3600, 1000, 5_000);

  @TempDir Path directory;

  /** Proposes an entry of a size, and returns whether JRaft then agrees to take a snapshot. */
  private static boolean isDueAfter(RaftGroupReplica<Long> group, int bytes) throws Exception {
    RemoveGarbageRows.Builder padding =
        RemoveGarbageRows.newBuilder().addKeys(ByteString.copyFrom(new byte[bytes]));
    group
        .propose(LogEntry.newBuilder().setRemoveGarbageRows(padding).build(), group.leaderTerm())
        .get();
    while (group.position().appliedIndex() < group.position().lastIndex()) {
      Thread.sleep(1);
    }
    return group.snapshot().get();
  }

  @Test
  void a_few_large_entries_make_a_snapshot_due() throws Exception {
    HostPort address = new HostPort("127.0.0.1", FreePorts.one());
    Path logs = directory.resolve("logs");
    try (SharedRocksDbMemory resources = new SharedRocksDbMemory(8 << 20, 8 << 20);
        RaftHost host = RaftHosts.start(address, "test", logs, resources, SETTINGS, why -> {});
        RaftGroupReplica<Long> group =
            LocalGroup.startGroup(
                host, address, directory.resolve("group"), (entry, index, rows) -> index)) {
      while (group.leaderTerm() < 0) {
        Thread.sleep(1);
      }
      assertThat(isDueAfter(group, 150_000)).isFalse();
      assertThat(isDueAfter(group, 150_000)).isTrue();
      assertThat(isDueAfter(group, 150_000)).isFalse();
    }
  }
}
