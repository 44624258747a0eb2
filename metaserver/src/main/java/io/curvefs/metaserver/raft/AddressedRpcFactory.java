package io.curvefs.metaserver.raft;

import com.alipay.remoting.ConnectionEventType;
import com.alipay.remoting.ExtendedNettyChannelHandler;
import com.alipay.remoting.ProtocolCode;
import com.alipay.remoting.ProtocolManager;
import com.alipay.remoting.RemotingCommand;
import com.alipay.remoting.RemotingContext;
import com.alipay.remoting.TimerHolder;
import com.alipay.remoting.config.BoltClientOption;
import com.alipay.remoting.config.BoltServerOption;
import com.alipay.remoting.rpc.RpcRemoting;
import com.alipay.remoting.rpc.protocol.RpcCommandCode;
import com.alipay.remoting.rpc.protocol.RpcProtocol;
import com.alipay.remoting.rpc.protocol.RpcResponseProcessor;
import com.alipay.sofa.jraft.NodeManager;
import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.error.RemotingException;
import com.alipay.sofa.jraft.option.NodeOptions;
import com.alipay.sofa.jraft.option.RpcOptions;
import com.alipay.sofa.jraft.rpc.Connection;
import com.alipay.sofa.jraft.rpc.InvokeCallback;
import com.alipay.sofa.jraft.rpc.InvokeContext;
import com.alipay.sofa.jraft.rpc.RaftRpcServerFactory;
import com.alipay.sofa.jraft.rpc.RpcClient;
import com.alipay.sofa.jraft.rpc.RpcContext;
import com.alipay.sofa.jraft.rpc.RpcProcessor;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import com.alipay.sofa.jraft.rpc.RpcServer;
import com.alipay.sofa.jraft.rpc.impl.BoltRaftRpcFactory;
import com.alipay.sofa.jraft.rpc.impl.BoltRpcClient;
import com.alipay.sofa.jraft.rpc.impl.BoltRpcServer;
import com.alipay.sofa.jraft.rpc.impl.core.AppendEntriesRequestProcessor;
import com.alipay.sofa.jraft.util.Endpoint;
import com.alipay.sofa.jraft.util.RpcFactoryHelper;
import com.alipay.sofa.jraft.util.SPI;
import io.curvefs.runtime.rpc.RaftPeerAuthenticator;
import io.netty.channel.ChannelHandler;
import io.netty.util.HashedWheelTimer;
import java.lang.invoke.MethodHandles;
import java.lang.reflect.Field;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates JRaft's connections, resolving member names through {@link RaftAddresses}. JRaft loads
 * this class through {@code META-INF/services}; one instance serves all groups of a process.
 */
@SPI(priority = 1) // takes precedence over JRaft's own factory
public final class AddressedRpcFactory extends BoltRaftRpcFactory {
  private static final Logger log = LoggerFactory.getLogger(AddressedRpcFactory.class);

  /** The precision of RPC timeouts, which are a second or longer by default. */
  private static final int TIMER_TICK_MILLIS = 100;

  /** Applies to the whole process, and must precede its first Raft request. Repeatable. */
  private static void reduceBoltWakeUps() {
    try {
      dispatchRepliesOnIoThreads();
      lengthenTimerTick();
    } catch (ReflectiveOperationException | RuntimeException e) {
      log.warn("unexpected version of Bolt or Netty; Raft works, but uses more CPU time", e);
    }
  }

  /** Bolt's timer wakes its thread every 10 ms, and has no setting. */
  private static void lengthenTimerTick() throws ReflectiveOperationException {
    Field tick = HashedWheelTimer.class.getDeclaredField("tickDuration");
    tick.setAccessible(true);
    tick.setLong(TimerHolder.getTimer(), TimeUnit.MILLISECONDS.toNanos(TIMER_TICK_MILLIS));
  }

  /**
   * Bolt would pass each reply through its thread pool, only to hand it to the executor that every
   * callback of JRaft names.
   */
  private static void dispatchRepliesOnIoThreads() throws IllegalAccessException {
    MethodHandles.lookup().ensureInitialized(RpcRemoting.class); // registers the protocol
    ProtocolManager.getProtocol(ProtocolCode.fromBytes(RpcProtocol.PROTOCOL_CODE))
        .getCommandHandler()
        .registerProcessor(
            RpcCommandCode.RPC_RESPONSE,
            new RpcResponseProcessor() {
              @Override
              public void process(
                  RemotingContext context, RemotingCommand reply, ExecutorService pool) {
                doProcess(context, reply);
              }
            });
  }

  /** Lets each group's node choose the thread for an AppendEntries request. */
  private record AppendEntriesDispatcher(AppendEntriesRequestProcessor processor)
      implements RpcProcessor<AppendEntriesRequest> {
    private static final String PROCESSOR = "curvefs.append-entries";

    /**
     * Gives each connection its own processor, which puts the responses in order. When a peer
     * closes one group's connection, JRaft's shared processor drops the pending responses of all
     * groups to that peer, which then commit nothing for five seconds.
     */
    private static AppendEntriesRequestProcessor processorOf(Connection connection) {
      if (connection.getAttribute(PROCESSOR) instanceof AppendEntriesRequestProcessor own) {
        return own;
      }
      AppendEntriesRequestProcessor created = new AppendEntriesRequestProcessor(Runnable::run);
      connection.setAttribute(PROCESSOR, created); // only the connection's I/O thread gets here
      return created;
    }

    @Override
    public String interest() {
      return processor.interest();
    }

    @Override
    public Executor executor() {
      return Runnable::run;
    }

    @Override
    public void handleRequest(RpcContext context, AppendEntriesRequest request) {
      PeerId self = PeerId.parsePeer(request.getPeerId());
      if (NodeManager.getInstance().get(request.getGroupId(), self) instanceof JRaftNode node) {
        AppendEntriesRequestProcessor own = processorOf(context.getConnection());
        node.dispatch(request, () -> own.handleRequest(context, request));
      } else {
        context.sendResponse(
            RpcFactoryHelper.responseFactory()
                .newResponse(
                    processor.defaultResp(),
                    RaftError.ENOENT,
                    "Peer id not found: %s, group: %s",
                    request.getPeerId(),
                    request.getGroupId()));
      }
    }
  }

