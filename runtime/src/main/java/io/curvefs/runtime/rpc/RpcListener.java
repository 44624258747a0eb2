package io.curvefs.runtime.rpc;

/** A server's listening port. Thread-safe. */
public interface RpcListener extends AutoCloseable {
  /** Calls the listener several times a second, but only while every I/O thread is responsive. */
  void reportProgressTo(Runnable listener);

  @Override
  void close();
}
