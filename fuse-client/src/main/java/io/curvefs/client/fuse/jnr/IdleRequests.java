package io.curvefs.client.fuse.jnr;

import io.curvefs.client.vfs.PendingDataGate;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;

/**
 * Runs the waits for uploads of other hosts, which may take hours, and for the kernel's pages. The
 * caller of such a wait can be killed, and its thread does not count against the pool's limit. An
 * upgrade leaves the request to the next worker, unless it is a write. Thread-safe.
 */
record IdleRequests(
    InFlightFuseRequests inFlight, FuseRequestGate gate, FuseRequestThreadPool threads)
    implements PendingDataGate.Requests {
  @Override
  public void runIdle(PendingDataGate.Wait wait) throws ErrorCodeException {
    InFlightFuseRequests.InFlightRequest request = inFlight.current();
    if (request == null) {
      wait.run(() -> {});
      return;
    }
    threads.beginIdle();
    if (request.isRepeatable()) {
      request.setIdle(true);
      gate.beginIdle();
    } else {
      gate.addDependents(1);
    }
    request.setMayBeOvertaken(true);
    try {
      wait.run(() -> requireCaller(request));
    } finally {
      request.setMayBeOvertaken(false);
      threads.endIdle();
      if (request.isRepeatable()) {
        resume(request);
      } else {
        gate.addDependents(-1);
      }
    }
    requireCaller(request);
  }

  private void resume(InFlightFuseRequests.InFlightRequest request) {
    try {
      gate.endIdle();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    request.setIdle(false);
  }

  private static void requireCaller(InFlightFuseRequests.InFlightRequest request)
      throws ErrorCodeException {
    if (request.isAbandoned()) {
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }
}
