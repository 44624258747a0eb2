package io.curvefs.space.device.remote;

import io.curvefs.runtime.flow.ExponentialBackoff;
import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.DeviceRange;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.LostWritesException;
import io.curvefs.space.device.UnansweredWriteListener;
import io.curvefs.space.device.UninterruptibleWait;
import io.curvefs.space.device.UnusableDeviceException;
import io.curvefs.space.device.flush.FlushCoalescer;
import io.curvefs.space.device.flush.UnflushedWriteTracker;
import io.curvefs.space.device.remote.RemoteDeviceIoCommand.WriteLeaseExpiry;
import java.io.IOException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.LongSupplier;

/**
 * A device on a remote server. If a command's connection breaks or is unresponsive for a third of
 * the timeout, the command is retried on a new connection until the timeout expires. This is safe
 * because reads, writes, flushes and discards of whole blocks are idempotent. A restarted server
 * may have lost unflushed writes; see {@link UnflushedWriteTracker}.
 */
public final class RemoteDevice implements BlockDevice {
  private static final ExponentialBackoff BACKOFF_NANOS =
      new ExponentialBackoff(1_000_000, 500_000_000);

  private final DeviceConnector connector;
  private final long timeoutNanos;
  private final LongSupplier leaseNanos;
  private final long flushNanosMax;
  private final UnflushedWriteTracker writeTracker = new UnflushedWriteTracker();
  private final FlushCoalescer flushes = new FlushCoalescer();
  private final DeviceConnectionPool connections;

  /** Operations hold the read lock; a deliberate reconnect holds the write lock. */
  private final ReadWriteLock reconnectLock = new ReentrantReadWriteLock();

  private volatile RemoteDeviceProperties export;

  /**
   * Cleared when the server rejects a discard. Some servers advertise discard although their
   * backend does not support it.
   */
  private volatile boolean discards;

  private volatile boolean closed;

  /** Opens a device. The first connection is not retried. */
  public RemoteDevice(DeviceConnector connector, DeviceOptions options) throws IOException {
    this.connector = connector;
    this.timeoutNanos = options.timeout().toNanos();
    this.leaseNanos = options.leaseNanos();
    this.flushNanosMax = options.flushTimeout().toNanos();
    this.discards = options.discards();
    this.connections = new DeviceConnectionPool(connector, writeTracker, options);
    this.export = connections.connectInitially(deadline());
    connections.startIdleService();
  }

  private long deadline() {
    return System.nanoTime() + timeoutNanos;
  }

  private WriteLeaseExpiry expiry() {
    return new WriteLeaseExpiry(leaseNanos, leaseNanos.getAsLong() + timeoutNanos);
  }

  @Override
  public String name() {
    return connector.name();
  }

  @Override
  public long size() {
    return export.size();
  }

  /** Reconnects, because a server reports a device's size only once per connection. */
  @Override
  public long refreshSize() throws IOException {
    requireOpen();
    long deadline = deadline();
    flush();
    if (!UninterruptibleWait.tryLock(reconnectLock.writeLock(), deadline)) {
      throw timeout("operations in flight did not complete");
    }
    try {
      // bypasses the coalescer: another caller's flush may be waiting for the lock
      flushDurably(deadline);
      connections.reset();
      export = connections.next(deadline).export();
      return export.size();
    } finally {
      reconnectLock.writeLock().unlock();
    }
  }

  @Override
  public void read(ByteBuffer into, long offset) throws IOException {
    DeviceRange range = DeviceRange.of(into, offset).within(this);
    long address = NativeMemory.address(into);
    long deadline = deadline();
    try {
      export.splitTransfer(
          range.length(),
          (from, length) ->
              run(new RemoteDeviceIoCommand.Read(address + from, length, offset + from), deadline));
    } finally {
      Reference.reachabilityFence(into);
    }
  }

  @Override
  public void write(ByteBuffer from, long offset) throws IOException {
    write(from, offset, UnansweredWriteListener.NONE);
  }

  @Override
  public void write(ByteBuffer from, long offset, UnansweredWriteListener listener)
      throws IOException {
    DeviceRange range = DeviceRange.of(from, offset).within(this);
    long address = NativeMemory.address(from);
    long deadline = deadline();
    WriteLeaseExpiry expiry = expiry();
    try {
      export.splitTransfer(
          range.length(),
          (at, length) ->
              writePiece(
                  new RemoteDeviceIoCommand.Write(
                      address + at, length, offset + at, expiry, listener),
                  deadline));
    } finally {
      Reference.reachabilityFence(from);
    }
  }

