package io.curvefs.admin.support;

import com.google.protobuf.MessageLite;
import io.curvefs.client.control.KnownClusters;
import io.curvefs.client.meta.session.RoutingSource;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.GroupSplits;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.Target;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.ProtocolVersion;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Sends one command's requests to a cluster's coordinator and to the leaders of its Raft groups.
 */
public final class AdminClient implements AutoCloseable {
  /** Default request timeout; long enough for an election. */
  public static final Duration DEFAULT_TIMEOUT = Duration.ofSeconds(30);

  private static final RaftGroupId COORDINATOR = new RaftGroupId(0);

  private final ClientCredentials credentials;
  private final RpcTransport rpc;
  private final ScheduledExecutorService timer;
  private final List<HostPort> servers;
  private final LeaderClient leaders;
  private volatile Routing routing = Routing.getDefaultInstance();
  private volatile boolean isClusterChecked;
  private volatile boolean sharesKeys;
  private volatile Runnable onUnconfirmedChange = () -> {};

  /** Creates a client that uses the current user's tokens. */
  public AdminClient(List<HostPort> servers) {
    this(servers, ClientCredentials.ofThisUser());
  }

  public AdminClient(List<HostPort> servers, ClientCredentials credentials) {
    this(servers, credentials, Network.TCP);
  }

  public AdminClient(List<HostPort> servers, ClientCredentials credentials, Network network) {
    this.credentials = credentials;
    this.rpc = network.connect(1, credentials);
    this.timer = rpc.scheduler().newScheduledPool("admin-timer", 1);
    this.servers = servers;
    this.leaders = new LeaderClient(rpc, this::members, timer);
  }

  /** Returns the credentials, for further connections of the same command. */
  public ClientCredentials credentials() {
    return credentials;
  }

  /** Returns this client's connections, which close with it. Sharing them saves TLS handshakes. */
  public RpcTransport transport() {
    return rpc;
  }

  private List<HostPort> members(RaftGroupId group) {
    if (group.equals(COORDINATOR)) {
      return servers;
    }
    Routing known = routing;
    return new GroupSplits(known.getSplitsList()).isRetired(group)
        ? known.getServersList().stream().map(LeaderClient::address).toList() // any of them says so
        : members(known, group.value());
  }

  /** Returns the addresses of the servers that have a replica of a group. */
  public static List<HostPort> members(Routing known, int group) {
    return LeaderClient.members(known, group);
  }

  /**
   * Sends a request to the coordinator and waits for the response.
   *
   * @throws IOException if the coordinator rejects the request or does not respond
   */
  public CoordinateReply callCoordinator(CoordinateRequest.Builder request, Duration timeout)
      throws IOException {
    if (!isClusterChecked && !request.hasGetRouting() && !request.hasListFs()) {
      route("", timeout); // an older cluster must not get a request that changes something
    }
    CoordinateReply reply;
    try {
      reply =
          await(
              scheduler(),
              call(
                  COORDINATOR,
                  RpcMethod.COORDINATE,
                  request.setShareKeys(sharesKeys).build(),
                  CoordinateReply.class,
                  timeout));
    } catch (ErrorCodeException e) {
      throw KnownClusters.ofThisUser().explain(e, servers, credentials);
    }
    if (reply.hasRouting()) {
      ProtocolVersion.requireSupported(reply.getRouting());
      isClusterChecked = true;
    }
    return reply;
  }

  /** Sets {@code CoordinateRequest.share_keys} in all further requests. */
  public void shareKeys() {
    sharesKeys = true;
  }

  /** Sets what runs when a stored change may not be in force yet; see {@link SettingsWait}. */
  public void onUnconfirmedChange(Runnable listener) {
    onUnconfirmedChange = listener;
  }

  void reportUnconfirmedChange() {
    onUnconfirmedChange.run();
  }

  /** Calls the coordinator with the default timeout. */
  public CoordinateReply callCoordinator(CoordinateRequest.Builder request) throws IOException {
    return callCoordinator(request, DEFAULT_TIMEOUT);
  }

