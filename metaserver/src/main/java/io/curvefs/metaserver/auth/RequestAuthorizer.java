package io.curvefs.metaserver.auth;

import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.auth.AcceptedKeys.Standing;
import io.curvefs.metaserver.auth.AcceptedKeys.VerifiedGrant;
import io.curvefs.metaserver.membership.HeartbeatSender;
import io.curvefs.proto.AuthStage;
import io.curvefs.proto.AuthenticateReply;
import io.curvefs.proto.AuthenticateRequest;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.KeyReply;
import io.curvefs.proto.KeyRequest;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Target;
import io.curvefs.runtime.auth.GrantChecks;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcHandler;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.HostClock;
import java.net.InetAddress;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.stream.Stream;
import javax.net.ssl.SSLEngine;

/**
 * Authorizes each request by its connection's token, before parsing it where possible. The
 * coordinator authorizes its own requests against its tables. Thread-safe.
 *
 * @param heartbeats looks up the file system of a session
 * @param blockingExecutor the executor for work that blocks on disk I/O
 */
public record RequestAuthorizer(
    ClusterKeyStore keys,
    HeartbeatSender heartbeats,
    HostClock clock,
    Executor blockingExecutor,
    RpcHandler delegate)
    implements ConnectionAcceptor {

  @Override
  public SSLEngine tls() {
    return keys.clientPortTls().server(false);
  }

  @Override
  public ConnectionHandler accept(InetAddress from, boolean hasTls) {
    return new ConnectionAuthorizer(from, hasTls);
  }

  static ErrorCodeException authenticationRequired() {
    return new ErrorCodeException(
        ErrorCode.NO_TOKEN, "authentication required: ask your administrator");
  }

  private static ErrorCodeException readOnlyError(Grant grant) {
    return new ErrorCodeException(ErrorCode.EROFS, GrantChecks.name(grant) + " is read-only");
  }

  /** Has no default, so that a new kind of read request must be classified. */
  private static boolean needsWriteAccess(ReadRequest.KindCase kind) {
    return switch (kind) {
      case GET_DISCARDS -> true; // takes freed blocks, and releases them for reuse
      case AWAIT_MAPPED_RECALL, AWAIT_UPLOAD_REQUESTS -> true; // only writers have recalls or marks
      case FENCE_SLICES, QUEUE_LEAKED_OBJECTS -> true;
      case RECORD_REUSE -> true; // vouches for writes to the volumes
      case RECORD_READS -> false; // can only set an old access time to the present
      case VIEW -> true; // can release the view of a running snapshot
      case LOOKUP,
          GET_INODES,
          LIST_DIRECTORY,
          OPEN,
          GET_CHUNKS,
          GET_XATTR,
          LIST_XATTRS,
          GET_USAGE,
          GET_FILES,
          GET_VERSIONS,
          GET_SPACE,
          CHECK_SPACE,
          GET_HELD_SPACE,
          COMPARE_REUSE,
          LIST_TRASH,
          GET_LOCKS,
          GET_QUOTAS,
          SCAN_CHUNKS,
          FIND_NAMES,
          GET_SHARED,
          GET_LOST_REPLY,
          GET_CONTENTS,
          AWAIT_UPLOADS,
          LIST_PENDING,
          GET_INLINE_BLOCK,
          DRAIN_INLINE_BLOCKS,
          KIND_NOT_SET ->
          false;
    };
  }

  private final class ConnectionAuthorizer implements ConnectionHandler {
    private final boolean hasTls;
    private final AdminRequestLog adminRequests = new AdminRequestLog(clock::nanoTime);

    /** The caller's identity, which has no grant until the connection has authenticated. */
    private CallerIdentity caller;

    /** The fingerprint of the key that signed the caller's grant; empty without a grant. */
    private ByteString signer = ByteString.EMPTY;

    /** The last session that this connection was verified to be allowed to use. */
    private volatile int session;

    ConnectionAuthorizer(InetAddress from, boolean hasTls) {
      this.hasTls = hasTls;
      this.caller = CallerIdentity.newBuilder().setAddress(from.getHostAddress()).build();
    }

    @Override
    public void authorize(RpcMethod method) throws ErrorCodeException {
      if (method != RpcMethod.AUTHENTICATE && method != RpcMethod.KEY) {
        requireAuthenticated();
      } else if (!hasTls) {
        throw authenticationRequired();
      }
    }

    private void requireAuthenticated() throws ErrorCodeException {
      if (caller.hasGrant()) {
        Grant grant = caller.getGrant();
        if (keys.requireValid(grant, signer) == Standing.IN_GRACE && !grant.getOldKey()) {
          caller = caller.toBuilder().setGrant(grant.toBuilder().setOldKey(true)).build();
        }
      } else if (keys.authStage() == AuthStage.AUTH_STAGE_ENFORCED) {
        throw authenticationRequired();
      }
    }

    @Override
    public CompletableFuture<? extends MessageLite> handle(
        RpcMethod method, MessageLite request, Deadline deadline) {
      CompletableFuture<? extends MessageLite> reply;
      try {
        reply = authorizeAndHandle(method, request, deadline);
      } catch (ErrorCodeException e) {
        reply = CompletableFuture.failedFuture(e);
      }
      adminRequests.watch(caller, request, reply);
      return reply;
    }

    private CompletableFuture<? extends MessageLite> authorizeAndHandle(
        RpcMethod method, MessageLite request, Deadline deadline) throws ErrorCodeException {
      Grant grant = caller.getGrant();
      return switch (method) {
        case AUTHENTICATE -> authenticate((AuthenticateRequest) request);
        case KEY -> key((KeyRequest) request);
        case COORDINATE ->
            delegate.handle(
                method,
                ((CoordinateRequest) request).toBuilder().setCaller(caller).build(),
                deadline);
        case READ -> {
          ReadRequest read = (ReadRequest) request;
          if (grant.getReadOnly() && needsWriteAccess(read.getKindCase())) {
            throw readOnlyError(grant);
          }
          yield authorizeTarget(read.getTarget(), method, request, deadline);
        }
        case KEEP_OPEN -> { // the parts of a shared poll have no file system or session of their
          // own
          KeepOpenRequest report = (KeepOpenRequest) request;
          if (grant.getReadOnly() && report.getPreviousSession() != 0) {
            // Nobody knows whose an expired session was, so its files are kept for the full time.
            report = report.toBuilder().clearPreviousSession().build();
          }
          yield authorizeTarget(report.getTarget(), method, report, deadline);
        }
        case MUTATE -> {
          MutateRequest mutate = (MutateRequest) request;
          boolean locks = mutate.hasSetLock() || mutate.hasReclaimLocks(); // readers take locks too
          if (grant.getReadOnly() && !locks) {
            throw readOnlyError(grant);
          }
          yield authorizeTarget(mutate.getTarget(), method, request, deadline);
        }
        case STATS -> delegate.handle(method, request, deadline);
        case HELLO -> {
          if (((HelloRequest) request).hasServer()) {
            requireAdmin();
          }
          yield delegate.handle(method, request, deadline);
        }
        case PARTICIPATE, RECONFIGURE_GROUP, BACKUP -> {
          requireAdmin();
          yield delegate.handle(method, request, deadline);
        }
      };
    }

    private void requireAdmin() throws ErrorCodeException {
      if (!GrantChecks.isAdmin(caller.getGrant())) {
        throw GrantChecks.permissionDenied(caller.getGrant());
      }
    }

    /**
     * Authorizes a request's target: the token must cover both the file system and the session that
     * the request names, and a read-only token must own that session.
     */
    private CompletableFuture<? extends MessageLite> authorizeTarget(
        Target target, RpcMethod method, MessageLite request, Deadline deadline)
        throws ErrorCodeException {
      CallerIdentity sender = caller;
      Grant grant = sender.getGrant();
      if (!GrantChecks.covers(grant, target.getFileSystem())) {
        throw GrantChecks.permissionDenied(grant);
      }
      int named = target.getSession();
      if (named == 0 || named == session || GrantChecks.isAdmin(grant)) {
        return delegate.handle(method, request, deadline);
      }
      return heartbeats
          .findSession(named, sender)
          .<MessageLite>thenCompose(
              found -> {
                if (found.isEmpty()) {
                  return RpcErrors.failedWith(
                      ErrorCode.SESSION_EXPIRED, "session " + named + " has expired");
                }
                if (!GrantChecks.mayUse(
                    grant, found.get().fileSystem(), found.get().isReadOnly())) {
                  return RpcErrors.failed(GrantChecks.permissionDenied(grant));
                }
                if (found.get().isForeignTo(sender)) {
                  // retryable: a mount with a new token takes its session over with a heartbeat
                  return RpcErrors.failed(GrantChecks.foreignSession(ErrorCode.BUSY, grant, named));
                }
                session = named;
                return delegate
                    .handle(method, request, deadline)
                    .thenApply(MessageLite.class::cast);
              });
    }

    private CompletableFuture<AuthenticateReply> authenticate(AuthenticateRequest request)
        throws ErrorCodeException {
      List<VerifiedGrant> presented = keys.verify(request.getTokensList());
      VerifiedGrant verified = keys.authenticate(presented);
      Grant grant = verified.grant();
      signer = verified.signer();
      List<Long> others =
          Stream.concat(presented.stream(), keys.verify(request.getFormerTokensList()).stream())
              .filter(token -> keys.isAccepted(token.signer()))
              .map(token -> token.grant().getId())
              .filter(id -> id != grant.getId())
              .toList();
      caller =
          caller.toBuilder().setGrant(grant).clearOtherTokens().addAllOtherTokens(others).build();
      session = 0;
      return CompletableFuture.completedFuture(AuthenticateReply.getDefaultInstance());
    }

    private CompletableFuture<KeyReply> key(KeyRequest request) throws ErrorCodeException {
      requireAuthenticated();
      requireAdmin();
      Grant grant = caller.getGrant();
      ByteString signedBy = signer;
      return runBlocking(
          () -> KeyReply.newBuilder().setState(keys.handle(request, grant, signedBy)).build());
    }

    private <T> CompletableFuture<T> runBlocking(Callable<T> work) {
      return CompletableFuture.supplyAsync(
          () -> {
            try {
              return work.call();
            } catch (Exception e) {
              throw new CompletionException(e);
            }
          },
          blockingExecutor);
    }
  }
}
