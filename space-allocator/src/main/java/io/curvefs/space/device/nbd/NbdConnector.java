package io.curvefs.space.device.nbd;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.UnusableDeviceException;
import io.curvefs.space.device.posix.Poller;
import io.curvefs.space.device.remote.ConnectionLostException;
import io.curvefs.space.device.remote.DeviceConnector;
import io.curvefs.space.device.remote.DeviceTransport;
import io.curvefs.space.device.remote.RemoteDeviceProperties;
import java.io.IOException;

/** Connects to an NBD export, and rejects one that is unsuitable as a volume. */
public final class NbdConnector implements DeviceConnector {
  /** Larger transfers would delay the other commands on the connection. */
  private static final long TRANSFER_BYTES_MAX = 4 << 20;

  /** Servers must accept trims of almost 4 GiB, but this size completes quickly. */
  private static final long DISCARD_BYTES_MAX = 1L << 30;

  private final String name;
  private final NbdAddress address;
  private final NbdLibrary library;
  private final LibNbd functions;

  /**
   * Creates a connector and loads libnbd.
   *
   * @param name the device's name for messages
   * @throws IOException if libnbd is not installed
   */
  public NbdConnector(String name, NbdAddress address) throws IOException {
    this(name, address, NbdLibrary.load(name));
  }

  NbdConnector(String name, NbdAddress address, NbdLibrary library) {
    this.name = name;
    this.address = address;
    this.library = library;
    this.functions = library.functions();
  }

  @Override
  public String name() {
    return name;
  }

  @Override
  public String troubleshootingHint() {
    return "Check that the NBD server is running, offers this export, and is reachable from"
        + " here (nbdinfo '"
        + name
        + "').";
  }

  @Override
  public DeviceTransport connect(long deadlineNanos) throws IOException {
    long handle = functions.nbd_create();
    if (handle == 0) {
      throw new IOException(library.error());
    }
    try {
      begin(handle);
      handshake(handle, deadlineNanos);
      return new NbdTransport(library, handle, export(handle));
    } catch (IOException | RuntimeException e) {
      functions.nbd_close(handle);
      throw e;
    }
  }

  private void begin(long handle) throws IOException {
    check(functions.nbd_set_export_name(handle, address.export()));
    library.disableReadZeroing(handle);
    String socket = address.socket();
    check(
        socket == null
            ? functions.nbd_aio_connect_tcp(
                handle, address.host(), Integer.toString(address.port()))
            : functions.nbd_aio_connect_unix(handle, socket));
  }

  private void handshake(long handle, long deadlineNanos) throws IOException {
    try (Poller poller = new Poller()) {
      while (functions.nbd_aio_is_ready(handle) != 1) {
        if (NbdTransport.isDead(functions, handle)) {
          throw new ConnectionLostException("the server closed the connection");
        }
        long left = deadlineNanos - System.nanoTime();
        if (left <= 0) {
          throw new IOException("the server does not respond");
        }
        int events = NbdTransport.events(functions, handle);
        NbdTransport.service(
            library, handle, poller.await(functions.nbd_aio_get_fd(handle), events, left));
      }
    }
  }

  private RemoteDeviceProperties export(long handle) throws IOException {
    if (functions.nbd_is_read_only(handle) == 1) {
      throw new UnusableDeviceException(
          name
              + " is a read-only export. Start its server without its read-only option (nbdkit:"
              + " -r).");
    }
    if (functions.nbd_can_flush(handle) != 1) {
      throw new UnusableDeviceException(
          name
              + " does not support flush, so writes could never be confirmed as durable. Enable"
              + " flush on the server (nbd-server: flush = true).");
    }
    long blockMin = functions.nbd_get_block_size(handle, LibNbd.SIZE_MINIMUM);
    if (blockMin > BlockDevice.BLOCK_BYTES) {
      throw new UnusableDeviceException(
          name + " requires blocks of " + blockMin + " bytes, but a volume uses blocks of 4096.");
    }
    long size = functions.nbd_get_size(handle);
    check(size);
    long transferMax = functions.nbd_get_block_size(handle, LibNbd.SIZE_MAXIMUM);
    if (transferMax <= 0 || transferMax > TRANSFER_BYTES_MAX) {
      transferMax = TRANSFER_BYTES_MAX;
    }
    return new RemoteDeviceProperties(
        size - size % BlockDevice.BLOCK_BYTES,
        (int) (transferMax - transferMax % BlockDevice.BLOCK_BYTES),
        functions.nbd_can_trim(handle) == 1 ? DISCARD_BYTES_MAX : 0,
        functions.nbd_can_multi_conn(handle) == 1);
  }

  private void check(long result) throws IOException {
    if (result < 0) {
      throw new IOException(library.error());
    }
  }
}
