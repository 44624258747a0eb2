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
import io.curvefs.runtime.auth.TokenSource.Keyring;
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
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicReference;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Obtains the cluster key for a server that belongs to no cluster yet. The server with the lowest
 * ID in {@code --peers} generates the key, and every other server fetches it with an admin token.
 *
 * <p>Any user of a host can listen at a peer's address. A key is therefore accepted only from a
 * server that a token identifies, and only {@code --no-auth} lets this server start without one.
 *
 * @param waiting called once if this server is listening but has to wait for another, or for a
 *     token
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
    Optional<String> obstacle = tryObtainKey();
    if (obstacle.isEmpty()) {
      return;
    }
    if (isFounder()) {
      awaitKey(obstacle.get());
      return;
    }
    Deadline deadline = Deadline.in(scheduler, ClusterJoiner.JOIN_TIMEOUT);
    while (retryAfterPause().isPresent()) {
      if (deadline.hasPassed()) {
        throw ClusterJoiner.noServerRespondsError(config.join());
      }
    }
  }

  /**
   * Waits without a timeout, because a cluster cannot form without all of {@code --peers} anyway.
   */
  private void awaitKey(String firstObstacle) throws IOException {
    AtomicReference<String> why = new AtomicReference<>(firstObstacle);
    RpcListener placeholderServer =
        network.listen(
            config.listen(),
            1,
            ConnectionAcceptor.unauthenticated(
                (method, request, deadline) ->
                    RpcErrors.failedWith(ErrorCode.BUSY, Objects.requireNonNull(why.get()))),
            new ReplyBacklog(1),
            () -> {});
    try (placeholderServer) {
      waiting.run();
      Deadline reminder = Deadline.in(scheduler, Duration.ZERO);
      for (Optional<String> now = retryAfterPause(); now.isPresent(); now = retryAfterPause()) {
        String before = why.getAndSet(now.get());
        if (!now.get().equals(before) || reminder.hasPassed()) {
          log.warn("{}", now.get());
          reminder = Deadline.in(scheduler, REMINDER_INTERVAL);
        }
      }
    }
  }

  private Optional<String> retryAfterPause() throws IOException {
    scheduler.pause(PAUSE);
    if (Thread.interrupted()) {
      throw new InterruptedIOException("interrupted while waiting for other metaservers");
    }
    return tryObtainKey();
  }

  private boolean isFounder() {
    return config.join().isEmpty();
  }

  private ServerId first() {
    return Collections.min(config.peers().keySet(), Comparator.comparing(ServerId::value));
  }

  /** Returns what the server has to wait for, or nothing if it may start. */
  private Optional<String> tryObtainKey() throws IOException {
    Map<HostPort, PeerAuthMode> others = probePeers();
    List<HostPort> closed = withMode(others, PeerAuthMode.CLOSED);
    List<HostPort> open = withMode(others, PeerAuthMode.OPEN);
    // A key from an earlier start may be the right one.
    boolean hasKey = keys.authStage() != AuthStage.AUTH_STAGE_DISABLED;
    if (!closed.isEmpty()) {
      return fetchFromAny(closed, hasKey);
    }
    if (config.access().open() && (isFounder() || !open.isEmpty())) {
      if (hasKey) {
        keys.store(AuthState.getDefaultInstance());
      }
      return Optional.empty();
    }
    if (!open.isEmpty()) {
      return refuseOpenPeer(open.get(0));
    }
    if (hasKey) {
      return Optional.empty();
    }
    if (isFounder() && first().equals(config.id())) {
      keys.generateKey();
      return Optional.empty();
    }
    return Optional.of(
        ("metaserver %s is waiting for metaserver %s at %s, which generates the key of a"
                + " new cluster: start it")
            .formatted(config.id(), first(), config.peers().get(first())));
  }

  private static List<HostPort> withMode(Map<HostPort, PeerAuthMode> servers, PeerAuthMode mode) {
    return servers.keySet().stream().filter(server -> servers.get(server) == mode).toList();
  }

  private Optional<String> refuseOpenPeer(HostPort peer) throws IOException {
    String why =
        ("metaserver %s refuses the server at %s, which runs without authentication: stop that"
                + " server, or if the cluster is meant to have none, start this one with --no-auth"
                + " ('no-auth = true' in its configuration)")
            .formatted(config.id(), peer);
    if (!isFounder()) {
      throw new IOException(why);
    }
    return Optional.of(why);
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

  /** Fetches the key from servers that require authentication. Returns as {@link #tryObtainKey}. */
  private Optional<String> fetchFromAny(List<HostPort> closed, boolean hasKey) throws IOException {
    Map<HostPort, ErrorCodeException> failures = new LinkedHashMap<>();
    for (HostPort server : closed) {
      try {
        fetch(server);
        return Optional.empty();
      } catch (ErrorCodeException e) {
        log.debug("cannot fetch the cluster key from {}: {}", server, e.getMessage());
        failures.put(server, e);
      }
    }
    if (hasKey) {
      return Optional.empty();
    }
    for (Map.Entry<HostPort, ErrorCodeException> failure : failures.entrySet()) {
      ErrorCodeException e = failure.getValue();
      if (RpcErrors.isAuthFailure(e) || e.errorCode() == ErrorCode.NOT_GRANTED) {
        TokenSource tokens = TokenSource.of(config.access().tokenFile());
        if (isFounder()) {
          return tokens.exposedFiles().stream()
              .map(TokenSource::describeExposed)
              .findFirst()
              .or(() -> Optional.of(tokenCopyStep(failure.getKey())));
        }
        throw new IOException(
            ("this metaserver needs an admin token in --token-file; 'curvefs cluster token create"
                    + " --admin' on a running one prints it (%s)")
                .formatted(
                    e.errorCode() == ErrorCode.NO_TOKEN // its advice is for hosts that mount
                        ? "no token found in " + tokens.location()
                        : e.getMessage()),
            e);
      }
    }
    return Optional.of(
        "metaserver %s is waiting for the cluster key: %s"
            .formatted(config.id(), failures.values().iterator().next().getMessage()));
  }

  /**
   * Describes how to copy the token of another founder, assuming that both are configured alike. No
   * token can be created before the cluster has formed. Also creates the directory for the copy.
   */
  private String tokenCopyStep(HostPort holder) {
    ServerId holderId =
        config.peers().entrySet().stream()
            .filter(peer -> peer.getValue().equals(holder))
            .findFirst()
            .orElseThrow()
            .getKey();
    Path named = config.access().tokenFile();
    Keyring keyring = Keyring.ofThisUser();
    Path destination = named != null ? named.toAbsolutePath() : keyring.fileFor("metaserver");
    try {
      // Otherwise the directories would belong to root, and this server could not store a token.
      Files.createDirectories(Objects.requireNonNullElse(destination.getParent(), destination));
    } catch (IOException e) {
      log.debug("leaving the directory of {} to root: {}", destination, e.toString());
    }
    return ("metaserver %s needs an admin token of metaserver %s, and is waiting for it in %s."
            + " To copy that server's token file, run this as root on %s:"
            + " cat %s | ssh root@%s install -D -o %s -m 600 /dev/stdin %s")
        .formatted(
            config.id(),
            holderId,
            TokenSource.of(named).location(),
            holder.host(),
            named != null
                ? destination
                : keyring.fileFor(ClusterKeyStore.ownTokenName("*", holderId)),
            Objects.requireNonNull(config.peers().get(config.id())).host(),
            System.getProperty("user.name"),
            destination);
  }

  private void fetch(HostPort server) throws IOException {
    ClientCredentials credentials =
        ClientCredentials.of(TokenSource.of(config.access().tokenFile()), "");
    try (RpcTransport rpc = network.connect(1, credentials)) {
      KeyRequest request = KeyRequest.getDefaultInstance();
      AuthState theirs =
          scheduler
              .join(rpc.call(server, RpcMethod.KEY, request, KeyReply.class, KEY_TIMEOUT))
              .getState();
      if (!credentials.isBoundToCluster()) { // without a token, anyone may have responded
        throw RequestAuthorizer.authenticationRequired();
      }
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
