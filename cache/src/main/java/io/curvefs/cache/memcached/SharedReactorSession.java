package io.curvefs.cache.memcached;

import com.google.code.yanf4j.buffer.IoBuffer;
import com.google.code.yanf4j.core.EventType;
import com.google.code.yanf4j.nio.NioSessionConfig;
import com.google.code.yanf4j.nio.impl.Reactor;
import com.google.code.yanf4j.nio.impl.SelectorManager;
import java.io.IOException;
import java.nio.ByteBuffer;
import net.rubyeye.xmemcached.MemcachedOptimizer;
import net.rubyeye.xmemcached.command.Command;
import net.rubyeye.xmemcached.command.TextCommandFactory;
import net.rubyeye.xmemcached.exception.MemcachedDecodeException;
import net.rubyeye.xmemcached.impl.MemcachedTCPSession;

/**
 * An xmemcached session that can share its reactor thread with those of other servers: it never
 * blocks that thread, and borrows the thread's read buffer. {@link #send} and {@link #closeAsync}
 * are thread-safe.
 */
final class SharedReactorSession extends MemcachedTCPSession {
  private static final int READ_BUFFER_BYTES = 256 << 10;

  /** Direct, because reading into the heap costs the JDK another copy of every byte. */
  private static final ThreadLocal<IoBuffer> REACTOR_BUFFER =
      ThreadLocal.withInitial(() -> IoBuffer.wrap(ByteBuffer.allocateDirect(READ_BUFFER_BYTES)));

  private final Reactor reactor;
  private final Runnable onClosed;

  SharedReactorSession(NioSessionConfig config, MemcachedOptimizer optimizer, Runnable onClosed) {
    super(config, ResponseLineParser.BYTES_MAX, optimizer, 0, new TextCommandFactory());
    this.reactor = selectorManager.nextReactor();
    this.onClosed = onClosed;
    setAttribute(SelectorManager.REACTOR_ATTRIBUTE, reactor);
    setUseBlockingRead(false);
  }

  /** Queues a request; does nothing if the session is closed. */
  void send(Command command) {
    write(command);
    wakeReactor();
  }

  /** Closes on the reactor thread, which would die if another thread cancelled a key in use. */
  void closeAsync() {
    reactor.registerSession(this, EventType.EXPIRED);
    wakeReactor();
  }

  /** xmemcached loses a wakeup that comes just before a select, which then lasts a second. */
  private void wakeReactor() {
    reactor.getSelector().wakeup();
  }

  /** Between reads, the session keeps only an incomplete line: commands consume all other data. */
  @Override
  protected void readFromBuffer() {
    IoBuffer own = readBuffer;
    readBuffer = REACTOR_BUFFER.get();
    try {
      readBuffer.buf().clear().put(own.buf().flip());
      super.readFromBuffer();
      if (!isClosed()) {
        own.buf().clear().put(readBuffer.buf().flip());
      }
    } finally {
      readBuffer = own;
    }
  }

  /** The inherited method would wait for a request if a server sent data unasked. */
  @Override
  public void takeCurrentCommand() {
    Command next = commandAlreadySent.poll();
    if (next == null) {
      throw new MemcachedDecodeException("a response without a request");
    }
    setCurrentCommand(next);
  }

  @Override
  public void onExpired() {
    close();
  }

  @Override
  public void onException(Throwable e) {
    close();
  }

  /** Discards unsent requests. The inherited method would wait for seconds to flush them. */
  @Override
  public void close() {
    if (isClosed()) {
      return;
    }
    setClosed(true);
    try {
      selectableChannel.close();
    } catch (IOException e) {
      // The descriptor is released anyway.
    }
    unregisterSession();
    onClosed.run();
  }
}
