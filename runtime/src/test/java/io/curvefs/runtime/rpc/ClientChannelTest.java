package io.curvefs.runtime.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.TlsContext;
import io.netty.bootstrap.ServerBootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOption;
import io.netty.channel.SimpleChannelInboundHandler;
import io.netty.channel.nio.NioEventLoopGroup;
import io.netty.channel.socket.nio.NioServerSocketChannel;
import io.netty.handler.ssl.SslHandler;
import java.net.InetAddress;
import java.nio.channels.ClosedChannelException;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLEngine;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The server returns each frame, and uses Netty's TLS like a metaserver. */
@Timeout(120)
class ClientChannelTest {
  private static final TlsContext SERVER_TLS =
      TlsContext.of(ClusterKey.generate(new SecureRandom()));

  private final NioEventLoopGroup serverThread = new NioEventLoopGroup(1);
  private final NioEventLoopGroup clientThread = new NioEventLoopGroup(1);
  private final BlockingQueue<RpcFrame> atServer = new LinkedBlockingQueue<>();
  private final BlockingQueue<RpcFrame> atClient = new LinkedBlockingQueue<>();
  private final SSLEngine serverEngine = SERVER_TLS.server(false);
  private final ClientChannel client = new ClientChannel();
  private final CompletableFuture<Void> eventLoopGate = new CompletableFuture<>();
  private final Random random = new Random(1);

  @AfterEach
  void stop() {
    eventLoopGate.complete(null);
    clientThread.shutdownGracefully(0, 1, TimeUnit.SECONDS).syncUninterruptibly();
    serverThread.shutdownGracefully(0, 1, TimeUnit.SECONDS).syncUninterruptibly();
  }

  private void connect(boolean hasTls) throws InterruptedException {
    Channel listener =
        new ServerBootstrap()
            .group(serverThread)
            .channel(NioServerSocketChannel.class)
            .option(ChannelOption.SO_RCVBUF, 16 << 10)
            .childHandler(
                new ChannelInitializer<Channel>() {
                  @Override
                  protected void initChannel(Channel channel) {
                    if (hasTls) {
                      channel.pipeline().addLast(new SslHandler(serverEngine));
                    }
                    FrameCodec.installOnServer(channel, method -> {});
                    channel.pipeline().addLast(new Receiver(atServer, true));
                  }
                })
            .bind(InetAddress.getLoopbackAddress(), 0)
            .sync()
            .channel();
    client.config().setSendBufferSize(16 << 10);
    FrameCodec.installOnClient(client, id -> true);
    client.pipeline().addLast(new Receiver(atClient, false));
    clientThread.register(client).sync();
    client.connect(listener.localAddress()).sync();
    if (hasTls) {
      client.startTls(TlsContext.withoutKey().client()).join();
    }
  }

  private RpcFrame frame(int bytes) {
    byte[] name = new byte[bytes];
    random.nextBytes(name);
    ReadRequest.Builder request = ReadRequest.newBuilder();
    request.getLookupBuilder().setName(ByteString.copyFrom(name));
    return new RpcFrame(
        random.nextLong(), RpcFrame.Kind.REQUEST, RpcMethod.READ, 1, request.build());
  }

  private void assertRoundTrip() throws InterruptedException {
    RpcFrame frame = frame(10);
    client.send(frame);
    assertThat(atClient.take()).isEqualTo(frame);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_request_is_sent_without_the_event_loop(boolean hasTls) throws InterruptedException {
    connect(hasTls);
    clientThread.execute(eventLoopGate::join);
    RpcFrame frame = frame(10);

    client.send(frame);

    assertThat(atServer.take()).isEqualTo(frame);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_full_socket_neither_blocks_the_caller_nor_reorders_frames(boolean hasTls)
      throws InterruptedException {
    connect(hasTls);
    clientThread.execute(eventLoopGate::join);
    CompletableFuture<Void> serverGate = new CompletableFuture<>();
    serverThread.execute(serverGate::join);
    List<RpcFrame> frames = new ArrayList<>(List.of(frame(10), frame(200_000), frame(10)));
    frames.forEach(client::send);
    serverGate.complete(null);
    atServer.take(); // the socket has room again, but the event loop has not written the rest
    frames.add(frame(10));
    client.send(frames.get(3));
    eventLoopGate.complete(null);

    for (RpcFrame frame : frames) {
      assertThat(atClient.take()).isEqualTo(frame);
    }
  }

  @Test
  void an_interrupted_caller_leaves_the_connection_open() throws InterruptedException {
    connect(true);
    RpcFrame frame = frame(10);

    Thread.currentThread().interrupt();
    client.send(frame);

    assertThat(Thread.interrupted()).isTrue();
    assertThat(atClient.take()).isEqualTo(frame);
  }

  @Test
  void the_connection_continues_after_a_key_update() throws Exception {
    connect(true);
    assertRoundTrip();

    serverThread
        .submit(
            () -> {
              serverEngine.beginHandshake(); // in TLS 1.3, this updates the keys of both sides
              return serverEngine;
            })
        .sync();

    assertRoundTrip();
    assertRoundTrip();
  }

  @Test
  void the_handshake_fails_if_the_server_closes_the_connection() throws InterruptedException {
    connect(false);
    CompletableFuture<SSLEngine> handshake = client.startTls(TlsContext.withoutKey().client());

    serverThread.shutdownGracefully(0, 1, TimeUnit.SECONDS);

    assertThatThrownBy(handshake::join).hasCauseInstanceOf(ClosedChannelException.class);
  }

  private static final class Receiver extends SimpleChannelInboundHandler<RpcFrame> {
    private final BlockingQueue<RpcFrame> frames;
    private final boolean echoes;

    Receiver(BlockingQueue<RpcFrame> frames, boolean echoes) {
      this.frames = frames;
      this.echoes = echoes;
    }

    @Override
    protected void channelRead0(ChannelHandlerContext context, RpcFrame frame) {
      frames.add(frame);
      if (echoes) {
        context.writeAndFlush(frame);
      }
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext context, Throwable cause) {
      context.close();
    }
  }
}
