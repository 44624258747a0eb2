package io.curvefs.runtime.rpc;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.socket.nio.NioSocketChannel;
import io.netty.handler.codec.ByteToMessageDecoder;
import io.netty.util.concurrent.Future;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;

/**
 * A client's socket, to which the calling thread writes without waking the event loop. It runs TLS
 * itself, because Netty's handler works only on the event loop. Thread-safe.
 *
 * <p>Bytes reach the socket in the order in which they were encrypted: both steps happen under one
 * lock, and while the event loop has bytes left to write, later ones queue behind them. The socket
 * is non-blocking, so a caller never waits for the server, and its interrupt does not close it.
 */
final class ClientChannel extends NioSocketChannel {
  private final Object lock = new Object();

  /** The writes that the socket had no room for, and that the event loop has not finished. */
  @GuardedBy("lock")
  private int queuedWrites;

  private volatile @Nullable TlsCodec tls;

  boolean isEncrypted() {
    return tls != null;
  }

  /** Starts TLS on an unused connection. Nothing may be sent until the result completes. */
  CompletableFuture<SSLEngine> startTls(SSLEngine engine) {
    TlsCodec codec = new TlsCodec(engine);
    tls = codec;
    eventLoop().execute(codec::beginHandshake);
    return codec.handshake;
  }

  /** Sends a frame, or closes the channel if that fails. */
  void send(RpcFrame frame) {
    ByteBuffer bytes = frame.encode(size -> Unpooled.wrappedBuffer(new byte[size])).nioBuffer();
    TlsCodec codec = tls;
    try {
      if (codec == null) {
        writeOrQueue(bytes);
      } else {
        codec.encrypt(bytes);
      }
    } catch (IOException e) {
      close();
    }
  }

  private void writeOrQueue(ByteBuffer bytes) throws IOException {
    synchronized (lock) {
      if (queuedWrites == 0) {
        javaChannel().write(bytes);
      }
      if (bytes.hasRemaining()) {
        ByteBuf rest = Unpooled.copiedBuffer(bytes);
        queuedWrites++;
        // Always a task, because a write on the event loop would overtake the earlier tasks.
        eventLoop().execute(() -> writeAndFlush(rest).addListener(this::onQueuedWriteDone));
      }
    }
  }

  private void onQueuedWriteDone(Future<?> write) {
    if (!write.isSuccess()) {
      close();
    }
    synchronized (lock) {
      queuedWrites--;
    }
  }

  /** Whenever the lock is free, the engine has no task to run and nothing to send. */
  private final class TlsCodec extends ByteToMessageDecoder {
    final CompletableFuture<SSLEngine> handshake = new CompletableFuture<>();
    private final SSLEngine engine;
    private final ByteBuffer encrypted;
    private final ByteBuffer decrypted;

    TlsCodec(SSLEngine engine) {
      this.engine = engine;
      this.encrypted = ByteBuffer.allocate(engine.getSession().getPacketBufferSize());
      this.decrypted = ByteBuffer.allocate(engine.getSession().getApplicationBufferSize());
    }

    void beginHandshake() {
      closeFuture()
          .addListener(closed -> handshake.completeExceptionally(new ClosedChannelException()));
      long millis = OptionalTlsHandler.HANDSHAKE_TIMEOUT.toMillis();
      Future<?> timeout =
          eventLoop().schedule(this::failHandshakeAsTimedOut, millis, TimeUnit.MILLISECONDS);
      handshake.whenComplete((done, failure) -> timeout.cancel(false));
      pipeline().addFirst(this);
      try {
        engine.beginHandshake();
        encrypt(ByteBuffer.allocate(0));
      } catch (IOException e) {
        close();
      }
    }

    private void failHandshakeAsTimedOut() {
      handshake.completeExceptionally(
          new ErrorCodeException(ErrorCode.TIMED_OUT, "the TLS handshake timed out"));
      close();
    }

    /** Sends the bytes, and the engine's own messages, such as those of a key update. */
    void encrypt(ByteBuffer bytes) throws IOException {
      synchronized (lock) {
        while (true) {
          HandshakeStatus status = engine.getHandshakeStatus();
          if (status == HandshakeStatus.NEED_TASK) {
            engine.getDelegatedTask().run();
          } else if (status == HandshakeStatus.NEED_WRAP || bytes.hasRemaining()) {
            requireOk(engine.wrap(bytes, encrypted.clear()));
            writeOrQueue(encrypted.flip());
          } else {
            return;
          }
        }
      }
    }

    @Override
    protected void decode(ChannelHandlerContext context, ByteBuf in, List<Object> out)
        throws IOException {
      synchronized (lock) {
        SSLEngineResult result = engine.unwrap(in.nioBuffer(), decrypted.clear());
        if (result.getStatus() == SSLEngineResult.Status.BUFFER_UNDERFLOW) {
          return;
        }
        requireOk(result);
        in.skipBytes(result.bytesConsumed());
        if (result.getHandshakeStatus() != HandshakeStatus.NOT_HANDSHAKING) {
          encrypt(ByteBuffer.allocate(0));
        }
      }
      if (decrypted.position() > 0) {
        out.add(Unpooled.copiedBuffer(decrypted.array(), 0, decrypted.position()));
      }
      if (!handshake.isDone() && engine.getHandshakeStatus() == HandshakeStatus.NOT_HANDSHAKING) {
        handshake.complete(engine);
      }
    }

    private static void requireOk(SSLEngineResult result) throws SSLException {
      if (result.getStatus() != SSLEngineResult.Status.OK) {
        throw new SSLException("the TLS connection has ended: " + result.getStatus());
      }
    }
  }
}
