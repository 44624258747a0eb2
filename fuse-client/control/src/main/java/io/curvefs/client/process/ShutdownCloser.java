package io.curvefs.client.process;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import org.jspecify.annotations.Nullable;

/**
 * Closes registered resources in reverse order, either on close or when the process exits first.
 * Thread-safe.
 */
public final class ShutdownCloser implements AutoCloseable {
  @GuardedBy("this")
  private final Deque<AutoCloseable> open = new ArrayDeque<>();

  private final Thread hook = new Thread(this::closeAtExit, "cleanup");

  public ShutdownCloser() {
    Runtime.getRuntime().addShutdownHook(hook);
  }

  @CanIgnoreReturnValue
  public synchronized <T extends AutoCloseable> T add(T resource) {
    open.push(resource);
    return resource;
  }

  private void closeAtExit() {
    try {
      closeAll();
    } catch (IOException e) { // the process exits anyway
      System.err.println("curvefs: cleanup is incomplete: " + e.getMessage());
    }
  }

  private synchronized void closeAll() throws IOException {
    @Nullable IOException failure = null;
    while (!open.isEmpty()) {
      try {
        open.pop().close();
      } catch (Exception e) { // the remaining resources must still be closed
        failure = e instanceof IOException known ? known : new IOException(e);
      }
    }
    if (failure != null) {
      throw failure;
    }
  }

  /**
   * Closes all resources. Idempotent.
   *
   * @throws IOException the last failure
   */
  @Override
  public void close() throws IOException {
    closeAll();
    try {
      Runtime.getRuntime().removeShutdownHook(hook);
    } catch (IllegalStateException e) {
      // the JVM is already shutting down
    }
  }
}
