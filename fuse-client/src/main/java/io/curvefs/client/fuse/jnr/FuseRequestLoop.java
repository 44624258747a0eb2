package io.curvefs.client.fuse.jnr;

import io.curvefs.runtime.libc.NativeMemory;

/**
 * Receives requests from the kernel and dispatches them through libfuse. Replaces libfuse's session
 * loop so that opcodes unknown to libfuse can be translated first ({@link FuseOpcodeTranslator}).
 * Thread-safe.
 */
final class FuseRequestLoop {
  /** -EINTR. */
  private static final int INTERRUPTED = -4;

  private final LibFuse libFuse;
  private final long session;
  private final long channel;
  private final FuseOpcodeTranslator opcodeShim;
  private final InFlightFuseRequests inFlight;
  private final FuseRequestGate gate;

  FuseRequestLoop(
      LibFuse libFuse,
      long session,
      long channel,
      FuseOpcodeTranslator opcodeShim,
      InFlightFuseRequests inFlight,
      FuseRequestGate gate) {
    this.gate = gate;
    this.inFlight = inFlight;
    this.libFuse = libFuse;
    this.session = session;
    this.channel = channel;
    this.opcodeShim = opcodeShim;
  }

  /**
   * Serves requests one at a time until unmount. Must start after the {@link FuseInitHandshake},
   * which negotiates the maximum request size.
   */
  FuseRequestThreadPool.ExitReason run(FuseRequestThreadPool threads) {
    long bytes = libFuse.fuse_chan_bufsize(channel);
    long buffer = NativeMemory.allocateUninitialized(bytes);
    long holder = NativeMemory.allocate(Long.BYTES);
    try (FuseRequestGate.RequestReader reader = gate.register()) {
      while (true) {
        NativeMemory.putLong(holder, channel); // fuse_chan_recv may overwrite it
        reader.beforeRead();
        int received = libFuse.fuse_chan_recv(holder, buffer, bytes);
        reader.afterRead();
        if (received > 0) {
          threads.requestStarted();
          inFlight.serve(buffer, () -> process(buffer, received));
          if (!threads.requestFinished()) {
            return FuseRequestThreadPool.ExitReason.RETIRED;
          }
        } else if (received != INTERRUPTED) {
          return received == 0
              ? FuseRequestThreadPool.ExitReason.UNMOUNTED
              : FuseRequestThreadPool.ExitReason.FAILED;
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return FuseRequestThreadPool.ExitReason.FAILED;
    } finally {
      NativeMemory.free(buffer);
      NativeMemory.free(holder);
    }
  }

  /** Serves a request that an earlier worker has read. */
  void replay(byte[] request) throws InterruptedException {
    long buffer = NativeMemory.allocate(request.length);
    try {
      NativeMemory.buffer(buffer, request.length).put(request);
      inFlight.serve(buffer, () -> process(buffer, request.length));
    } finally {
      NativeMemory.free(buffer);
    }
  }

  private void process(long request, int bytes) {
    int begin = opcodeShim.translate(request);
    libFuse.fuse_session_process(session, request + begin, bytes - begin, channel);
  }
}
