package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.DurabilityListener;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.id.InodeId;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Keeps a {@link RecordKind#DIRTY_FILE} record for as long as an open file has data that a crash
 * would lose. Thread-safe.
 */
final class DirtyFileRecord implements DurabilityListener {
  private final MountState state;
  private final InodeId inode;
  private final LongConsumer failHandles;

  @GuardedBy("this")
  private @Nullable StateRecord record;

  @GuardedBy("this")
  private boolean closed;

  @GuardedBy("this")
  private boolean wasDirtyAtClose;

  /** The highest end offset of a write since the last truncate. */
  @GuardedBy("this")
  private long writtenEnd;

  /**
   * Creates the listener for a clean file.
   *
   * @param failHandles records that the file's open handles have lost data up to an offset
   */
  DirtyFileRecord(MountState state, InodeId inode, LongConsumer failHandles) {
    this.state = state;
    this.inode = inode;
    this.failHandles = failHandles;
  }

  synchronized void beforeWrite(long end) {
    if (end > writtenEnd) {
      writtenEnd = end;
      if (record != null) {
        record.set(FileHandleRecord.WRITTEN_END, end);
      }
    }
  }

  synchronized void onTruncated() {
    writtenEnd = 0;
  }

  @Override
  public synchronized void onWritten() {
    if (record == null && !closed) {
      record = state.add(RecordKind.DIRTY_FILE, inode.value(), writtenEnd);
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
    if (isDirty() || wasDirtyAtClose) {
      state.markLostData();
    }
    if (!closed) {
      failHandles.accept(writtenEnd); // first, so that the loss is recorded at every moment
      onDurable();
    }
  }

  synchronized boolean isDirty() {
    return record != null;
  }

  /** Stops recording, after the file's last handle was released. */
  synchronized void close() {
    closed = true;
    wasDirtyAtClose = isDirty();
    onDurable();
  }
}
