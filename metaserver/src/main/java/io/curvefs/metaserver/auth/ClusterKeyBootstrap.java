package io.curvefs.metaserver.auth;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.membership.ClusterJoiner;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.proto.AuthStage;
import io.curvefs.proto.AuthState;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.KeyReply;
import io.curvefs.proto.KeyRequest;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.ReplyBacklog;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcListener;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Determines whether a server that belongs to no cluster yet needs a cluster key, and obtains it.
 * The server with the lowest ID in {@code --peers} generates the key, and the others fetch it from
 * there. A server that joins later or has a new disk fetches it from any server with an admin
 * token.
 *
 * <p>Founding servers without a token trust the addresses in {@code --peers} once.
 *
 * @param waiting called once if this server is listening but has to wait for another
 */
public record ClusterKeyBootstrap(
    MetaServerConfig config,
    ClusterKeyStore keys,
    Runnable waiting,
    Scheduler scheduler,
    Network network) {
  private static final Logger log = LoggerFactory.getLogger(ClusterKeyBootstrap.class);
  private static final Duration HELLO_TIMEOUT = Duration.ofSeconds(3);
  private static final Duration KEY_TIMEOUT = Duration.ofSeconds(10);
  private static final Duration PAUSE = Duration.ofMillis(300);
  private static final Duration REMINDER_INTERVAL = Duration.ofMinutes(1);

  private enum PeerAuthMode {
    OPEN,
    CLOSED,
    NOTHING
  }

  /**
   * Obtains the key, or determines that none is needed.
   *
   * @throws IOException with a one-line description of the problem and the fix
   */
  public void obtainKey() throws IOException {
    if (tryObtainKey()) {
      return;
    }
    if (config.join().isEmpty()) {
      awaitFirst();
      return;
    }
    Deadline deadline = Deadline.in(scheduler, ClusterJoiner.JOIN_TIMEOUT);
    while (!retryAfterPause()) {
      if (deadline.hasPassed()) {
        throw ClusterJoiner.noServerRespondsError(config.join());
      }
    }
  }

  /**
   * Waits without a timeout, because a cluster cannot form without all of {@code --peers} anyway.
   */
  private void awaitFirst() throws IOException {
    String why =
        ("metaserver %s is waiting for metaserver %s at %s, which generates the key of a"
                + " new cluster: start it")
            .formatted(config.id(), first(), config.peers().get(first()));
    RpcListener placeholderServer =
        network.listen(
            config.listen(),
            1,
            ConnectionAcceptor.unauthenticated(
                (method, request, deadline) -> RpcErrors.failedWith(ErrorCode.BUSY, why)),
            new ReplyBacklog(1),
            () -> {});
    try (placeholderServer) {
      waiting.run();
      Deadline reminder = Deadline.in(scheduler, Duration.ZERO);
      while (!retryAfterPause()) {
        if (reminder.hasPassed()) {
          log.warn(
              "{}. If the cluster is not new, pass this server an admin token with --token-file",
              why);
          reminder = Deadline.in(scheduler, REMINDER_INTERVAL);
        }
      }
    }
  }

  private boolean retryAfterPause() throws IOException {
    scheduler.pause(PAUSE);
    if (Thread.interrupted()) {
      throw new InterruptedIOException("interrupted while waiting for other metaservers");
    }
    return tryObtainKey();
  }

  private ServerId first() {
    return Collections.min(config.peers().keySet(), Comparator.comparing(ServerId::value));
  }

  private boolean tryObtainKey() throws IOException {
    Map<HostPort, PeerAuthMode> others = probePeers();
    boolean hasKey = keys.authStage() != AuthStage.AUTH_STAGE_DISABLED;
    if (others.containsValue(PeerAuthMode.CLOSED)) {
      others.values().removeIf(seen -> seen != PeerAuthMode.CLOSED);
      return fetch(others.keySet(), hasKey) || hasKey;
    }
    if (others.containsValue(PeerAuthMode.OPEN)
        || (config.access().open() && config.join().isEmpty())) {
      if (hasKey) { // this server started before the others, which have authentication disabled
        keys.store(AuthState.getDefaultInstance());
      }
      return true;
    }
    if (!hasKey && config.join().isEmpty() && first().equals(config.id())) {
      keys.generateKey();
      return true;
    }
    return hasKey;
  }

  private Map<HostPort, PeerAuthMode> probePeers() {
    Set<HostPort> others = new LinkedHashSet<>(config.join());
    others.addAll(config.peers().values());
    others.remove(config.peers().get(config.id()));
    Map<HostPort, PeerAuthMode> seen = new LinkedHashMap<>();
    try (RpcTransport rpc = network.connect(1, ClientCredentials.none())) {
      Map<HostPort, CompletableFuture<PeerAuthMode>> asked = new LinkedHashMap<>();
      for (HostPort other : others) {
        asked.put(
            other,
            rpc.call(
                    other,
                    RpcMethod.HELLO,
                    HelloRequest.getDefaultInstance(),
                    HelloReply.class,
                    HELLO_TIMEOUT)
                .thenApply(hello -> PeerAuthMode.OPEN)
                .exceptionally(
                    failure ->
                        RpcErrors.isAuthFailure(failure)
                            ? PeerAuthMode.CLOSED
                            : PeerAuthMode.NOTHING));
      }
      asked.forEach((other, answer) -> seen.put(other, scheduler.join(answer)));
    }
    return seen;
  }

  /**
   * Fetches the key from a server that requires authentication.
   *
   * @param hasKey whether a key from an earlier start is stored, which may be the right one
   */
  private boolean fetch(Set<HostPort> closed, boolean hasKey) throws IOException {
    HostPort keyGenerator = config.peers().get(first());
    if (keyGenerator != null && closed.contains(keyGenerator)) {
      try {
        fetch(
            keyGenerator,
            ClientCredentials.anonymous(),
            KeyRequest.newBuilder().setInitialServer(config.id().value()));
        return true;
      } catch (ErrorCodeException e) {
        if (!RpcErrors.isAuthFailure(e)) {
          return false;
        }
      }
    }
    for (HostPort server : closed) {
      try {
        fetch(
            server,
            ClientCredentials.of(TokenSource.of(config.access().tokenFile()), ""),
            KeyRequest.newBuilder());
        return true;
      } catch (ErrorCodeException e) {
        boolean isFinal = RpcErrors.isAuthFailure(e) || e.errorCode() == ErrorCode.NOT_GRANTED;
        if (isFinal && !hasKey && (first().equals(config.id()) || closed.contains(keyGenerator))) {
          throw new IOException(
              "this metaserver needs an admin token to authenticate with its cluster"
                  + " (--token-file): "
                  + e.getMessage(),
              e);
        }
      }
    }
    return false;
  }

  private void fetch(HostPort server, ClientCredentials passport, KeyRequest.Builder request)
      throws IOException {
    try (RpcTransport rpc = network.connect(1, passport)) {
      AuthState theirs =
          scheduler
              .join(rpc.call(server, RpcMethod.KEY, request.build(), KeyReply.class, KEY_TIMEOUT))
              .getState();
      if (!theirs.getKey().equals(keys.forOthers().getKey())) {
        keys.store(theirs);
      }
    } catch (CompletionException e) {
      if (RpcErrors.unwrap(e) instanceof ErrorCodeException refused) {
        throw refused;
      }
      throw e;
    }
  }
}
