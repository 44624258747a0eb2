package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileLock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** What the guard costs. LockTest has its effect. */
class DirectoryFlockGuardTest implements GuardLocks {
  private static final InodeId DIRECTORY_ID = new InodeId(7);

  private final DirectoryFlockGuard guard = new DirectoryFlockGuard(this);
  private final List<String> requests = new ArrayList<>();
  private boolean isLocked;
  private int lookups;

  @BeforeEach
  void start() {
    guard.start(
        directory -> {
          lookups++;
          return isLocked;
        });
  }

  private void createFiles() throws Exception {
    for (int file = 0; file < 10; file++) {
      guard.beforeWriting(DIRECTORY_ID);
    }
  }

  @Test
  void a_directory_that_is_closed_or_only_listed_costs_nothing() throws Exception {
    createFiles();
    guard.onOpened(DIRECTORY_ID, 1);
    guard.onListed(DIRECTORY_ID, 1);
    guard.onOpened(new InodeId(8), 2);
    createFiles();

    assertThat(lookups).isZero();
    assertThat(requests).isEmpty();
  }

  @Test
  void an_open_directory_costs_one_lookup_and_reopening_it_only_a_few() throws Exception {
    guard.onOpened(DIRECTORY_ID, 1);
    createFiles();
    assertThat(lookups).isOne();

    for (long handle = 2; handle < 100; handle++) {
      guard.onOpened(DIRECTORY_ID, handle);
      createFiles();
      guard.onReleased(DIRECTORY_ID, handle);
    }
    assertThat(lookups).isEqualTo(DirectoryFlockGuard.MISSES_MAX);
    assertThat(requests).isEmpty();
  }

  @Test
  void a_locked_directory_costs_two_requests_however_often_it_is_synced() throws Exception {
    isLocked = true;
    guard.onOpened(DIRECTORY_ID, 1);
    for (long handle = 2; handle < 100; handle++) {
      createFiles();
      guard.onOpened(DIRECTORY_ID, handle);
      guard.onReleased(DIRECTORY_ID, handle);
    }
    assertThat(lookups).isOne();

    isLocked = false;
    guard.onReleased(DIRECTORY_ID, 1);
    assertThat(requests).containsExactly("lock", "unlock");
  }

  @Override
  public @Nullable Attributes acquire(InodeId inode, LockOwner owner, Duration patience) {
    requests.add("lock");
    return null;
  }

  @Override
  public Runnable abandon(InodeId inode, LockOwner owner) {
    return () -> requests.add("unlock");
  }

  @Override
  public boolean isHeldElsewhere(InodeId inode, LockOwner owner) {
    return false;
  }

  @Override
  public List<FileLock> heldOn(InodeId inode) {
    return List.of();
  }

  @Override
  public List<InodeId> lockedInodes() {
    return List.of();
  }

  @Override
  public void later(Runnable task) {}
}
