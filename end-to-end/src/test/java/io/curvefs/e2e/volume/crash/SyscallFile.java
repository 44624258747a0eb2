package io.curvefs.e2e.volume.crash;

import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Path;

/** An open file whose operations report the errno on failure. Not thread-safe. */
final class SyscallFile implements AutoCloseable {
  private static final int MODE = 0644;
  private static final int PIECE_BYTES = 1 << 20;

  private int descriptor;

  private SyscallFile(int descriptor) {
    this.descriptor = descriptor;
  }

  static SyscallFile open(Path path) throws IOException {
    return open(path, LibC.O_RDWR | LibC.O_CLOEXEC);
  }

  static SyscallFile create(Path path) throws IOException {
    return open(path, LibC.O_RDWR | LibC.O_CLOEXEC | LibC.O_CREAT);
  }

  private static SyscallFile open(Path path, int flags) throws IOException {
    return new SyscallFile((int) checked("open", LibC.INSTANCE.open(path.toString(), flags, MODE)));
  }

  private static long checked(String call, long result) throws SystemCallException {
    if (result < 0) {
      throw new SystemCallException(call, Errno.last());
    }
    return result;
  }

  /** Calls pwrite once and returns the number of bytes written. */
  int write(byte[] bytes, long offset) throws IOException {
    return (int) checked("write", LibC.INSTANCE.pwrite(descriptor, bytes, bytes.length, offset));
  }

  byte[] readAll() throws IOException {
    ByteArrayOutputStream all = new ByteArrayOutputStream();
    byte[] piece = new byte[PIECE_BYTES];
    while (true) {
      int count =
          (int) checked("read", LibC.INSTANCE.pread(descriptor, piece, piece.length, all.size()));
      if (count == 0) {
        return all.toByteArray();
      }
      all.write(piece, 0, count);
    }
  }

  void truncate(long length) throws IOException {
    checked("ftruncate", LibC.INSTANCE.ftruncate(descriptor, length));
  }

  void punch(long offset, long length) throws IOException {
    checked(
        "fallocate",
        LibC.INSTANCE.fallocate(
            descriptor, LibC.FALLOC_FL_KEEP_SIZE | LibC.FALLOC_FL_PUNCH_HOLE, offset, length));
  }

  void sync() throws IOException {
    checked("fsync", LibC.INSTANCE.fsync(descriptor));
  }

  /** Closes the file. Idempotent. */
  @Override
  public void close() throws IOException {
    if (descriptor >= 0) {
      int closing = descriptor;
      descriptor = -1;
      checked("close", LibC.INSTANCE.close(closing));
    }
  }
}
