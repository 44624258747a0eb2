package io.curvefs.hadoop;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import org.apache.hadoop.fs.FSExceptionMessages;
import org.apache.hadoop.fs.StreamCapabilities;
import org.apache.hadoop.fs.Syncable;

/** A buffered writer. Its {@code close} throws the error of close(2), which commits the data. */
final class CurvefsOutputStream extends BufferedOutputStream
    implements Syncable, StreamCapabilities {
  private final FileChannel channel;

  CurvefsOutputStream(FileChannel channel, int bufferBytes) {
    super(Channels.newOutputStream(channel), bufferBytes);
    this.channel = channel;
  }

  @Override
  public synchronized void write(int value) throws IOException {
    requireOpen();
    super.write(value);
  }

  @Override
  public synchronized void write(byte[] bytes, int offset, int length) throws IOException {
    requireOpen();
    super.write(bytes, offset, length);
  }

  @Override
  public synchronized void flush() throws IOException {
    DeferredInterrupt.during(
        () -> {
          super.flush();
          return this;
        });
  }

  private void requireOpen() throws IOException {
    if (!channel.isOpen()) {
      throw new IOException(FSExceptionMessages.STREAM_IS_CLOSED);
    }
  }

  /** Other hosts see data only after an fsync. */
  @Override
  public void hflush() throws IOException {
    hsync();
  }

  @Override
  public void hsync() throws IOException {
    flush();
    DeferredInterrupt.during(
        () -> {
          channel.force(true);
          return this;
        });
  }

  @Override
  public boolean hasCapability(String capability) {
    return capability.equalsIgnoreCase("hflush") || capability.equalsIgnoreCase(HSYNC);
  }
}
