package io.curvefs.cache.disk;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.LinuxAbi;
import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.runtime.libc.SystemCall;
import java.io.Closeable;
import java.io.IOException;
import java.lang.ref.Reference;
import java.net.URLDecoder;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.function.LongSupplier;

/**
 * A cache file that is read through libc, because opening and closing a {@code FileChannel} each
 * take a JVM-wide lock (that of its {@code Cleaner}). Not interruptible and not thread-safe.
 */
final class ReadOnlyFile implements Closeable {
  private static final LibC LIBC = LibC.INSTANCE;

  /** Holds struct cachestat_range and then struct cachestat, or the byte of a probing read. */
  private static final ThreadLocal<ByteBuffer> PROBE =
      ThreadLocal.withInitial(
          () -> ByteBuffer.allocateDirect(7 * Long.BYTES).order(ByteOrder.nativeOrder()));

  private final Path path;
  private int descriptor;

  private ReadOnlyFile(Path path, int flags) throws IOException {
    this.path = path;
    byte[] name = cString(path);
    this.descriptor =
        (int) call(() -> LIBC.open(name, flags | LinuxAbi.O_NOFOLLOW | LibC.O_CLOEXEC, 0));
  }

  /** Opens the file, or throws {@link NoSuchFileException}. */
  static ReadOnlyFile open(Path path) throws IOException {
    return new ReadOnlyFile(path, 0);
  }

  /** Like {@link #open}, for aligned reads that bypass the page cache. */
  static ReadOnlyFile openDirect(Path path) throws IOException {
    return new ReadOnlyFile(path, LinuxAbi.O_DIRECT);
  }

  /** Returns the bytes of an absolute path and a NUL. */
  static byte[] cString(Path path) {
    String text = path.toString();
    for (int i = 0; i < text.length(); i++) {
      if (text.charAt(i) > 0x7f) {
        // Only the URI has the exact bytes in every locale, but it costs a stat.
        text = URLDecoder.decode(path.toUri().getRawPath().replace("+", "%2B"), ISO_8859_1);
        break;
      }
    }
    return (text + '\0').getBytes(ISO_8859_1);
  }

  long size() throws IOException {
    return call(() -> LIBC.lseek(descriptor, 0, LibC.SEEK_END));
  }

  /** Returns whether the byte at this offset is known not to be in the page cache. */
  boolean isUncached(long offset) {
    ByteBuffer probe = PROBE.get().putLong(0, offset).putLong(Long.BYTES, 1);
    long range = NativeMemory.address(probe);
    int result = 2 * Long.BYTES;
    return SystemCall.invoke(LinuxAbi.SYS_CACHESTAT, descriptor, range, range + result, 0, 0) == 0
        ? probe.getLong(result) == 0
        : wouldBlock(offset);
  }

  /** The second choice, because on recent kernels it also starts to fill the page cache. */
  boolean wouldBlock(long offset) {
    long[] vector = {NativeMemory.address(PROBE.get()), 1};
    return LIBC.preadv2(descriptor, vector, 1, offset, LibC.RWF_NOWAIT) < 0
        && Errno.last() == Errno.EAGAIN;
  }

  /** Makes further reads like those after {@link #openDirect}, if the file system allows it. */
  boolean tryBypassPageCache() {
    return LIBC.fcntl(descriptor, LibC.F_SETFL, LinuxAbi.O_DIRECT) == 0;
  }

  /** Reads into direct buffers and advances them; returns the byte count, 0 at the file's end. */
  long read(List<ByteBuffer> into, long offset) throws IOException {
    long[] vector = new long[2 * into.size()];
    for (int i = 0; i < into.size(); i++) {
      vector[2 * i] = NativeMemory.address(into.get(i));
      vector[2 * i + 1] = into.get(i).remaining();
    }
    long count;
    try {
      count = call(() -> LIBC.preadv2(descriptor, vector, into.size(), offset, 0));
    } finally {
      Reference.reachabilityFence(into);
    }
    long left = count;
    for (ByteBuffer buffer : into) {
      int filled = (int) Math.min(left, buffer.remaining());
      buffer.position(buffer.position() + filled);
      left -= filled;
    }
    return count;
  }

  /** Returns the start of a file that was just opened. */
  ByteBuffer head(int bytesMax) throws IOException {
    byte[] head = new byte[bytesMax];
    return ByteBuffer.wrap(head, 0, (int) call(() -> LIBC.read(descriptor, head, bytesMax)));
  }

  /**
   * Returns the value of an extended attribute.
   *
   * @param name ends with a NUL
   * @throws CorruptBlockException if it is missing or too long
   */
  ByteBuffer attribute(byte[] name, int bytesMax) throws IOException {
    byte[] value = new byte[bytesMax];
    long length = call(() -> LIBC.fgetxattr(descriptor, name, value, bytesMax));
    return ByteBuffer.wrap(value, 0, (int) length);
  }

  private long call(LongSupplier systemCall) throws IOException {
    while (true) {
      long result = systemCall.getAsLong();
      if (result >= 0) {
        return result;
      }
      int errno = Errno.last();
      switch (errno) {
        case Errno.EINTR -> {}
        case Errno.ENOENT -> throw new MissingFileException(path);
        case Errno.ESPIPE, Errno.ENODATA, Errno.ERANGE, Errno.EOPNOTSUPP ->
            throw new CorruptBlockException(path + " is not a cache file: " + Errno.text(errno));
        default -> throw new FileSystemException(path.toString(), null, Errno.text(errno));
      }
    }
  }

  @Override
  public void close() {
    if (descriptor >= 0) {
      LIBC.close(descriptor);
      descriptor = -1;
    }
  }

  /** Has no stack trace, because every cache miss throws one. */
  private static final class MissingFileException extends NoSuchFileException {
    private static final long serialVersionUID = 1;

    MissingFileException(Path path) {
      super(path.toString());
    }

    @Override
    public synchronized Throwable fillInStackTrace() {
      return this;
    }
  }
}
