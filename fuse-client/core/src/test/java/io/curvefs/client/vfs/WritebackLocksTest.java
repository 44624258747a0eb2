package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.objectstore.fault.FaultyObjectStore.Operation;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Locks of a mount whose journal has what others cannot see yet. */
class WritebackLocksTest extends WritebackFixture {
  private void lock(long handle, FileLock.Type type) throws IOException {
    CompletableFuture<Boolean> answer = new CompletableFuture<>();
    FileLock lock =
        FileLock.newBuilder().setFlock(true).setType(type).setLast(LockList.END).build();
    mount
        .vfs
        .locks()
        .set(
            handle,
            lock,
            new FileLocks.LockWaiter() {
              @Override
              public boolean isInterrupted() {
                return false;
              }

              @Override
              public void granted() {
                answer.complete(true);
              }

              @Override
              public void failed(Exception why) {
                answer.completeExceptionally(why);
              }
            });
    answer.join();
  }

  @Test
  void unlocking_a_lock_file_does_not_wait_for_the_upload_of_marked_files() throws Exception {
    long handle =
        mount.vfs.handles().createOpen(CALLER, mount.vfs.root(), name("lock"), 0644).handle();
    lock(handle, FileLock.Type.EXCLUSIVE);
    objects.hold(Operation.PUT);
    InodeId guarded = write("guarded", random(1, 1000));

    lock(handle, FileLock.Type.NONE);

    assertThat(lengthElsewhere(guarded)).isEqualTo(1000);
    objects.release(Operation.PUT);
    assertThat(read(other, guarded)).isEqualTo(random(1, 1000));
    mount.vfs.handles().release(handle);
  }
}
