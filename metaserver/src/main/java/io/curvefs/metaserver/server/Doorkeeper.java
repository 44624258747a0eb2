package io.curvefs.metaserver.server;

import com.google.protobuf.MessageLite;
import io.curvefs.access.Grants;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.ServerId;
import io.curvefs.proto.Asker;
import io.curvefs.proto.Closure;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.EnterReply;
import io.curvefs.proto.EnterRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.KeyReply;
import io.curvefs.proto.KeyRequest;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Target;
import io.curvefs.rpc.Deadline;
import io.curvefs.rpc.Door;
import io.curvefs.rpc.HostPort;
import io.curvefs.rpc.RefusalReply;
import io.curvefs.rpc.RpcHandler;
import io.curvefs.rpc.RpcMethod;
import java.io.IOException;
import java.net.InetAddress;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.stream.Stream;
import javax.net.ssl.SSLEngine;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Authorizes each request by its connection's token, before parsing it where possible. The
 * coordinator authorizes its own requests against its tables. Thread-safe.
 *
 * @param peers the servers of {@code --peers}
 * @param beats looks up the file system of a session
 * @param slow the executor for work that blocks on disk I/O or DNS
 */
record Doorkeeper(
    KeyKeeper keys,
    Map<ServerId, HostPort> peers,
    ServerBeats beats,
    Executor slow,
    RpcHandler inside)
    implements Door {
  private static final Logger log = LoggerFactory.getLogger(Doorkeeper.class);

  @Override
  public SSLEngine tls() {
    return keys.tls().server(false);
  }

  @Override
  public Visit visit(InetAddress from, boolean hasTls) {
    return new Visitor(from, hasTls);
  }

  private static RefusedException closed() {
    return new RefusedException(
        Refusal.NO_TOKEN,
        "authentication required: create a token ('curvefs cluster token create'), and"
            + " upgrade clients that do not support tokens");
  }

  private final class Visitor implements Visit {
    private final InetAddress from;
    private final boolean hasTls;

    /** The caller's identity, which has no grant until the connection has authenticated. */
    private Asker asker;

    /** The last session that this connection was verified to be allowed to use. */
    private volatile int session;

    Visitor(InetAddress from, boolean hasTls) {
      this.from = from;
      this.hasTls = hasTls;
      this.asker = Asker.newBuilder().setAddress(from.getHostAddress()).build();
    }

    @Override
    public void require(RpcMethod method) throws RefusedException {
      if (method != RpcMethod.ENTER && method != RpcMethod.KEY) {
        requireEntered();
      } else if (!hasTls) {
        throw closed();
      }
    }

    private void requireEntered() throws RefusedException {
      if (asker.hasGrant()) {
        keys.requireValid(asker.getGrant());
      } else if (keys.closure() == Closure.CLOSURE_CLOSED) {
        throw closed();
      }
    }

    @Override
    public CompletableFuture<? extends MessageLite> handle(
        RpcMethod method, MessageLite request, Deadline deadline) {
      try {
        return answer(method, request, deadline);
      } catch (RefusedException e) {
        return CompletableFuture.failedFuture(e);
      }
    }

    private CompletableFuture<? extends MessageLite> answer(
        RpcMethod method, MessageLite request, Deadline deadline) throws RefusedException {
      Grant grant = asker.getGrant();
      return switch (method) {
        case ENTER -> enter((EnterRequest) request);
        case KEY -> key((KeyRequest) request);
        case COORDINATE ->
            inside.handle(
                method,
                ((CoordinateRequest) request).toBuilder().setAsker(asker).build(),
                deadline);
        case READ -> at(((ReadRequest) request).getTarget(), method, request, deadline);
        case KEEP_OPEN -> at(((KeepOpenRequest) request).getTarget(), method, request, deadline);
        case MUTATE -> {
          MutateRequest mutate = (MutateRequest) request;
          boolean locks = mutate.hasSetLock() || mutate.hasReclaimLocks(); // readers take locks too
          if (grant.getReadOnly() && !locks) {
            throw new RefusedException(Refusal.EROFS, Grants.name(grant) + " is read-only");
          }
          yield at(mutate.getTarget(), method, request, deadline);
        }
        case STATS -> inside.handle(method, request, deadline);
        case HELLO -> {
          if (((HelloRequest) request).hasServer()) {
            requireAdmin();
          }
          yield inside.handle(method, request, deadline);
        }
        case PARTICIPATE, STEER, BACKUP -> {
          requireAdmin();
          yield inside.handle(method, request, deadline);
        }
      };
    }

    private void requireAdmin() throws RefusedException {
      if (!Grants.isAdmin(asker.getGrant())) {
        throw Grants.refusal(asker.getGrant());
      }
    }

    /**
     * Authorizes a request's target: the token must cover both the file system and the session that
     * the request names.
     */
    private CompletableFuture<? extends MessageLite> at(
        Target target, RpcMethod method, MessageLite request, Deadline deadline)
        throws RefusedException {
      Grant grant = asker.getGrant();
      if (!Grants.covers(grant, target.getFileSystem())) {
        throw Grants.refusal(grant);
      }
      int named = target.getSession();
      if (named == 0 || named == session || Grants.isAdmin(grant)) {
        return inside.handle(method, request, deadline);
      }
      return beats
          .find(named)
          .<MessageLite>thenCompose(
              found -> {
                if (found.isEmpty()) {
                  return RefusalReply.refused(
                      Refusal.SESSION_EXPIRED, "session " + named + " has expired");
                }
                if (!Grants.mayUse(grant, found.get().getFileSystem(), found.get().getReadOnly())) {
                  return RefusalReply.failed(Grants.refusal(grant));
                }
                session = named;
                return inside.handle(method, request, deadline).thenApply(MessageLite.class::cast);
              });
    }

    private CompletableFuture<EnterReply> enter(EnterRequest request) throws RefusedException {
      Grant grant = keys.admit(request.getTokensList());
      asker = asker.toBuilder().setGrant(grant).build();
      session = 0;
      if (!keys.awaits(grant.getServer())) {
        return CompletableFuture.completedFuture(EnterReply.getDefaultInstance());
      }
      return slowly(
          () -> {
            keys.arrived(grant.getServer());
            return EnterReply.getDefaultInstance();
          });
    }

    private CompletableFuture<KeyReply> key(KeyRequest request) throws RefusedException {
      if (request.getFounder() != 0) {
        return slowly(() -> forFounder(request.getFounder()));
      }
      requireEntered();
      requireAdmin();
      return slowly(
          () -> {
            if (request.hasPut()) {
              keys.advance(request.getPut());
            }
            return KeyReply.newBuilder().setKept(keys.forOthers()).build();
          });
    }

    /**
     * Sends the cluster key to an initial server. It is verified only by its address, which is all
     * that the initial servers know about each other.
     */
    private KeyReply forFounder(int server) throws IOException {
      HostPort named = keys.awaits(server) ? peers.get(new ServerId(server)) : null;
      if (named == null) {
        throw closed();
      }
      if (Stream.of(InetAddress.getAllByName(named.host())).noneMatch(this::isFrom)) {
        log.warn(
            "{} requested the cluster key as metaserver {}, but --peers lists that server at"
                + " {}: it needs a token",
            from.getHostAddress(),
            server,
            named);
        throw closed();
      }
      log.info("sending the cluster key to metaserver {} at {}", server, from.getHostAddress());
      return KeyReply.newBuilder().setKept(keys.forOthers()).build();
    }

    private boolean isFrom(InetAddress address) {
      return address.equals(from)
          || (from.isLoopbackAddress()
              && (address.isLoopbackAddress() || address.isAnyLocalAddress()));
    }

    private <T> CompletableFuture<T> slowly(Callable<T> work) {
      return CompletableFuture.supplyAsync(
          () -> {
            try {
              return work.call();
            } catch (Exception e) {
              throw new CompletionException(e);
            }
          },
          slow);
    }
  }
}
