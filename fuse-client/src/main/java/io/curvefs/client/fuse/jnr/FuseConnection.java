package io.curvefs.client.fuse.jnr;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCode;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The /dev/fuse descriptors of a mount's connection, which lives as long as any of them is open.
 *
 * <p>The supervisor's descriptor is the <i>anchor</i>. A request belongs to the descriptor through
 * which it was read, and fails when that is closed. The worker therefore reads through the anchor,
 * provided that a successor can recover the requests.
 *
 * <p>The supervisor does not hold the descriptors of earlier supervisors, so lock waiters that were
 * read through one of those fail in a crash. If an OPEN or RELEASE is not resent, because the
 * kernel is too old or the caller was killed, its file can stay open at the metaserver until the
 * unmount.
 */
public final class FuseConnection {
  private static final Logger log = LoggerFactory.getLogger(FuseConnection.class);

  /** FUSE_DEV_IOC_CLONE of linux/fuse.h. */
  private static final long CLONE = 0x8004e500L;

  private static final int NONE = -1;

  /** struct pollfd: descriptor, events, returned events. */
  private static final int POLL_BYTES = 8;

  /** How a successor gets the requests that a worker has left unanswered. */
  private enum RequestRecovery {
    /** The kernel queues them again, since Linux 6.9. */
    RESEND,

    /** They are in the state, and the kernel tells which have no reply, since Linux 4.20. */
    REPLAY,

    /**
     * Only a handover passes them on. The worker reads through a descriptor of its own, so that
     * they fail in a crash instead of hanging.
     */
    HANDOVER_ONLY
  }

  private final boolean isInherited;
  private final Queue<InheritedFuseRequest> inheritedRequests = new ConcurrentLinkedQueue<>();
  private volatile int anchor;
  private volatile int descriptor = NONE;
  private volatile RequestRecovery recovery = RequestRecovery.HANDOVER_ONLY;

  /** Other descriptors than the anchor, through which earlier workers read inherited requests. */
  private volatile List<Integer> earlierDescriptors = List.of();

  @GuardedBy("this")
  private int notificationDescriptor = NONE;

  private FuseConnection(boolean isInherited, int anchor) {
    this.isInherited = isInherited;
    this.anchor = anchor;
  }

  /**
   * Returns a connection that is yet to be mounted.
   *
   * @param anchor the supervisor's unattached descriptor, if there is a supervisor
   */
  public static FuseConnection unmounted(OptionalInt anchor) {
    return new FuseConnection(false, anchor.orElse(NONE));
  }

  /**
   * Continues the connection of a worker that has exited, and recovers its unanswered requests.
   *
   * @param handedOver that worker's {@link #handoverDescriptors}; empty after a crash
   */
  public static FuseConnection inherit(int anchor, List<Integer> handedOver, MountState state)
      throws IOException {
    FuseConnection connection = new FuseConnection(true, anchor);
    connection.recover(handedOver, state);
    return connection;
  }

  private void recover(List<Integer> handedOver, MountState state) throws IOException {
    recovery = chooseRecovery(initRequest(state));
    descriptor = anchor;
    switch (recovery) {
      case RESEND -> {
        state.inherited(RecordKind.RECEIVED_REQUEST).forEach(StateRecord::remove);
        state.inherited(RecordKind.WAITING_REQUEST).forEach(StateRecord::remove);
        KernelNotifier.resend(anchor);
      }
      case REPLAY -> earlierDescriptors = handedOver;
      case HANDOVER_ONLY -> {
        state.inherited(RecordKind.RECEIVED_REQUEST).forEach(StateRecord::remove);
        if (handedOver.isEmpty()) {
          state.inherited(RecordKind.WAITING_REQUEST).forEach(StateRecord::remove);
        }
        descriptor = handedOver.isEmpty() ? cloneOf(anchor) : handedOver.get(0);
      }
    }
    for (InheritedFuseRequest request : InheritedFuseRequest.recover(state, this::descriptorOf)) {
      if (request.isComplete()) {
        inheritedRequests.add(request);
      } else {
        log.warn(
            "a request of {} bytes fails with EIO: its data was lost with the previous worker",
            request.length());
        KernelNotifier.fail(request.descriptor(), request.id(), ErrorCode.EIO);
        request.saved().remove();
      }
    }
    earlierDescriptors =
        inheritedRequests.stream()
            .map(InheritedFuseRequest::descriptor)
            .filter(each -> each != descriptor)
            .distinct()
            .toList();
    handedOver.stream()
        .filter(each -> each != descriptor && !earlierDescriptors.contains(each))
        .forEach(LibC.INSTANCE::close);
  }

