package io.curvefs.runtime.libc;

import com.kenai.jffi.Library;
import java.io.IOException;
import java.nio.file.DirectoryStream;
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

  /** The descriptor from which the JVM reads the JDK's classes. It crashes if such a read fails. */
  private static final int RUNTIME_IMAGE = findRuntimeImage();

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
   * Gives the calling thread a descriptor table of its own, with the standard streams, the JDK's
   * classes and one more descriptor. The process's other files are then closed at its death even if
   * this thread cannot exit. From here on the thread must not use those files, so it must neither
   * log nor load an application class. A thread that it starts would share the table, so the
   * futures that it completes must have no dependent stages, only waiters.
   *
   * @return false if the system does not allow it; nothing has changed then
   */
  public static boolean keepOnlyDescriptor(int kept) {
    LibC.INSTANCE.close(-1); // loads the classes behind the call
    long end = Math.max(kept, RUNTIME_IMAGE);
    if (SystemCall.invoke(
            LinuxAbi.SYS_CLOSE_RANGE, end + 1, LAST_DESCRIPTOR, CLOSE_RANGE_UNSHARE, 0, 0)
        != 0) {
      end = 2 * descriptorTableSize(); // before Linux 5.9; the table may be growing
      if (end == 0 || LibC.INSTANCE.unshare(CLONE_FILES) != 0) {
        return false;
      }
    }
    for (int descriptor = FIRST_CLOSED; descriptor < end; descriptor++) {
      if (descriptor != kept && descriptor != RUNTIME_IMAGE) {
        LibC.INSTANCE.close(descriptor);
      }
    }
    return true;
  }

  /** Returns -1 if the JVM has no such descriptor. */
  private static int findRuntimeImage() {
    try (DirectoryStream<Path> descriptors = Files.newDirectoryStream(Path.of("/proc/self/fd"))) {
      for (Path descriptor : descriptors) {
        if (isRuntimeImage(descriptor)) {
          return Integer.parseInt(descriptor.getFileName().toString());
        }
      }
      return -1;
    } catch (IOException e) {
      return -1;
    }
  }

  /** After an update of Java, the link's text ends in " (deleted)". */
  private static boolean isRuntimeImage(Path descriptor) {
    try {
      return Files.readSymbolicLink(descriptor)
          .toString()
          .matches(".*/lib/modules( [(]deleted[)])?");
    } catch (IOException e) {
      return false; // it was closed meanwhile
    }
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
