package io.curvefs.space.device.remote;

import java.io.IOException;

/**
 * The properties that a server reports for a device.
 *
 * @param size the size in bytes, rounded down to whole blocks
 * @param transferBytesMax the maximum size of one read or write
 * @param discardBytesMax the maximum size of one discard; 0 if discard is not supported
 * @param supportsMultiConn whether a flush on one connection covers the writes of all
 */
public record RemoteDeviceProperties(
    long size, int transferBytesMax, long discardBytesMax, boolean supportsMultiConn) {

  /** Runs one command of a split transfer. */
  @FunctionalInterface
  interface PartialTransfer {
    void run(long from, int length) throws IOException;
  }

  /** Splits a transfer into commands of a size that the server accepts. */
  void splitTransfer(long length, PartialTransfer piece) throws IOException {
    for (long done = 0; done < length; done += transferBytesMax) {
      piece.run(done, (int) Math.min(transferBytesMax, length - done));
    }
  }
}
