package io.curvefs.runtime.rpc;

import io.netty.channel.ChannelOption;
import io.netty.channel.socket.nio.NioChannelOption;
import java.util.Map;
import jdk.net.ExtendedSocketOptions;

/**
 * TCP keepalive settings that let the kernel detect dead connections. A host that loses power sends
 * no FIN, so the server would otherwise keep its connection forever.
 */
final class TcpKeepAliveOptions {
  /** After one idle minute, sends six probes within a minute; see tcp(7). */
  static final Map<ChannelOption<Integer>, Integer> OPTIONS =
      Map.of(
          NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPIDLE), 60,
          NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPINTERVAL), 10,
          NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPCOUNT), 6);

  private TcpKeepAliveOptions() {}
}
