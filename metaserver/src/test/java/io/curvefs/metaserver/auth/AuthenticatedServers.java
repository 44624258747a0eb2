package io.curvefs.metaserver.auth;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.server.MetaServer;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.IssuedToken;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.testing.FreePorts;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.stream.IntStream;

/** Metaservers in this process, each with a token file of its own, as if on hosts of their own. */
final class AuthenticatedServers implements AutoCloseable {
  static final Duration BOUND = Duration.ofSeconds(30);

  private final Path directory;
  private final Map<ServerId, HostPort> peers = new HashMap<>();
  private final Map<Integer, HostPort> addresses = new ConcurrentHashMap<>();
  private final Map<Integer, MetaServer> running = new ConcurrentHashMap<>();
  private final List<RpcClient> clients = new ArrayList<>();
  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
  private int joinTarget = 1;

  /**
   * @param first how many {@code --peers} names; others join
   */
  AuthenticatedServers(Path directory, int first) {
    this.directory = directory;
    IntStream.rangeClosed(1, first).forEach(id -> peers.put(new ServerId(id), address(id)));
  }

  HostPort address(int id) {
    return addresses.computeIfAbsent(id, absent -> new HostPort("127.0.0.1", FreePorts.pair()));
  }

  /** Sets the server in {@code --join} of later starts. */
  void joinThrough(int id) {
    joinTarget = id;
  }

  Path data(int id) {
    return directory.resolve("server-" + id);
  }

  Path tokenFile(int id) {
    return directory.resolve("token-" + id);
  }

  /** Takes the step that an admin takes for the other founders of a cluster. */
  void copyToken(int from, int... to) throws IOException {
    for (int id : to) {
      Files.copy(tokenFile(from), tokenFile(id), StandardCopyOption.REPLACE_EXISTING);
    }
  }

  void start(int id) throws IOException {
    start(id, false, () -> {});
  }

  void start(int id, boolean open, Runnable waiting) throws IOException {
    start(id, new ClusterKeyConfig(open, tokenFile(id)), waiting);
  }

  void start(int id, ClusterKeyConfig access, Runnable waiting) throws IOException {
    running.put(
        id, MetaServer.start(config(id, access), new SimpleMeterRegistry(), waiting, why -> {}));
  }

  MetaServerConfig config(int id, ClusterKeyConfig access) {
    ServerId server = new ServerId(id);
    boolean isFirst = peers.containsKey(server);
    return new MetaServerConfig(
        server,
        address(id),
        data(id),
        isFirst ? peers : Map.of(server, address(id)),
        isFirst ? List.of() : List.of(address(joinTarget)),
        "",
        1,
        8 << 20,
        8 << 20,
        new RaftSettings(800, 3600, 0, 5_000),
        access,
        LeasePeriods.DEFAULT);
  }

  void stop(int id) {
    running.remove(id).close();
  }

  RpcClient client(ClientCredentials passport) {
    clients.add(new RpcClient(1, passport));
    return clients.get(clients.size() - 1);
  }

  RpcClient client(AccessToken token) {
    return client(ClientCredentials.of(new TokenSource.TextSource(token.text(), "the test"), ""));
  }

  /** With the token that a server has made. */
  RpcClient admin(int id) {
    return client(ClientCredentials.of(new TokenSource.FileSource(tokenFile(id)), ""));
  }

  /** One server, once. */
  MessageLite call(RpcClient client, int id, RpcMethod method, MessageLite request)
      throws Exception {
    return joined(client.call(address(id), method, request, MessageLite.class, BOUND));
  }

  /** Null: it is not refused. */
  ErrorCode refusal(RpcClient client, int id, RpcMethod method, MessageLite request)
      throws Exception {
    try {
      call(client, id, method, request);
      return null;
    } catch (ErrorCodeException e) {
      return e.errorCode();
    } catch (NotLeaderException e) {
      return ErrorCode.NOT_LEADER;
    }
  }

  CoordinateReply ask(RpcClient client, CoordinateRequest.Builder request) throws Exception {
    List<HostPort> up = running.keySet().stream().map(this::address).toList();
    return joined(new LeaderClient(client, group -> up, timer).coordinate(request, BOUND));
  }

  AccessToken create(RpcClient admin, Grant.Builder grant) throws Exception {
    return AccessToken.parse(
        ask(
                admin,
                CoordinateRequest.newBuilder()
                    .setCreateToken(IssuedToken.newBuilder().setGrant(grant)))
            .getToken());
  }

  private static <T> T joined(CompletableFuture<T> answer) throws Exception {
    try {
      return answer.get();
    } catch (ExecutionException e) {
      throw (Exception) RpcErrors.unwrap(e);
    }
  }

  /** Within the test's own time. */
  static void await(Callable<Boolean> condition) throws Exception {
    while (!condition.call()) {
      Thread.sleep(20);
    }
  }

  @Override
  public void close() {
    clients.forEach(RpcClient::close);
    running.values().forEach(MetaServer::close);
    timer.shutdownNow();
  }
}
