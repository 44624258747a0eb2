package io.curvefs.client.fuse.jnr;

import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;
import java.util.List;
import java.util.OptionalInt;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The /dev/fuse descriptors of a mount's connection, which lives as long as any of them is open.
 *
 * <p>The supervisor's descriptor is the <i>anchor</i>. A request belongs to the descriptor through
 * which it was read, and fails when that is closed. If the kernel can resend requests, the worker
 * therefore reads through the anchor, and they outlive the worker. Otherwise it reads through a
 * descriptor of its own, so that they fail instead of hanging.
 */
public final class FuseConnection {
  private static final Logger log = LoggerFactory.getLogger(FuseConnection.class);

  /** FUSE_DEV_IOC_CLONE of linux/fuse.h. */
  private static final long CLONE = 0x8004e500L;

  private static final int NONE = -1;

  /** struct pollfd: descriptor, events, returned events. */
  private static final int POLL_BYTES = 8;

  private final boolean isInherited;
  private volatile int anchor;
  private volatile int descriptor;
  private volatile boolean resends;

  private FuseConnection(boolean isInherited, int anchor, int descriptor, boolean resends) {
    this.isInherited = isInherited;
    this.anchor = anchor;
    this.descriptor = descriptor;
    this.resends = resends;
  }

  /**
   * Returns a connection that is yet to be mounted.
   *
   * @param anchor the supervisor's unattached descriptor, if there is a supervisor
   */
  public static FuseConnection unmounted(OptionalInt anchor) {
    return new FuseConnection(false, anchor.orElse(NONE), NONE, false);
  }

  /**
   * Continues the connection of a worker that has exited, and has the kernel queue its unanswered
   * requests again.
   *
   * @param handedOver the descriptor through which that worker read, if it has passed it on
   */
  public static FuseConnection inherit(int anchor, OptionalInt handedOver, MountState state)
      throws IOException {
    boolean resends = canResend(initRequest(state));
    if (resends || handedOver.isEmpty()) {
      state.inherited(RecordKind.WAITING_REQUEST).forEach(StateRecord::remove);
    }
    if (resends) {
      KernelNotifier.resend(anchor);
      handedOver.ifPresent(LibC.INSTANCE::close);
      return new FuseConnection(true, anchor, anchor, true);
    }
    if (handedOver.isPresent()) {
      return new FuseConnection(true, anchor, handedOver.getAsInt(), false);
    }
    int own = LibC.INSTANCE.open("/dev/fuse", LibC.O_RDWR | LibC.O_CLOEXEC, 0);
    if (own < 0) {
      throw new IOException("cannot open /dev/fuse: " + Errno.text(Errno.last()));
    }
    attach(own, anchor);
    return new FuseConnection(true, anchor, own, false);
  }

  static byte[] initRequest(MountState state) throws IOException {
    List<StateRecord> saved = state.inherited(RecordKind.FUSE_INIT);
    if (saved.isEmpty()) {
      throw new IOException("the mount's state lacks the kernel's FUSE_INIT request");
    }
    return saved.get(0).bytes();
  }

  private static boolean canResend(byte[] initRequest) {
    return FuseInitHandshake.offersResend(initRequest)
        && !"false".equals(System.getProperty("curvefs.fuse.resend"));
  }

  /** Attaches a newly opened /dev/fuse to the connection of another descriptor. */
  public static void attach(int unattached, int connected) throws IOException {
    long argument = NativeMemory.allocate(Integer.BYTES);
    try {
      NativeMemory.putInt(argument, connected);
      if (LibC.INSTANCE.ioctl(unattached, CLONE, argument) != 0) {
        throw new IOException("FUSE_DEV_IOC_CLONE failed: " + Errno.text(Errno.last()));
      }
    } finally {
      NativeMemory.free(argument);
    }
  }

  /** Takes the descriptor of a new mount, after INIT and before any other request is read. */
  void mounted(int mountDescriptor, byte[] initRequest) {
    descriptor = mountDescriptor;
    try {
      if (anchor != NONE) {
        attach(anchor, descriptor);
        resends = canResend(initRequest) && LibC.INSTANCE.dup2(anchor, descriptor) == descriptor;
      }
    } catch (IOException e) {
      log.warn("cannot share the FUSE connection with the supervisor: {}", e.getMessage());
      anchor = NONE;
    }
  }

  /** Whether an earlier worker has mounted the file system. */
  boolean isInherited() {
    return isInherited;
  }

  /** Whether the connection outlives this process. */
  public boolean isAnchored() {
    return anchor != NONE;
  }

  /** Whether the successor will receive the requests that this process leaves unanswered. */
  boolean resends() {
    return resends;
  }

  /** Returns the descriptor through which requests are read and answered. */
  public int descriptor() {
    return descriptor;
  }

  /** Returns a descriptor that may stay open after this process has died. */
  int notificationDescriptor() {
    return isAnchored() ? anchor : descriptor;
  }

  /** Waits for the file system to be unmounted, and returns whether it is. */
  public boolean awaitUnmounted(int millisMax) {
    long poll = NativeMemory.allocate(POLL_BYTES);
    NativeMemory.putInt(poll, descriptor); // errors are reported without being asked for
    boolean hasEnded = LibC.INSTANCE.poll(poll, 1, millisMax) > 0;
    NativeMemory.free(poll);
    return hasEnded;
  }
}
