package io.curvefs.client.fuse.jnr;

import io.curvefs.runtime.libc.LibC;

/**
 * Raises the scheduling priority of request threads. A program waits for each request, so on a busy
 * host its request should not queue behind other programs. Linux keeps a nice value for each
 * thread; background work, the compiler and the collector keep theirs.
 */
final class RequestThreadPriority {
  private static final int CALLING_THREAD = 0;
  private static final int PRIO_PROCESS = 0;
  private static final int SCHED_OTHER = 0;

  /** Threads and processes that the thread starts begin at nice 0; see sched(7). */
  private static final int SCHED_RESET_ON_FORK = 0x40000000;

  private RequestThreadPriority() {}

  /**
   * Lowers the calling thread's nice value. Does nothing without the privilege, or if an admin has
   * chosen a nice value or a scheduling policy for the mount.
   */
  static void raise(int levels) {
    LibC libc = LibC.INSTANCE;
    if (levels > 0
        && libc.getpriority(PRIO_PROCESS, CALLING_THREAD) == 0
        && (libc.sched_getscheduler(CALLING_THREAD) & ~SCHED_RESET_ON_FORK) == SCHED_OTHER
        && libc.sched_setscheduler(CALLING_THREAD, SCHED_OTHER | SCHED_RESET_ON_FORK, new int[1])
            == 0) {
      libc.setpriority(PRIO_PROCESS, CALLING_THREAD, -levels);
    }
  }
}
