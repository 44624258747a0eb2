package io.curvefs.client.installation;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import org.jspecify.annotations.Nullable;

/**
 * What a measurement has opened: closed at its end, or when the process is ended before that, the
 * newest first. Thread-safe.
 */
public final class Cleanup implements AutoCloseable {
  @GuardedBy("this")
  private final Deque<AutoCloseable> open = new ArrayDeque<>();

  private final Thread hook = new Thread(this::closeAtExit, "cleanup");

  public Cleanup() {
    Runtime.getRuntime().addShutdownHook(hook);
  }

  /** Takes over the duty to close it. */
  @CanIgnoreReturnValue
  public synchronized <T extends AutoCloseable> T add(T resource) {
    open.push(resource);
    return resource;
  }

  private void closeAtExit() {
    try {
      closeAll();
    } catch (IOException e) { // the process ends all the same
      System.err.println("curvefs: benchmark cleanup is incomplete: " + e.getMessage());
    }
  }

  private synchronized void closeAll() throws IOException {
    @Nullable IOException failure = null;
    while (!open.isEmpty()) {
      try {
        open.pop().close();
      } catch (Exception e) { // the others are to be closed all the same
        failure = e instanceof IOException known ? known : new IOException(e);
      }
    }
    if (failure != null) {
      throw failure;
    }
  }

  /**
   * Closes everything. May be repeated.
   *
   * @throws IOException what the last to fail failed with
   */
  @Override
  public void close() throws IOException {
    closeAll();
    try {
      Runtime.getRuntime().removeShutdownHook(hook);
    } catch (IllegalStateException e) {
      // the process is ending already
    }
  }
}
