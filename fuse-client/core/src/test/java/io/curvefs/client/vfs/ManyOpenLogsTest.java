package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.WritebackFixture.awaitThat;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
@Tag("extended")
class ManyOpenLogsTest extends OnLocalMount {
  /** More than the threads for periodic flushes. */
  private static final int LOGS = 150;

  @Test
  void each_log_gets_its_empty_commit_while_the_flushes_wait_for_the_store() throws Exception {
    unmount();
    mount =
        new LocalMount(
            cluster,
            fileSystem,
            MetaOptions.DEFAULTS,
            64 << 20,
            store -> new FaultyObjectStore(store, 1));
    vfs = mount.vfs;
    FaultyObjectStore store = (FaultyObjectStore) mount.objects;
    store.hold(FaultyObjectStore.Operation.PUT);
    List<Long> logs = new ArrayList<>();
    for (int i = 0; i < LOGS; i++) {
      logs.add(vfs.handles().createOpen(CALLER, root, name("log" + i), 0644).handle());
      vfs.writes().append(logs.get(i), random(i, 10));
    }

    mount.data.flushOlderThan(Duration.ZERO);
    mount.data.flushOlderThan(Duration.ZERO);

    awaitThat("the empty commits", () -> mount.requests("COMMIT") >= LOGS);
    store.heal();
    for (int i = 0; i < LOGS; i++) {
      InodeId log = vfs.handles().inodeOf(logs.get(i));
      vfs.writes().flushOnClose(logs.get(i));
      vfs.handles().release(logs.get(i));
      assertThat(mount.namespace.freshAttributes(log).length()).isEqualTo(10);
    }
  }
}
