package io.curvefs.cli.export;

import io.curvefs.client.text.FileNameCodec;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.LinuxAbi;
import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.FileSystemException;
import java.nio.file.LinkOption;
import java.nio.file.Path;

/**
 * Reads a file with O_NOATIME, which Java does not offer, so that a nightly export does not make
 * every file look used. Takes only direct buffers. Not thread-safe.
 */
final class NoAtimeChannel implements ReadableByteChannel {
  private int descriptor;

  private NoAtimeChannel(int descriptor) {
    this.descriptor = descriptor;
  }

  /** Linux allows the flag only to the file's owner and to root. Others get an ordinary channel. */
  static ReadableByteChannel open(Path path, boolean followsLinks) throws IOException {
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
      throw failure(path, errno); // a second attempt could wait as long again
    }
    return followsLinks
        ? FileChannel.open(path)
        : FileChannel.open(path, LinkOption.NOFOLLOW_LINKS);
  }

  private static IOException failure(Path path, int errno) {
    return new FileSystemException(path.toString(), null, Errno.text(errno));
  }

  @Override
  public int read(ByteBuffer into) throws IOException {
    long address = NativeMemory.address(into);
    while (true) {
      int count = (int) LibC.INSTANCE.read(descriptor, address, into.remaining());
      if (count >= 0) {
        into.position(into.position() + count);
        return count == 0 && into.hasRemaining() ? -1 : count;
      }
      int errno = Errno.last();
      if (errno != Errno.EINTR) {
        throw new IOException(Errno.text(errno));
      }
    }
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
