package io.curvefs.space.device.remote;

import java.io.IOException;
import org.jspecify.annotations.Nullable;

/**
 * One connection to a server, as provided by a protocol's library. Never blocks and has no threads;
 * only {@link #service} transfers data. Not thread-safe: {@link DeviceConnection} guards it. After
 * a {@link ConnectionLostException}, only {@link #close} may be called.
 */
public interface DeviceTransport {

  /**
   * A completed command.
   *
   * @param id the id that {@link #submit} returned
   * @param failure null on success; {@link DeviceServerBusyException} if the command should be
   *     retried on the same connection, {@link ConnectionLostException} if on another
   */
  record Completion(long id, @Nullable IOException failure) {}

  /** Returns the properties that the server reported when the connection was opened. */
  RemoteDeviceProperties export();

  int descriptor();

  /** Returns the poll events that the connection is waiting for: POLLIN, POLLOUT or both. */
  int events();

  /**
   * Submits a command and returns its id.
   *
   * @throws IOException if it can never be executed
   */
  long submit(RemoteDeviceIoCommand command) throws IOException;

  /**
   * Transfers as much data as possible without blocking, given the socket events that poll(2)
   * returned.
   */
  void service(int ready) throws ConnectionLostException;

  /** Returns the next completed command, or null. */
  @Nullable Completion next();

  /** Closes the connection. The memory of its commands is not accessed afterwards. */
  void close();
}