  /**
   * Fetches a file system and the locations of its groups, which {@link #read} requires.
   *
   * @throws IOException as for {@link #callCoordinator}
   */
  public Routing route(String fileSystem, Duration timeout) throws IOException {
    Routing latest =
        callCoordinator(
                CoordinateRequest.newBuilder()
                    .setGetRouting(GetRouting.newBuilder().setFileSystem(fileSystem)),
                timeout)
            .getRouting();
    routing = latest;
    return latest;
  }

  /** Returns the named file system, or all for an empty name. Passwords in URIs are omitted. */
  public List<FileSystemStatus> fileSystems(String name, Duration timeout) throws IOException {
    ListFsRequest.Builder request = ListFsRequest.newBuilder().setName(name);
    return callCoordinator(CoordinateRequest.newBuilder().setListFs(request), timeout)
        .getFileSystemsList();
  }

  /**
   * Sends a read request for a file system to the leader of a data group, asynchronously. Fails
   * with WRONG_GROUP if the group has been split.
   */
  public CompletableFuture<ReadReply> read(
      int group, FileSystem fileSystem, ReadRequest.Builder request, Duration timeout) {
    request.setTarget(Target.newBuilder().setGroup(group).setFileSystem(fileSystem.getId()));
    return call(new RaftGroupId(group), RpcMethod.READ, request.build(), ReadReply.class, timeout);
  }

  /**
   * Sends a read request to the leaders of all data groups of a file system in parallel.
   *
   * @param latest the result of {@link #route}
   * @return the responses by group, which are the successors of any group that has been split since
   */
  public Map<Integer, ReadReply> readAll(
      Routing latest, ReadRequest.Builder request, Duration timeout) throws IOException {
    String name = latest.getFileSystem().getName();
    AtomicReference<Routing> known = new AtomicReference<>(latest);
    return new RoutingSource(known::get, () -> known.set(route(name, timeout)))
        .retryAfterSplit(() -> readGroups(Objects.requireNonNull(known.get()), request, timeout));
  }

  private Map<Integer, ReadReply> readGroups(
      Routing known, ReadRequest.Builder request, Duration timeout) throws IOException {
    FileSystem fileSystem = known.getFileSystem();
    Map<Integer, CompletableFuture<ReadReply>> pending = new TreeMap<>();
    for (int group : fileSystem.getPartitionGroupsList()) {
      pending.computeIfAbsent(group, absent -> read(group, fileSystem, request, timeout));
    }
    Map<Integer, ReadReply> responses = new LinkedHashMap<>();
    for (Map.Entry<Integer, CompletableFuture<ReadReply>> each : pending.entrySet()) {
      responses.put(each.getKey(), await(scheduler(), each.getValue()));
    }
    return responses;
  }

  /** Returns the source of time and threads for the code that uses this client. */
  public Scheduler scheduler() {
    return rpc.scheduler();
  }

  /** Waits between two requests. */
  public void pause(Duration duration) throws IOException {
    scheduler().pause(duration);
    if (Thread.currentThread().isInterrupted()) {
      throw new InterruptedIOException("interrupted");
    }
  }

  public RpcTransport rpc() {
    return rpc;
  }

  /** Returns the client for group leaders, which knows the groups of the last {@link #route}. */
  public LeaderClient leaders() {
    return leaders;
  }

  /** Requests a server's identity, asynchronously. */
  public CompletableFuture<HelloReply> hello(HostPort server, Duration timeout) {
    return rpc.call(
        server, RpcMethod.HELLO, HelloRequest.getDefaultInstance(), HelloReply.class, timeout);
  }

  private <T extends MessageLite> CompletableFuture<T> call(
      RaftGroupId group, RpcMethod method, MessageLite request, Class<T> reply, Duration timeout) {
    return leaders.call(group, method, request, reply, Deadline.in(scheduler(), timeout));
  }

  /**
   * Waits for a response.
   *
   * @throws ErrorCodeException if the request was rejected
   */
  public static <T> T await(CompletableFuture<T> answer) throws IOException {
    return await(Scheduler.SYSTEM, answer);
  }

  private static <T> T await(Scheduler scheduler, CompletableFuture<T> answer) throws IOException {
    try {
      return scheduler.join(answer);
    } catch (CompletionException e) {
      if (RpcErrors.unwrap(e) instanceof ErrorCodeException refused) {
        throw refused;
      }
      throw e;
    }
  }

  @Override
  public void close() {
    timer.shutdownNow();
    rpc.close();
  }
}
