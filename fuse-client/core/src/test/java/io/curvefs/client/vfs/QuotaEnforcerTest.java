package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.quota.QuotaEnforcer;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Quota;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The kernel keeps inodes, and programs keep files open, that the mount's cache has let go. */
@Timeout(120)
class QuotaEnforcerTest extends OnLocalMount {
  private InodeId tree;

  private InodeId make(InodeId parent, String name, FileType type) throws IOException {
    return vfs.entries().make(CALLER, parent, name(name), type, 0755, 0).id();
  }

  private void limit(Quota.Builder quota) throws IOException {
    tree = make(root, "tree", FileType.DIRECTORY);
    new QuotaClient(mount.meta).set(tree, quota.build());
    mount.namespace.freshAttributes(tree);
  }

  private boolean refusesInodes(QuotaEnforcer quotas, int inodes) {
    return refusal(() -> quotas.chargeCreate(tree, 0, inodes)) == ErrorCode.EDQUOT;
  }

  @Test
  void charges_do_not_wait_for_a_refresh_and_are_added_to_its_result() throws IOException {
    limit(Quota.newBuilder().setInodesMax(100));
    AtomicLong nanos = new AtomicLong();
    List<Runnable> refreshes = new ArrayList<>();
    Executor stallsTheSecond =
        task -> {
          refreshes.add(task);
          if (refreshes.size() != 2) {
            new Thread(task).start();
          }
        };
    QuotaEnforcer quotas =
        new QuotaEnforcer(mount.namespace, mount.meta, inode -> null, stallsTheSecond, nanos::get);
    quotas.chargeCreate(tree, 0, 0);
    double requests = mount.requests("GET_QUOTAS");

    nanos.addAndGet(2_000_000_000L);
    for (int i = 0; i < 100; i++) {
      quotas.chargeCreate(tree, 0, 1);
    }
    assertThat(refreshes).hasSize(2);
    assertThat(mount.requests("GET_QUOTAS")).isEqualTo(requests);

    refreshes.get(1).run();
    quotas.chargeCreate(tree, 0, 1);
    assertThat(refreshes).as("a quota that seems full is checked").hasSize(3);
  }

  @Test
  @Tag("extended")
  void charges_continue_up_to_the_known_limit_without_metaservers() throws IOException {
    limit(Quota.newBuilder().setInodesMax(100));
    AtomicLong nanos = new AtomicLong();
    List<Runnable> stalled = new ArrayList<>();
    Executor refreshes =
        task -> {
          if (nanos.get() == 0) {
            new Thread(task).start();
          } else {
            stalled.add(task);
          }
        };
    QuotaEnforcer loaded;
    do { // the first refresh can time out on a busy host
      loaded = new QuotaEnforcer(mount.namespace, mount.meta, inode -> null, refreshes, nanos::get);
    } while (!refusesInodes(loaded, 101));
    QuotaEnforcer quotas = loaded;
    quotas.chargeCreate(tree, 0, 1);
    ServerId server = cluster.running().get(0);
    cluster.stop(server);
    try {
      assertThat(refusesInodes(quotas, 100)).isTrue();
      nanos.addAndGet(60_000_000_000L);
      for (int i = 0; i < 99; i++) {
        quotas.chargeCreate(tree, 0, 1);
      }
      assertThat(stalled).hasSize(1);
    } finally {
      cluster.start(server);
      cluster.awaitGroups();
    }
  }

  @Test
  void a_create_in_a_forgotten_directory_is_held_to_its_quota() throws IOException {
    limit(Quota.newBuilder().setInodesMax(1));
    make(tree, "first", FileType.REGULAR);

    vfs.invalidateCaches();

    assertThat(refusal(() -> make(tree, "second", FileType.REGULAR))).isEqualTo(ErrorCode.EDQUOT);
  }

  @Test
  void a_rename_into_a_forgotten_directory_is_held_to_its_quota() throws IOException {
    limit(Quota.newBuilder().setBytesMax(100));
    write(root, "big", random(1, 101));

    vfs.invalidateCaches();

    assertThat(refusal(() -> vfs.entries().rename(root, name("big"), tree, name("big"))))
        .isEqualTo(ErrorCode.EDQUOT);
  }

  @Test
  void a_write_to_a_forgotten_file_is_held_to_its_quota() throws IOException {
    limit(Quota.newBuilder().setBytesMax(100));
    long file = vfs.handles().createOpen(CALLER, tree, name("file"), 0644).handle();

    vfs.invalidateCaches();

    ErrorCode refusal = refusal(() -> vfs.writes().write(file, 0, random(1, 101)));
    vfs.handles().release(file);
    assertThat(refusal).isEqualTo(ErrorCode.EDQUOT);
  }

  @Test
  void uncommitted_bytes_of_a_forgotten_file_still_count() throws IOException {
    limit(Quota.newBuilder().setBytesMax(100));
    long first = vfs.handles().createOpen(CALLER, tree, name("first"), 0644).handle();
    vfs.writes().write(first, 0, random(1, 60));

    vfs.invalidateCaches();

    long second = vfs.handles().createOpen(CALLER, tree, name("second"), 0644).handle();
    ErrorCode refusal = refusal(() -> vfs.writes().write(second, 0, random(2, 60)));
    vfs.handles().release(first);
    vfs.handles().release(second);
    assertThat(refusal).isEqualTo(ErrorCode.EDQUOT);
  }
}
