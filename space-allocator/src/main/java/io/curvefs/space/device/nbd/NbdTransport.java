package io.curvefs.space.device.nbd;

import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.space.device.remote.ConnectionLostException;
import io.curvefs.space.device.remote.DeviceTransport;
import io.curvefs.space.device.remote.RemoteDeviceIoCommand;
import io.curvefs.space.device.remote.RemoteDeviceProperties;
import io.curvefs.space.device.remote.UnsupportedDeviceOpException;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/** A connected libnbd handle, which sends and receives only when it is called. */
final class NbdTransport implements DeviceTransport {
  private static final int BROKEN = LibC.POLLERR | LibC.POLLHUP;

  private final NbdLibrary library;
  private final LibNbd functions;
  private final long handle;
  private final RemoteDeviceProperties export;
  private int inFlight;

  /**
   * @param handle closed together with this transport
   */
  NbdTransport(NbdLibrary library, long handle, RemoteDeviceProperties export) {
    this.library = library;
    this.functions = library.functions();
    this.handle = handle;
    this.export = export;
  }

  @Override
  public RemoteDeviceProperties export() {
    return export;
  }

  @Override
  public int descriptor() {
    return functions.nbd_aio_get_fd(handle);
  }

  @Override
  public int events() {
    return events(functions, handle);
  }

  static int events(LibNbd functions, long handle) {
    int direction = functions.nbd_aio_get_direction(handle);
    return ((direction & LibNbd.DIRECTION_READ) != 0 ? LibC.POLLIN : 0)
        | ((direction & LibNbd.DIRECTION_WRITE) != 0 ? LibC.POLLOUT : 0);
  }

  @Override
  public long submit(RemoteDeviceIoCommand command) throws IOException {
    long id;
    if (command instanceof RemoteDeviceIoCommand.Read read) {
      id = library.read(handle, read.address(), read.length(), read.offset());
    } else if (command instanceof RemoteDeviceIoCommand.Write write) {
      id = library.write(handle, write.address(), write.length(), write.offset());
    } else if (command instanceof RemoteDeviceIoCommand.Discard discard) {
      id = library.trim(handle, discard.length(), discard.offset());
    } else {
      id = library.flush(handle);
    }
    if (id < 0) {
      String error = library.error();
      throw isDead(functions, handle) ? new ConnectionLostException(error) : new IOException(error);
    }
    // libnbd returns an id even if sending failed, and then has no socket left to poll.
    if (isDead(functions, handle)) {
      throw new ConnectionLostException("the server closed the connection");
    }
    inFlight++;
    return id;
  }

  @Override
  public void service(int ready) throws ConnectionLostException {
    service(library, handle, ready);
    if (isDead(functions, handle)) {
      throw new ConnectionLostException("the server closed the connection");
    }
  }

  static boolean isDead(LibNbd functions, long handle) {
    return functions.nbd_aio_is_dead(handle) == 1 || functions.nbd_aio_is_closed(handle) == 1;
  }

  /** Processes socket events. Also advances a handshake. */
  static void service(NbdLibrary library, long handle, int ready) throws ConnectionLostException {
    LibNbd functions = library.functions();
    boolean broken = (ready & BROKEN) != 0;
    int direction = functions.nbd_aio_get_direction(handle);
    int result = 0;
    if ((direction & LibNbd.DIRECTION_READ) != 0 && (broken || (ready & LibC.POLLIN) != 0)) {
      result = functions.nbd_aio_notify_read(handle);
    } else if ((direction & LibNbd.DIRECTION_WRITE) != 0
        && (broken || (ready & LibC.POLLOUT) != 0)) {
      result = functions.nbd_aio_notify_write(handle);
    }
    if (result < 0) {
      throw new ConnectionLostException(library.error());
    }
  }

  @Override
  public @Nullable Completion next() {
    if (inFlight == 0) {
      return null;
    }
    long id = functions.nbd_aio_peek_command_completed(handle);
    if (id <= 0) {
      return null;
    }
    inFlight--;
    if (functions.nbd_aio_command_completed(handle, id) == 1) {
      return new Completion(id, null);
    }
    String error = library.error();
    return new Completion(
        id,
        switch (functions.nbd_get_errno()) {
          case Errno.ESHUTDOWN -> new ConnectionLostException(error);
          case Errno.EOPNOTSUPP, Errno.EINVAL -> new UnsupportedDeviceOpException(error);
          default -> new IOException(error);
        });
  }

  /** Closes the handle, first sending a disconnect request if that does not block. */
  @Override
  public void close() {
    if (functions.nbd_aio_is_ready(handle) == 1) {
      functions.nbd_aio_disconnect(handle, 0);
    }
    functions.nbd_close(handle);
  }
}
