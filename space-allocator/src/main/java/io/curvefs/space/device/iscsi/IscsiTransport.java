package io.curvefs.space.device.iscsi;

import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.space.device.remote.ConnectionLostException;
import io.curvefs.space.device.remote.DeviceTransport;
import io.curvefs.space.device.remote.RemoteDeviceIoCommand;
import io.curvefs.space.device.remote.RemoteDeviceProperties;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/** A session with a target, carrying READ(16), WRITE(16), SYNCHRONIZE CACHE(16) and UNMAP. */
final class IscsiTransport implements DeviceTransport {
  /** {@code struct unmap_list}: first block, number of blocks. */
  private static final int UNMAP_BYTES = 16;

  private static final int UNMAP_COUNT = 8;

  private final LibIscsi library;
  private final IscsiSession session;
  private final int unit;
  private final int blockBytes;
  private final RemoteDeviceProperties export;
  private final long unmap = NativeMemory.allocate(UNMAP_BYTES);
  private long nextId = IscsiSession.FIRST_TRANSFER;

  /**
   * @param session closed together with this connection
   * @param blockBytes the logical unit's block size
   */
  IscsiTransport(
      LibIscsi library,
      IscsiSession session,
      int unit,
      int blockBytes,
      RemoteDeviceProperties export) {
    this.library = library;
    this.session = session;
    this.unit = unit;
    this.blockBytes = blockBytes;
    this.export = export;
  }

  @Override
  public RemoteDeviceProperties export() {
    return export;
  }

  @Override
  public int descriptor() {
    return session.descriptor();
  }

  @Override
  public int events() {
    return session.events();
  }

  @Override
  public long submit(RemoteDeviceIoCommand command) throws IOException {
    long id = nextId++;
    long task;
    if (command instanceof RemoteDeviceIoCommand.Read read) {
      task = read(read, id);
    } else if (command instanceof RemoteDeviceIoCommand.Write write) {
      task = write(write, id);
    } else if (command instanceof RemoteDeviceIoCommand.Discard discard) {
      task = discard(discard, id);
    } else {
      task =
          library.iscsi_synchronizecache16_task(
              session.context(), unit, 0, 0, 0, 0, session.callback(), id);
    }
    if (task == 0) {
      // For the commands that we send, libiscsi fails to submit only when it has no connection.
      throw new ConnectionLostException(session.error());
    }
    return id;
  }

  private long read(RemoteDeviceIoCommand.Read read, long id) {
    long block = read.offset() / blockBytes;
    long task =
        library.iscsi_read16_task(
            session.context(),
            unit,
            block,
            read.length(),
            blockBytes,
            0,
            0,
            0,
            0,
            0,
            session.callback(),
            id);
    if (task != 0) {
      library.scsi_task_add_data_in_buffer(task, read.length(), read.address());
    }
    return task;
  }

  private long write(RemoteDeviceIoCommand.Write write, long id) {
    return library.iscsi_write16_task(
        session.context(),
        unit,
        write.offset() / blockBytes,
        write.address(),
        write.length(),
        blockBytes,
        0,
        0,
        0,
        0,
        0,
        session.callback(),
        id);
  }

  private long discard(RemoteDeviceIoCommand.Discard discard, long id) {
    NativeMemory.putLong(unmap, discard.offset() / blockBytes);
    NativeMemory.putInt(unmap + UNMAP_COUNT, (int) (discard.length() / blockBytes));
    return library.iscsi_unmap_task(
        session.context(), unit, 0, 0, unmap, 1, session.callback(), id);
  }

  @Override
  public void service(int ready) throws ConnectionLostException {
    session.service(ready);
  }

  @Override
  public @Nullable Completion next() {
    IscsiSession.CompletedCommand ended = session.next();
    return ended == null ? null : new Completion(ended.id(), ended.failure());
  }

  @Override
  public void close() {
    session.close();
    NativeMemory.free(unmap);
  }
}
