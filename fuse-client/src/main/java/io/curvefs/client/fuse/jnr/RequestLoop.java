package io.curvefs.client.fuse.jnr;

import io.curvefs.libc.NativeMemory;

/**
 * Receives requests from the kernel and dispatches them through libfuse. Replaces libfuse's session
 * loop so that opcodes unknown to libfuse can be translated first ({@link NewerRequests}).
 * Thread-safe.
 */
final class RequestLoop {
  /** -EINTR. */
  private static final int INTERRUPTED = -4;

  private final LibFuse libFuse;
  private final long session;
  private final long channel;
  private final NewerRequests newer;
  private final InFlightRequests inFlight;

  RequestLoop(
      LibFuse libFuse, long session, long channel, NewerRequests newer, InFlightRequests inFlight) {
    this.inFlight = inFlight;
    this.libFuse = libFuse;
    this.session = session;
    this.channel = channel;
    this.newer = newer;
  }

  /**
   * Serves requests one at a time until unmount. Must start after the {@link Handshake}, which
   * negotiates the maximum request size.
   */
  RequestThreads.Exit run(RequestThreads threads) {
    long bytes = libFuse.fuse_chan_bufsize(channel);
    long buffer = NativeMemory.allocateUntouched(bytes);
    long holder = NativeMemory.allocate(Long.BYTES);
    try {
      while (true) {
        NativeMemory.putLong(holder, channel); // fuse_chan_recv may overwrite it
        int received = libFuse.fuse_chan_recv(holder, buffer, bytes);
        if (received > 0) {
          threads.begun();
          inFlight.serve(buffer, () -> process(buffer, received));
          if (!threads.ended()) {
            return RequestThreads.Exit.RETIRED;
          }
        } else if (received != INTERRUPTED) {
          return received == 0 ? RequestThreads.Exit.UNMOUNTED : RequestThreads.Exit.FAILED;
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return RequestThreads.Exit.FAILED;
    } finally {
      NativeMemory.free(buffer);
      NativeMemory.free(holder);
    }
  }

  private void process(long request, int bytes) {
    int begin = newer.translate(request);
    libFuse.fuse_session_process(session, request + begin, bytes - begin, channel);
  }
}