  private static int cloneOf(int connected) throws IOException {
    int clone = LibC.INSTANCE.open("/dev/fuse", LibC.O_RDWR | LibC.O_CLOEXEC, 0);
    if (clone < 0) {
      throw new IOException("cannot open /dev/fuse: " + Errno.text(Errno.last()));
    }
    attach(clone, connected);
    return clone;
  }

  static byte[] initRequest(MountState state) throws IOException {
    List<StateRecord> saved = state.inherited(RecordKind.FUSE_INIT);
    if (saved.isEmpty()) {
      throw new IOException("the mount's state lacks the kernel's FUSE_INIT request");
    }
    return saved.get(0).bytes();
  }

  private static RequestRecovery chooseRecovery(byte[] initRequest) {
    if (FuseInitHandshake.offersResend(initRequest) && isEnabled("curvefs.fuse.resend")) {
      return RequestRecovery.RESEND;
    }
    return FuseInitHandshake.hasDerivedInterruptIds(initRequest) && isEnabled("curvefs.fuse.replay")
        ? RequestRecovery.REPLAY
        : RequestRecovery.HANDOVER_ONLY;
  }

  private static boolean isEnabled(String property) {
    return !"false".equals(System.getProperty(property));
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
        RequestRecovery chosen = chooseRecovery(initRequest);
        if (chosen != RequestRecovery.HANDOVER_ONLY
            && LibC.INSTANCE.dup2(anchor, descriptor) == descriptor) {
          recovery = chosen;
        }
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

  /** Returns the requests of earlier workers that this one has yet to start. */
  Queue<InheritedFuseRequest> inheritedRequests() {
    return inheritedRequests;
  }

  /** Has the kernel repeat an interrupt of the request that an earlier worker may have consumed. */
  void repeatInterrupt(InheritedFuseRequest request) {
    if (recovery == RequestRecovery.REPLAY) {
      KernelNotifier.repeatInterrupt(request.descriptor(), request.id());
    }
  }

  /** Returns the descriptor for the reply to a request, unless it is known to have one already. */
  OptionalInt descriptorOf(long requestId) {
    if (recovery != RequestRecovery.REPLAY) {
      return OptionalInt.of(descriptor);
    }
    return Stream.concat(Stream.of(descriptor), earlierDescriptors.stream())
        .mapToInt(Integer::intValue)
        .filter(each -> KernelNotifier.awaitsReply(each, requestId))
        .findFirst();
  }

  /**
   * Returns the descriptors for a successor, first those that it cannot do without.
   *
   * @param ofLockWaits the descriptors of the requests that wait for a lock
   */
  List<Integer> handoverDescriptors(List<Integer> ofLockWaits) {
    if (recovery != RequestRecovery.REPLAY) {
      return List.of(descriptor);
    }
    List<Integer> all = new ArrayList<>(ofLockWaits);
    all.add(descriptor);
    all.addAll(earlierDescriptors);
    return all.stream().distinct().toList();
  }

  /** Returns the descriptor through which requests are read and answered. */
  public int descriptor() {
    return descriptor;
  }

  /**
   * Returns a descriptor that may stay open after this process has died, or -1 before the mount. No
   * request is read through it, so it keeps none from failing.
   */
  synchronized int notificationDescriptor() {
    if (notificationDescriptor == NONE && descriptor != NONE) {
      try {
        notificationDescriptor = cloneOf(descriptor);
      } catch (IOException e) {
        log.warn("if this mount is killed, it may need 'umount -f': {}", e.getMessage());
        notificationDescriptor = isAnchored() ? anchor : descriptor;
      }
    }
    return notificationDescriptor;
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
