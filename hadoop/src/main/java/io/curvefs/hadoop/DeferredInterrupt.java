package io.curvefs.hadoop;

import java.io.IOException;

/**
 * Hides a pending interrupt, which would close a channel: a killed task must still close its files
 * and clean up.
 */
final class DeferredInterrupt {
  private DeferredInterrupt() {}

  interface IoCall<R> {
    R call() throws IOException;
  }

  static <R> R during(IoCall<R> call) throws IOException {
    boolean wasInterrupted = Thread.interrupted();
    try {
      return call.call();
    } finally {
      if (wasInterrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }
}
