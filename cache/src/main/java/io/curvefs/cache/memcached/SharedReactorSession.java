package io.curvefs.cache.memcached;

import com.google.code.yanf4j.core.EventType;
import com.google.code.yanf4j.nio.NioSessionConfig;
import com.google.code.yanf4j.nio.impl.Reactor;
import com.google.code.yanf4j.nio.impl.SelectorManager;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import net.rubyeye.xmemcached.MemcachedOptimizer;
import net.rubyeye.xmemcached.command.Command;
import net.rubyeye.xmemcached.command.TextCommandFactory;
import net.rubyeye.xmemcached.exception.MemcachedDecodeException;
import net.rubyeye.xmemcached.impl.MemcachedTCPSession;

/**
 * An xmemcached session that can share its reactor thread with those of other servers: it never
 * blocks that thread. {@link #send} and {@link #closeAsync} are thread-safe.
 */
final class SharedReactorSession extends MemcachedTCPSession {
  /** Small, because the content of parts bypasses it. */
  private static final int READ_BUFFER_BYTES = 4 * ResponseLineParser.BYTES_MAX;

  /** Reads of up to one part each, after which the reactor serves its other sessions. */
  private static final int READS_PER_TURN = 8;

  private final Reactor reactor;
  private final Runnable onClosed;

  SharedReactorSession(NioSessionConfig config, MemcachedOptimizer optimizer, Runnable onClosed) {
    super(config, READ_BUFFER_BYTES, optimizer, 0, new TextCommandFactory());
    this.reactor = selectorManager.nextReactor();
    this.onClosed = onClosed;
    setAttribute(SelectorManager.REACTOR_ATTRIBUTE, reactor);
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

  /** The inherited method would copy all data through the read buffer. */
  @Override
  protected void readFromBuffer() {
    try {
      boolean more = true;
      for (int reads = 0; more && reads < READS_PER_TURN; reads++) {
        more = readAndDecode();
      }
      reactor.registerSession(this, EventType.ENABLE_READ);
    } catch (Throwable e) { // an Error would end the reactor thread
      close();
    }
  }

  /** Returns whether the socket may have more data. */
  private boolean readAndDecode() throws IOException {
    SocketChannel channel = (SocketChannel) selectableChannel;
    ByteBuffer buffer = readBuffer.buf();
    long count =
        getCurrentCommand() instanceof MemcachedGetPartsCommand get
            ? get.read(channel, buffer)
            : channel.read(buffer);
    if (count < 0) {
      close();
      return false;
    }
    boolean filled = !buffer.hasRemaining();
    buffer.flip();
    decode();
    buffer.compact();
    return filled;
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
