package io.curvefs.cache.memcached;

import com.google.code.yanf4j.core.EventType;
import com.google.code.yanf4j.core.impl.HandlerAdapter;
import com.google.code.yanf4j.nio.impl.SocketChannelController;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import net.rubyeye.xmemcached.XMemcachedClientBuilder;
import net.rubyeye.xmemcached.codec.MemcachedCodecFactory;
import net.rubyeye.xmemcached.impl.Optimizer;
import net.rubyeye.xmemcached.utils.Protocol;
import org.jspecify.annotations.Nullable;

/**
 * The xmemcached reactor threads that serve the connections to all servers. They start with the
 * first connection. Thread-safe.
 */
class MemcachedReactors implements AutoCloseable {
  /** One for each core, up to a number that saturates the fastest links. */
  static final int THREADS = Math.min(32, Runtime.getRuntime().availableProcessors());

  @GuardedBy("this")
  private @Nullable ReactorController controller;

  @GuardedBy("this")
  private boolean closed;

  /**
   * Connects on the calling thread. Sets no buffer sizes, which would disable the kernel's
   * autotuning.
   *
   * @param onClosed called when either side closes the session; must not block
   */
  SharedReactorSession connect(InetSocketAddress address, Duration timeout, Runnable onClosed)
      throws IOException {
    SocketChannel channel = SocketChannel.open();
    try {
      channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
      channel.setOption(StandardSocketOptions.SO_KEEPALIVE, true);
      channel.socket().connect(address, (int) timeout.toMillis());
      channel.configureBlocking(false);
      return register(channel, onClosed);
    } catch (Throwable e) {
      channel.close();
      throw e;
    }
  }

  private synchronized SharedReactorSession register(SocketChannel channel, Runnable onClosed)
      throws IOException {
    if (closed) {
      throw new IOException("the memcached tier is closed");
    }
    if (controller == null) {
      ReactorController created = new ReactorController();
      try {
        created.start();
      } catch (Throwable e) { // for example, the host's thread limit is reached
        created.stop();
        throw e;
      }
      controller = created;
    }
    return controller.register(channel, onClosed);
  }

  /** Closes all sessions and stops the threads. */
  @Override
  public synchronized void close() {
    closed = true;
    try {
      if (controller != null) {
        controller.stop();
      }
    } catch (IOException e) {
      // Nothing is left to close.
    }
  }

  /** Replaces xmemcached's connector, because we route requests and reconnect ourselves. */
  private static final class ReactorController extends SocketChannelController {
    private final Optimizer optimizer = new Optimizer(Protocol.Text);

    ReactorController() {
      super(
          XMemcachedClientBuilder.getDefaultConfiguration(),
          new HandlerAdapter(),
          new MemcachedCodecFactory());
      setSelectorPoolSize(THREADS + 1); // the first reactor gets no sessions
      setSessionIdleTimeout(0);
      optimizer.setOptimizeGet(false); // merging costs more than it saves with parts of this size
      optimizer.setOptimizeMergeBuffer(false);
    }

    SharedReactorSession register(SocketChannel channel, Runnable onClosed) {
      SharedReactorSession session =
          new SharedReactorSession(buildSessionConfig(channel, buildQueue()), optimizer, onClosed);
      registerSession(session);
      selectorManager.registerSession(session, EventType.ENABLE_READ);
      return session;
    }

    @Override
    protected void doStart() {}

    @Override
    public void closeChannel(Selector selector) {}
  }
}
