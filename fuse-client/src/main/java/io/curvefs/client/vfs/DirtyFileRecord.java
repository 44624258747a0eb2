package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.DurabilityListener;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.id.InodeId;
import org.jspecify.annotations.Nullable;

/**
 * Keeps a {@link RecordKind#DIRTY_FILE} record for as long as an open file has data that a crash
 * would lose. Thread-safe.
 */
final class DirtyFileRecord implements DurabilityListener {
  private final MountState state;
  private final InodeId inode;
  private final Runnable failHandles;

  @GuardedBy("this")
  private @Nullable StateRecord record;

  @GuardedBy("this")
  private boolean closed;

  /**
   * Creates the listener for a clean file.
   *
   * @param failHandles records that the file's open handles have lost data
   */
  DirtyFileRecord(MountState state, InodeId inode, Runnable failHandles) {
    this.state = state;
    this.inode = inode;
    this.failHandles = failHandles;
  }

  @Override
  public synchronized void onWritten() {
    if (record == null && !closed) {
      record = state.add(RecordKind.DIRTY_FILE, inode.value());
    }
  }

  @Override
  public synchronized void onDurable() {
    if (record != null) {
      record.remove();
      record = null;
    }
  }

  @Override
  public synchronized void onDropped() {
    if (!closed) {
      failHandles.run(); // first, so that the loss is recorded at every moment
      onDurable();
    }
  }

  synchronized boolean isDirty() {
    return record != null;
  }

  /** Stops recording, after the file's last handle was released. */
  synchronized void close() {
    closed = true;
    onDurable();
  }
}