  private void writePiece(RemoteDeviceIoCommand.Write write, long deadline) throws IOException {
    long generation;
    do {
      generation = writeTracker.generation();
      run(write, deadline);
    } while (!writeTracker.recordWrite(generation));
  }

  @Override
  public void flush() throws IOException {
    requireOpen();
    flushes.flush(
        () -> {
          writeTracker.flushBegins();
          flushDurably(deadline());
          if (!writeTracker.flushed()) {
            throw new LostWritesException(name());
          }
        });
  }

  @Override
  public long epoch() {
    return writeTracker.epoch();
  }

  @Override
  public boolean discard(long offset, long length) throws IOException {
    return discard(offset, length, UnansweredWriteListener.NONE);
  }

  @Override
  public boolean discard(long offset, long length, UnansweredWriteListener listener)
      throws IOException {
    DeviceRange range = new DeviceRange(offset, length).within(this);
    long max = export.discardBytesMax();
    if (max == 0 || !discards) {
      return false;
    }
    long deadline = deadline();
    WriteLeaseExpiry expiry = expiry(); // shared by all commands of this discard
    try {
      for (long at = offset; at < range.end(); at += max) {
        run(
            new RemoteDeviceIoCommand.Discard(
                at, Math.min(max, range.end() - at), expiry, listener),
            deadline);
      }
    } catch (UnsupportedDeviceOpException e) {
      discards = false;
    }
    return discards;
  }

  @Override
  public void close() {
    closed = true;
    connections.close();
  }

  private void requireOpen() throws IOException {
    if (closed) {
      throw new IOException(name() + " is closed");
    }
  }

  private void run(RemoteDeviceIoCommand command, long deadline) throws IOException {
    retry(deadline, () -> runOn(connections.next(deadline), command, deadline));
  }

  /** Flushes. After a failure, the writes since the last flush count as lost. */
  private void flushDurably(long deadline) throws IOException {
    try {
      flushAll(deadline);
    } catch (IOException e) {
      writeTracker.flushFailed();
      throw e;
    }
  }

  /**
   * Flushes on every connection that carried writes, and on at least one. A single flush would
   * cover all writes, but only a response on each connection proves that the server that
   * acknowledged its writes has not restarted.
   *
   * @param deadline the deadline for reaching the server; the flush itself may take longer
   */
  private void flushAll(long deadline) throws IOException {
    retry(
        deadline,
        () -> {
          List<DeviceConnection> all = connections.all(deadline);
          boolean flushed = false;
          long end = System.nanoTime() + flushNanosMax;
          for (DeviceConnection connection : all) {
            if (connection.hasUnflushedWrites()) {
              runOn(connection, new RemoteDeviceIoCommand.Flush(), end);
              flushed = true;
            }
          }
          if (!flushed) {
            runOn(all.get(0), new RemoteDeviceIoCommand.Flush(), end);
          }
        });
  }

  private void runOn(DeviceConnection connection, RemoteDeviceIoCommand command, long deadline)
      throws IOException {
    try {
      connection.run(command, deadline);
    } catch (ConnectionLostException | UnusableDeviceException e) {
      connections.onConnectionLost(connection, String.valueOf(e.getMessage()));
      throw e;
    }
  }

  /** An idempotent operation that may be retried. */
  @FunctionalInterface
  private interface RetryableOperation {
    void run() throws IOException;
  }

  /** Retries an attempt until it succeeds, fails permanently, or the deadline passes. */
  private void retry(long deadline, RetryableOperation attempt) throws IOException {
    if (!UninterruptibleWait.tryLock(reconnectLock.readLock(), deadline)) {
      throw timeout("its size is being checked");
    }
    try {
      long pause = 0;
      while (true) {
        String reason;
        try {
          attempt.run();
          return;
        } catch (ConnectionLostException | DeviceServerBusyException e) {
          reason = String.valueOf(e.getMessage());
        }
        long left = deadline - System.nanoTime();
        if (left <= 0) {
          throw timeout(reason);
        }
        // The first retry is immediate.
        LockSupport.parkNanos(Math.min(pause, left));
        pause = BACKOFF_NANOS.after(pause);
      }
    } finally {
      reconnectLock.readLock().unlock();
    }
  }

  private DeviceTimeoutException timeout(String reason) {
    return new DeviceTimeoutException(
        "%s did not respond within %s s: %s. %s"
            .formatted(
                name(),
                TimeUnit.NANOSECONDS.toSeconds(timeoutNanos),
                reason,
                connector.troubleshootingHint()));
  }
}
