package io.curvefs.cli.local;

import io.curvefs.client.text.FileNameCodec;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.LinuxAbi;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.NonWritableChannelException;
import java.nio.channels.SeekableByteChannel;
import java.nio.file.FileSystemException;
import java.nio.file.LinkOption;
import java.nio.file.Path;

/**
 * Reads a file with O_NOATIME, which Java does not offer, so that a nightly export, copy or check
 * does not make every file look used. Not thread-safe.
 */
public final class NoAtimeChannel implements SeekableByteChannel {
  private int descriptor;
  private long position;

  private NoAtimeChannel(int descriptor) {
    this.descriptor = descriptor;
  }

  /** Linux allows the flag only to the file's owner and to root. Others get an ordinary channel. */
  public static SeekableByteChannel open(Path path, boolean followsLinks) throws IOException {
    int flags = LibC.O_NOATIME | LibC.O_CLOEXEC | (followsLinks ? 0 : LinuxAbi.O_NOFOLLOW);
    int descriptor = LibC.INSTANCE.open(FileNameCodec.cString(path), flags, 0);
    if (descriptor >= 0) {
      return new NoAtimeChannel(descriptor);
    }
    int errno = Errno.last();
    if (errno != Errno.EPERM
        && errno != Errno.EINTR
        && errno != Errno.ENOENT
        && errno != Errno.EACCES) {
      // A second attempt could wait as long again.
      throw new FileSystemException(path.toString(), null, Errno.text(errno));
    }
    return followsLinks
        ? FileChannel.open(path)
        : FileChannel.open(path, LinkOption.NOFOLLOW_LINKS);
  }

  @Override
  public int read(ByteBuffer into) throws IOException {
    if (!into.hasRemaining()) {
      return 0;
    }
    while (true) {
      int count = (int) LibC.INSTANCE.pread(descriptor, into, into.remaining(), position);
      if (count >= 0) {
        into.position(into.position() + count);
        position += count;
        return count == 0 ? -1 : count;
      }
      int errno = Errno.last();
      if (errno != Errno.EINTR) {
        throw new IOException(Errno.text(errno));
      }
    }
  }

  @Override
  public long position() {
    return position;
  }

  @Override
  public SeekableByteChannel position(long offset) {
    position = offset;
    return this;
  }

  @Override
  public long size() throws IOException {
    long size = LibC.INSTANCE.lseek(descriptor, 0, LibC.SEEK_END);
    if (size < 0) {
      throw new IOException(Errno.text(Errno.last()));
    }
    return size;
  }

  @Override
  public int write(ByteBuffer from) {
    throw new NonWritableChannelException();
  }

  @Override
  public SeekableByteChannel truncate(long size) {
    throw new NonWritableChannelException();
  }

  @Override
  public boolean isOpen() {
    return descriptor >= 0;
  }

  @Override
  public void close() {
    if (isOpen()) {
      LibC.INSTANCE.close(descriptor);
      descriptor = -1;
    }
  }
}
