package io.curvefs.client.cli;

import com.google.protobuf.MessageLite;
import io.curvefs.client.mount.KnownClusters;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.proto.BackupReply;
import io.curvefs.proto.BackupRequest;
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
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.Target;
import io.curvefs.rpc.Deadline;
import io.curvefs.rpc.HostPort;
import io.curvefs.rpc.LeaderClient;
import io.curvefs.rpc.Passport;
import io.curvefs.rpc.RefusalReply;
import io.curvefs.rpc.RpcClient;
import io.curvefs.rpc.RpcMethod;
import java.io.IOException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;

/**
 * Sends one command's requests to a cluster's coordinator and to the leaders of its Raft groups.
 */
public final class AdminClient implements AutoCloseable {
  /** Default request timeout; long enough for an election. */
  static final Duration BOUND = Duration.ofSeconds(30);

  private static final GroupId COORDINATOR = new GroupId(0);

  private final Passport passport;
  private final RpcClient rpc;
  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
  private final List<HostPort> servers;
  private final LeaderClient leaders;
  private volatile Routing routing = Routing.getDefaultInstance();

  /** Creates a client that uses the current user's tokens. */
  public AdminClient(List<HostPort> servers) {
    this(servers, Passport.ofThisUser());
  }

  public AdminClient(List<HostPort> servers, Passport passport) {
    this.passport = passport;
    this.rpc = new RpcClient(1, passport);
    this.servers = servers;
    this.leaders = new LeaderClient(rpc, this::members, timer);
  }

  /** Returns the credentials, for further connections of the same command. */
  Passport passport() {
    return passport;
  }

  private List<HostPort> members(GroupId group) {
    if (group.equals(COORDINATOR)) {
      return servers;
    }
    Routing known = routing;
    List<Integer> ids =
        known.getGroupsList().stream()
            .filter(info -> info.getId() == group.value())
            .flatMap(info -> info.getServersList().stream())
            .toList();
    return known.getServersList().stream()
        .filter((ServerInfo server) -> ids.contains(server.getId()))
        .map(LeaderClient::address)
        .toList();
  }

  /**
   * Sends a request to the coordinator and waits for the response.
   *
   * @throws IOException if the coordinator rejects the request or does not respond
   */
  public CoordinateReply ask(CoordinateRequest.Builder request, Duration bound) throws IOException {
    try {
      return await(
          call(COORDINATOR, RpcMethod.COORDINATE, request.build(), CoordinateReply.class, bound));
    } catch (RefusedException e) {
      throw KnownClusters.ofThisUser().explain(e, servers);
    }
  }

  /**
   * Like {@link #ask}, for a request that older server versions do not support.
   *
   * @param remedy advice for the error message in that case
   */
  CoordinateReply askRecent(CoordinateRequest.Builder request, String remedy) throws IOException {
    try {
      return ask(request, BOUND);
    } catch (RefusedException e) {
      if (e.refusal() == Refusal.BAD_REQUEST) {
        throw new IOException("the metaservers run an older version: " + remedy, e);
      }
      throw e;
    }
  }

  /**
   * Fetches a file system and the locations of its groups, which {@link #read} requires.
   *
   * @throws IOException as for {@link #ask}
   */
  Routing route(String fileSystem, Duration bound) throws IOException {
    Routing latest =
        ask(
                CoordinateRequest.newBuilder()
                    .setGetRouting(GetRouting.newBuilder().setFileSystem(fileSystem)),
                bound)
            .getRouting();
    routing = latest;
    return latest;
  }

  /** Returns the named file system, or all for an empty name. Passwords in URIs are omitted. */
  List<FileSystemStatus> fileSystems(String name, Duration bound) throws IOException {
    ListFsRequest.Builder request = ListFsRequest.newBuilder().setName(name);
    return ask(CoordinateRequest.newBuilder().setListFs(request), bound).getFileSystemsList();
  }

  /** Sends a read request for a file system to the leader of a data group, asynchronously. */
  CompletableFuture<ReadReply> read(
      int group, FileSystem fileSystem, ReadRequest.Builder request, Duration bound) {
    request.setTarget(Target.newBuilder().setGroup(group).setFileSystem(fileSystem.getId()));
    return call(new GroupId(group), RpcMethod.READ, request.build(), ReadReply.class, bound);
  }

  /**
   * Sends a read request to the leaders of all data groups of a file system in parallel.
   *
   * @param latest the result of {@link #route}
   * @return the responses by group
   */
  Map<Integer, ReadReply> readAll(Routing latest, ReadRequest.Builder request, Duration bound)
      throws IOException {
    FileSystem fileSystem = latest.getFileSystem();
    Map<Integer, CompletableFuture<ReadReply>> asked = new TreeMap<>();
    for (int group : fileSystem.getPartitionGroupsList()) {
      asked.computeIfAbsent(group, absent -> read(group, fileSystem, request, bound));
    }
    Map<Integer, ReadReply> answers = new LinkedHashMap<>();
    for (Map.Entry<Integer, CompletableFuture<ReadReply>> each : asked.entrySet()) {
      answers.put(each.getKey(), await(each.getValue()));
    }
    return answers;
  }

  /** Sends a backup request to the leader of any group, asynchronously. */
  CompletableFuture<BackupReply> backup(GroupId group, BackupRequest request, Duration bound) {
    return call(group, RpcMethod.BACKUP, request, BackupReply.class, bound);
  }

  /**
   * Like {@link #backup(GroupId, BackupRequest, Duration)}, but to one server and without retries.
   */
  CompletableFuture<BackupReply> backup(HostPort server, BackupRequest request, Duration bound) {
    return rpc.call(server, RpcMethod.BACKUP, request, BackupReply.class, bound);
  }

  /** Requests a server's identity, asynchronously. */
  CompletableFuture<HelloReply> greet(HostPort server, Duration bound) {
    return rpc.call(
        server, RpcMethod.HELLO, HelloRequest.getDefaultInstance(), HelloReply.class, bound);
  }

  private <T extends MessageLite> CompletableFuture<T> call(
      GroupId group, RpcMethod method, MessageLite request, Class<T> reply, Duration bound) {
    return leaders.call(group, method, request, reply, Deadline.in(bound));
  }

  /**
   * Waits for a response.
   *
   * @throws RefusedException if the request was rejected
   */
  static <T> T await(CompletableFuture<T> answer) throws IOException {
    try {
      return answer.join();
    } catch (CompletionException e) {
      if (RefusalReply.unwrap(e) instanceof RefusedException refused) {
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
