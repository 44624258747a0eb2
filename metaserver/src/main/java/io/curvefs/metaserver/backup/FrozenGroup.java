package io.curvefs.metaserver.backup;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.BackupDone;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.BackupRead;
import io.curvefs.proto.BackupReply;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.BackupResume;
import io.curvefs.proto.BackupStandby;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The client of one Raft group's part of a view. The leader has the frozen rows, and so has each
 * <em>standby</em>: a follower that froze its rows at the same log index. Thread-safe.
 *
 * <p>Invariant: all of these servers have the same rows, because applying the log is deterministic.
 * A read can therefore continue on any of them after the last key that it has received.
 */
final class FrozenGroup {
  static final Duration RPC_TIMEOUT = Duration.ofSeconds(5);

  private static final Logger log = LoggerFactory.getLogger(FrozenGroup.class);

  /** Timeout for one page of rows from a busy server. */
  private static final Duration READ_TIMEOUT = Duration.ofSeconds(30);

  /** A round tries each server once. */
  private static final int ROUNDS_MAX = 4;

  final int id;

  /** The server that led the group when it was frozen. */
  final ServerInfo leader;

  private final RpcTransport rpc;
  private final long number;
  private final long appliedIndex;

  /** The servers that may have the rows. Requests go to the first. */
  @GuardedBy("this")
  private final Deque<ServerInfo> servers = new ArrayDeque<>();

  /** A request that is in flight. */
  record Call(BackupRequest request, ServerInfo server, CompletableFuture<BackupReply> reply) {}

  /**
   * Creates the client.
   *
   * @param held the leader's response to HOLD
   */
  FrozenGroup(RpcTransport rpc, long number, int id, BackupReply held) {
    this.rpc = rpc;
    this.number = number;
    this.id = id;
    this.leader = held.getServer();
    this.appliedIndex = held.getAppliedIndex();
    servers.add(leader);
  }

  BackupRequest.Builder request() {
    return BackupRequest.newBuilder().setGroup(id).setNumber(number).setAppliedIndex(appliedIndex);
  }

  /**
   * Asks a member to become a standby, which it can only do until it applies a later entry.
   *
   * @return a future that completes normally, whether or not the member agrees
   */
  CompletableFuture<?> addStandby(ServerInfo member, BackupHold.Purpose purpose) {
    if (appliedIndex == 0 || member.getId() == leader.getId()) {
      return CompletableFuture.completedFuture(null);
    }
    add(member);
    BackupStandby.Builder standby =
        BackupStandby.newBuilder().setPurpose(purpose).setAppliedIndex(appliedIndex);
    return send(member, request().setStandby(standby).build(), RPC_TIMEOUT)
        .exceptionally(
            failure -> {
              remove(member);
              return BackupReply.getDefaultInstance();
            });
  }

  CompletableFuture<BackupReply> resume() {
    return send(
        leader, request().setResume(BackupResume.getDefaultInstance()).build(), RPC_TIMEOUT);
  }

  /** Sends a request for the rows, whose response the caller gets from {@link #finish}. */
  Call start(BackupRequest request) {
    ServerInfo server = servers().get(0);
    return new Call(request, server, send(server, request, READ_TIMEOUT));
  }

  /** Waits for the response. After a failure, repeats the request on the other servers. */
  BackupReply finish(Call first) throws IOException {
    Call call = first;
    boolean mayRecover = false;
    int failures = 0;
    for (int round = 1; ; call = start(call.request)) {
      try {
        BackupReply reply = await(rpc.scheduler(), call.reply);
        if (!call.server.equals(first.server)) {
          log.info(
              "reading group {} from metaserver {}, because metaserver {} has failed",
              id,
              call.server.getId(),
              first.server.getId());
        }
        return reply;
      } catch (ErrorCodeException e) {
        mayRecover |= RpcErrors.isTransient(e);
        boolean triedAll = ++failures >= moveToEnd(call.server);
        if (e.errorCode() == ErrorCode.EINTR
            || (triedAll && (!mayRecover || round == ROUNDS_MAX))) {
          throw new IOException(
              "reading group " + id + " failed; run the command again: " + e.getMessage(), e);
        }
        if (triedAll) {
          backOff(rpc.scheduler(), round++);
          mayRecover = false;
          failures = 0;
        }
      }
    }
  }

  /** Keeps the rows from expiring on all servers, by reading one row. Best effort. */
  void renew() {
    sendToAll(
        request()
            .setRead(
                BackupRead.newBuilder().addPrefixes(ByteString.copyFrom(RowKeys.appliedIndex()))));
  }

  /** Best effort; a server expires the rows if the request is lost. */
  CompletableFuture<?> release() {
    return sendToAll(request().setDone(BackupDone.getDefaultInstance()));
  }

  @CanIgnoreReturnValue
  private CompletableFuture<?> sendToAll(BackupRequest.Builder request) {
    return CompletableFuture.allOf(
            servers().stream()
                .map(server -> send(server, request.build(), RPC_TIMEOUT))
                .toArray(CompletableFuture<?>[]::new))
        .handle((done, failure) -> true);
  }

  private CompletableFuture<BackupReply> send(
      ServerInfo server, BackupRequest request, Duration timeout) {
    return rpc.call(
        LeaderClient.address(server), RpcMethod.BACKUP, request, BackupReply.class, timeout);
  }

  private synchronized List<ServerInfo> servers() {
    return List.copyOf(servers);
  }

  private synchronized void add(ServerInfo server) {
    servers.add(server);
  }

  private synchronized void remove(ServerInfo server) {
    servers.remove(server);
  }

  /** Returns the number of servers. */
  private synchronized int moveToEnd(ServerInfo server) {
    if (servers.remove(server)) {
      servers.add(server);
    }
    return servers.size();
  }

  static void backOff(Scheduler scheduler, int attempt) throws ErrorCodeException {
    scheduler.pause(Duration.ofSeconds(attempt));
    if (Thread.currentThread().isInterrupted()) {
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }

  @CanIgnoreReturnValue
  static <T> T await(Scheduler scheduler, CompletableFuture<T> reply) throws ErrorCodeException {
    try {
      return scheduler.await(reply);
    } catch (ExecutionException e) {
      Throwable cause = RpcErrors.unwrap(e);
      if (cause instanceof ErrorCodeException rejected) {
        throw rejected;
      }
      if (cause instanceof NotLeaderException) {
        throw new ErrorCodeException(ErrorCode.WRONG_STATE, "a leader has changed: try again");
      }
      throw new IllegalStateException(cause);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }
}