  /** A group's node options, which also pass the address table to its RPC client. */
  static class AddressedNodeOptions extends NodeOptions {
    private final RaftAddresses addresses;

    private final RaftPeerAuthenticator guard;

    AddressedNodeOptions(RaftAddresses addresses, RaftPeerAuthenticator guard) {
      this.addresses = addresses;
      this.guard = guard;
    }
  }

  /** Channel handlers that precede Bolt's own on every connection. */
  private record FrontChannelHandlers(Supplier<List<ChannelHandler>> handlers)
      implements ExtendedNettyChannelHandler {
    @Override
    public List<ChannelHandler> frontChannelHandlers() {
      return handlers.get();
    }

    @Override
    public List<ChannelHandler> backChannelHandlers() {
      return List.of();
    }
  }

  /**
   * Creates a Raft server that authenticates its peers and is not listening yet. JRaft's own
   * factory ignores the host and binds the wildcard address.
   */
  static RpcServer createServer(InetSocketAddress address, RaftPeerAuthenticator guard) {
    reduceBoltWakeUps();
    com.alipay.remoting.rpc.RpcServer bolt =
        new com.alipay.remoting.rpc.RpcServer(
            address.getAddress().getHostAddress(), address.getPort(), /* manageConnection= */ true);
    bolt.option(
        BoltServerOption.EXTENDED_NETTY_CHANNEL_HANDLER,
        new FrontChannelHandlers(guard::inboundHandlers));
    RpcServer server =
        new BoltRpcServer(bolt) {
          @Override
          @SuppressWarnings("rawtypes") // as JRaft declares it
          public void registerProcessor(RpcProcessor processor) {
            super.registerProcessor(
                processor instanceof AppendEntriesRequestProcessor appends
                    ? new AppendEntriesDispatcher(appends)
                    : processor);
          }
        };
    RaftRpcServerFactory.addRaftRequestProcessors(server);
    return server;
  }

  @Override
  public RpcClient createRpcClient(@Nullable ConfigHelper<RpcClient> helper) {
    RpcClient client = new ResolvingRpcClient();
    if (helper != null) {
      helper.config(client);
    }
    return client;
  }

  private static final class ResolvingRpcClient extends BoltRpcClient {
    private static final Pattern IPV6 = Pattern.compile("\\[.*]");

    private volatile RaftAddresses addresses = new RaftAddresses();

    ResolvingRpcClient() {
      super(new com.alipay.remoting.rpc.RpcClient());
    }

    @Override
    public boolean init(RpcOptions options) {
      if (options instanceof AddressedNodeOptions own) {
        addresses = own.addresses;
        getRpcClient()
            .option(
                BoltClientOption.EXTENDED_NETTY_CHANNEL_HANDLER,
                new FrontChannelHandlers(own.guard::outboundHandlers));
      }
      return super.init(options);
    }

    @Override
    public boolean checkConnection(Endpoint member) {
      return super.checkConnection(addresses.find(member));
    }

    @Override
    public boolean checkConnection(Endpoint member, boolean createIfAbsent) {
      return super.checkConnection(addresses.find(member), createIfAbsent);
    }

    @Override
    public void closeConnection(Endpoint member) {
      super.closeConnection(addresses.find(member));
    }

    @Override
    public void registerConnectEventListener(ReplicatorGroup replicators) {
      getRpcClient()
          .addConnectionEventProcessor(
              ConnectionEventType.CONNECT,
              (address, connection) ->
                  addresses
                      .membersAt(address)
                      .forEach(peer -> replicators.checkReplicator(peer, true)));
    }

    @Override
    public Object invokeSync(
        Endpoint member, Object request, @Nullable InvokeContext context, long timeoutMillis)
        throws InterruptedException, RemotingException {
      return super.invokeSync(destination(member), request, context, timeoutMillis);
    }

    @Override
    public void invokeAsync(
        Endpoint member,
        Object request,
        @Nullable InvokeContext context,
        InvokeCallback callback,
        long timeoutMillis)
        throws InterruptedException, RemotingException {
      super.invokeAsync(
          destination(member), escapeSnapshotUri(request), context, callback, timeoutMillis);
    }

    private Endpoint destination(Endpoint member) throws RemotingException {
      if (addresses.isRefused(member)) {
        throw new RemotingException(member + " runs an unsupported release");
      }
      return addresses.find(member);
    }

    /**
     * Escapes an IPv6 address in a snapshot URI, because JRaft on the follower splits the URI at
     * colons.
     */
    private static Object escapeSnapshotUri(Object request) {
      if (!(request instanceof InstallSnapshotRequest install)) {
        return request;
      }
      Matcher address = IPV6.matcher(install.getUri());
      return address.find()
          ? install.toBuilder()
              .setUri(address.replaceFirst(RaftAddresses.withoutColons(address.group())))
              .build()
          : request;
    }
  }
}
