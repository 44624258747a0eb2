package io.curvefs.runtime.libc;

import com.kenai.jffi.Library;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Operations on the kernel's threads that Java does not offer. */
public final class NativeThreads {
  private static final long CLOSE_RANGE_UNSHARE = 2;
  private static final long LAST_DESCRIPTOR = 0xffff_ffffL;
  private static final int CLONE_FILES = 0x400;

  /** Standard input, output and error stay open. */
  private static final int FIRST_CLOSED = 3;

  /** A real-time signal that neither the JVM nor libc uses. */
  private static final int WAKE_SIGNAL = 50;

  static {
    // Any function without side effects will do as the handler.
    LibC.INSTANCE.signal(
        WAKE_SIGNAL,
        Library.getCachedInstance("libc.so.6", Library.LAZY).getSymbolAddress("getpid"));
    LibC.INSTANCE.siginterrupt(WAKE_SIGNAL, 1);
  }

  private NativeThreads() {}

  /** Returns the kernel's id of the calling thread. */
  public static long currentId() {
    return SystemCall.invoke(LinuxAbi.SYS_GETTID, 0, 0, 0, 0, 0);
  }

  /**
   * Makes the system call in which a live thread of this process is blocked fail with EINTR. Has no
   * effect if the thread has not yet entered the call.
   */
  public static void interruptSystemCall(long thread) {
    SystemCall.invoke(LinuxAbi.SYS_TKILL, thread, WAKE_SIGNAL, 0, 0, 0);
  }

  /**
   * Gives the calling thread a descriptor table of its own, with the standard streams and one more
   * descriptor. The process's other files are then closed at its death even if this thread cannot
   * exit. From here on the thread must not use those files, so it must neither log nor load an
   * application class.
   *
   * @return false if the system does not allow it; nothing has changed then
   */
  public static boolean keepOnlyDescriptor(int kept) {
    LibC.INSTANCE.close(-1); // loads the classes behind the call
    long end = kept;
    if (SystemCall.invoke(
            LinuxAbi.SYS_CLOSE_RANGE, kept + 1L, LAST_DESCRIPTOR, CLOSE_RANGE_UNSHARE, 0, 0)
        != 0) {
      end = 2 * descriptorTableSize(); // before Linux 5.9; the table may be growing
      if (end == 0 || LibC.INSTANCE.unshare(CLONE_FILES) != 0) {
        return false;
      }
    }
    for (int descriptor = FIRST_CLOSED; descriptor < end; descriptor++) {
      if (descriptor != kept) {
        LibC.INSTANCE.close(descriptor);
      }
    }
    return true;
  }

  /** Returns 0 if the size is unknown. */
  private static long descriptorTableSize() {
    String key = "FDSize:";
    try {
      return Files.readAllLines(Path.of("/proc/self/status")).stream()
          .filter(line -> line.startsWith(key))
          .mapToLong(line -> Long.parseLong(line.substring(key.length()).strip()))
          .sum();
    } catch (IOException e) {
      return 0;
    }
  }
}
