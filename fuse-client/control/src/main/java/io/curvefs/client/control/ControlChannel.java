package io.curvefs.client.control;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LinuxAbi;
import io.curvefs.runtime.libc.XattrLibC;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Objects;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/**
 * Carries the requests of a command to a mount, as extended attributes of one inode. Thread-safe.
 *
 * @param failure turns an unexpected errno into the error that the user sees
 */
public record ControlChannel(Path path, IntFunction<IOException> failure) {
  public static final int VALUE_BYTES_MAX = 64 << 10;

  /** O_PATH and O_CLOEXEC. */
  private static final int PATH_ONLY_FLAGS = 0x280000;

  private static final XattrLibC LIBC = XattrLibC.INSTANCE;

  /** Loads the libc binding, which takes as long as parsing a command line. */
  public static void preload() {
    Objects.requireNonNull(LIBC);
  }

  /** An open reference to the inode, which keeps its mount alive. */
  record Descriptor(int number) {
    /** Leads to the inode even after a rename, its removal or a lazy unmount. */
    Path path() {
      return Path.of("/proc/self/fd/" + number);
    }

    void close() {
      LIBC.close(number);
    }
  }

  Descriptor open() throws IOException {
    return open(PATH_ONLY_FLAGS);
  }

  /** Refers to a final symbolic link itself. */
  Descriptor openWithoutFollowing() throws IOException {
    return open(PATH_ONLY_FLAGS | LinuxAbi.O_NOFOLLOW);
  }

  private Descriptor open(int flags) throws IOException {
    int number = LIBC.open(FileNameCodec.cString(path), flags, 0);
    errnoOf(number);
    return new Descriptor(number);
  }

  public byte[] get(String name) throws IOException {
    return Objects.requireNonNull(find(name));
  }

  /** Returns an attribute, or null if the call fails with an expected errno. */
  byte @Nullable [] find(String name, int... expected) throws IOException {
    byte[] value = new byte[VALUE_BYTES_MAX];
    byte[] encoded = (name + "\0").getBytes(StandardCharsets.UTF_8); // in any locale
    long length = LIBC.getxattr(FileNameCodec.cString(path), encoded, value, value.length);
    return errnoOf(length, expected) == 0 ? Arrays.copyOf(value, (int) length) : null;
  }

  /** Sets an attribute. Returns false if the call fails with an expected errno. */
  @CanIgnoreReturnValue
  boolean set(String name, byte[] value, int... expected) throws IOException {
    return trySet(name, value, expected) == 0;
  }

  /** Like {@link #set}, but returns 0 or the expected errno. */
  int trySet(String name, byte[] value, int... expected) throws IOException {
    return errnoOf(
        LIBC.setxattr(FileNameCodec.cString(path), name, value, value.length, 0), expected);
  }

  @CanIgnoreReturnValue
  private int errnoOf(long result, int... expected) throws IOException {
    int errno = Errno.last();
    if (result < 0 && Arrays.stream(expected).noneMatch(one -> one == errno)) {
      throw failure.apply(errno);
    }
    return result < 0 ? errno : 0;
  }
}
