package io.curvefs.simulation;

import com.google.protobuf.MessageLite;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChangeNotice;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.NoticeAcknowledgement;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.ReplyBacklog;
import io.curvefs.runtime.rpc.RpcListener;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Predicate;

/** A mount's access to the network, which records its requests and the notices that it gets. */
public final class MountTraffic implements Network {
  private final Network network;
  private final Simulation simulation;
  private final Map<Long, List<Received>> unacknowledged = new HashMap<>();
  private final Map<Long, Long> uploadAwaitedUntil = new HashMap<>();
  private Function<MessageLite, CompletableFuture<?>> gate = MountTraffic::open;
  private Function<MessageLite, CompletableFuture<?>> requestGate = MountTraffic::open;
  private Predicate<MessageLite> isLost = request -> false;
  private int requests;
  private int notices;

  private static final class Received {
    final long number;
    final long at;
    boolean isApplied;
    int inlineReadsSince;

    Received(long number, long at) {
      this.number = number;
      this.at = at;
    }
  }

  MountTraffic(Network network, Simulation simulation) {
    this.network = network;
    this.simulation = simulation;
  }

  /** Returns the number of reads, mutations and acknowledgements that the mount has sent. */
  public int requests() {
    return requests;
  }

  public int notices() {
    return notices;
  }

  /** Keeps the responses to matching requests from the mount until a future completes. */
  public void holdResponses(Predicate<MessageLite> matches, CompletableFuture<?> released) {
    Function<MessageLite, CompletableFuture<?>> earlier = gate;
    gate = request -> matches.test(request) ? released : earlier.apply(request);
  }

  /** Keeps matching requests from the servers until a future completes. */
  public void holdRequests(Predicate<MessageLite> matches, CompletableFuture<?> released) {
    requestGate = request -> matches.test(request) ? released : open(request);
  }

  /** Lets no matching request reach a server, or end. */
  public void loseRequests(Predicate<MessageLite> matches) {
    isLost = matches;
  }

  private static CompletableFuture<?> open(MessageLite request) {
    return CompletableFuture.completedFuture(request);
  }

  /** Returns the age of a file's oldest notice for which the mount has sent no acknowledgement. */
  public Optional<Duration> unappliedFor(InodeId file) {
    return ageOfOldest(file, notice -> !notice.isApplied);
  }

  /** Returns how many inline blocks of the file the mount has requested since that notice. */
  public int inlineReadsSinceUnapplied(InodeId file) {
    return received(file.value()).stream()
        .filter(notice -> !notice.isApplied)
        .mapToInt(notice -> notice.inlineReadsSince)
        .findFirst()
        .orElse(0);
  }

  /** Returns the age of a file's oldest notice whose acknowledgement has had no response. */
  public Optional<Duration> unacknowledgedFor(InodeId file) {
    return ageOfOldest(file, notice -> true);
  }

  /** Whether the mount has waited for another host's upload of a file since a true time. */
  public boolean hasAwaitedUploadSince(InodeId file, long nanos) {
    return uploadAwaitedUntil.getOrDefault(file.value(), Long.MIN_VALUE) >= nanos;
  }

  private void recordUploadWaits(MessageLite request, Duration longest) {
    if (request instanceof ReadRequest read) {
      long end = simulation.nanos() + longest.toNanos();
      read.getAwaitUploads()
          .getFilesList()
          .forEach(file -> uploadAwaitedUntil.put(file.getInode(), end));
    }
  }

  private Optional<Duration> ageOfOldest(InodeId file, Predicate<Received> counts) {
    return received(file.value()).stream()
        .filter(counts)
        .findFirst()
        .map(notice -> Duration.ofNanos(simulation.nanos() - notice.at));
  }

  private List<Received> received(long inode) {
    return unacknowledged.computeIfAbsent(inode, absent -> new ArrayList<>());
  }

  private void onRequest(MessageLite request) {
    if (request instanceof ReadRequest
        || request instanceof MutateRequest
        || !acknowledgements(request).isEmpty()) {
      requests++;
    }
    if (request instanceof ReadRequest read && read.hasGetInlineBlock()) {
      received(read.getGetInlineBlock().getInode()).forEach(notice -> notice.inlineReadsSince++);
    }
    for (NoticeAcknowledgement done : acknowledgements(request)) {
      received(done.getInode())
          .forEach(notice -> notice.isApplied |= notice.number <= done.getNoticeNumber());
    }
  }

  private static List<NoticeAcknowledgement> acknowledgements(MessageLite request) {
    return request instanceof KeepOpenRequest keep ? keep.getAcknowledgedNoticesList() : List.of();
  }

  private void onResponse(MessageLite request, MessageLite response) {
    recordUploadWaits(request, Duration.ZERO);
    for (NoticeAcknowledgement done : acknowledgements(request)) {
      received(done.getInode()).removeIf(notice -> notice.number <= done.getNoticeNumber());
    }
    if (response instanceof KeepOpenReply reply) {
      onPolled(reply);
      reply.getResultsList().forEach(part -> onPolled(part.getReply()));
    }
  }

  /** The numbers start again after a split, whose children repeat every notice. */
  private void onPolled(KeepOpenReply reply) {
    for (ChangeNotice notice : reply.getNoticesList()) {
      notices++;
      List<Received> earlier = received(notice.getInode());
      earlier.removeIf(other -> other.number > reply.getNoticeNumber());
      earlier.add(new Received(reply.getNoticeNumber(), simulation.nanos()));
    }
  }

  @Override
  public RpcTransport connect(int ioThreads, ClientCredentials credentials) {
    RpcTransport rpc = network.connect(ioThreads, credentials);
    return new RpcTransport() {
      @Override
      public Scheduler scheduler() {
        return rpc.scheduler();
      }

      @Override
      public <T extends MessageLite> CompletableFuture<T> call(
          HostPort address,
          RpcMethod method,
          MessageLite request,
          Class<T> type,
          Duration timeout) {
        if (isLost.test(request)) {
          return new CompletableFuture<>();
        }
        onRequest(request);
        recordUploadWaits(request, timeout);
        return requestGate
            .apply(request)
            .thenCompose(released -> rpc.call(address, method, request, type, timeout))
            .thenCompose(
                response ->
                    gate.apply(request)
                        .thenApply(
                            passed -> {
                              onResponse(request, response);
                              return response;
                            }));
      }

      @Override
      public void close() {
        rpc.close();
      }
    };
  }

  @Override
  public RpcListener listen(
      HostPort address,
      int ioThreads,
      ConnectionAcceptor acceptor,
      ReplyBacklog backlog,
      Runnable onOverload) {
    throw new UnsupportedOperationException("a mount does not listen");
  }
}
