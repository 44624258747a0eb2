package io.curvefs.client.meta.session;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.posix.AccessTimes;
import io.curvefs.posix.LockList;
import io.curvefs.proto.AwaitMappedRecall;
import io.curvefs.proto.AwaitUploadRequests;
import io.curvefs.proto.AwaitUploads;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.GetChunks;
import io.curvefs.proto.GetFiles;
import io.curvefs.proto.GetInlineBlock;
import io.curvefs.proto.GetInodes;
import io.curvefs.proto.GetLocks;
import io.curvefs.proto.GetXattr;
import io.curvefs.proto.ListDirectory;
import io.curvefs.proto.ListXattrs;
import io.curvefs.proto.LockTurn;
import io.curvefs.proto.Lookup;
import io.curvefs.proto.MappedRecall;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.RecordReads;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.InlineBlocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;

/**
 * Sends read requests to the leaders of the Raft groups, and stamps each response with the lease
 * under which it may be cached. Caches nothing. Thread-safe.
 */
public final class MetadataReader {
  /** The maximum number of entries in one page of a listing. */
  public static final int LIST_PAGE = 2048;

  private static final int INODES_PER_REQUEST = 1000;

  private final Scheduler scheduler;
  private final LeaderClient leaders;
  private final SplitFollower follower;
  private final MountRoutingTable routes;
  private final MetaRequestMetrics requests;
  private final MetadataReadLeaseTracker leases;
  private final @Nullable MetadataLeaseRenewer leaseRenewer;
  private final Duration operationTimeout;

  MetadataReader(
      LeaderClient leaders,
      SplitFollower follower,
      MountRoutingTable routes,
      MetaRequestMetrics requests,
      MetadataReadLeaseTracker leases,
      @Nullable MetadataLeaseRenewer leaseRenewer,
      Duration operationTimeout) {
    this.scheduler = leaders.scheduler();
    this.leaders = leaders;
    this.follower = follower;
    this.routes = routes;
    this.requests = requests;
    this.leases = leases;
    this.leaseRenewer = leaseRenewer;
    this.operationTimeout = operationTimeout;
  }

  public ReadReply read(InodeId where, ReadRequest.Builder request) throws ErrorCodeException {
    return routes.retryAfterSplit(() -> read(routes.groupOf(where), request, 0));
  }

  public ReadReply read(RaftGroupId group, ReadRequest.Builder request, int session)
      throws ErrorCodeException {
    return RpcFutures.await(scheduler, send(group, request, session));
  }

  /**
   * Sends a read without a lease. A {@code session} of 0 means no session. A read about several
   * inodes fails with WRONG_GROUP if the group has been split; see {@link
   * MetaClient#retryAfterSplit}.
   */
  public CompletableFuture<ReadReply> send(
      RaftGroupId group, ReadRequest.Builder request, int session) {
    return send(group, request, session, deadline());
  }

  public CompletableFuture<ReadReply> send(
      RaftGroupId group, ReadRequest.Builder request, int session, Deadline deadline) {
    request.setTarget(routes.target(group, session)).setKnowsPending(true);
    return requests.send(request.getKindCase(), () -> follower.read(request.build(), deadline));
  }

  public CompletableFuture<ReadResponse> readLeased(
      RaftGroupId group, ReadRequest.Builder request, int session, Deadline deadline) {
    if (leaseRenewer != null) {
      leaseRenewer.use(group);
    }
    MetadataReadLeaseTracker.LeaseStamp stamp = leases.stamp(group);
    return send(group, request.setLease(stamp.lease()), session, deadline)
        .thenApply(
            reply -> new ReadResponse(reply, stamp, new HashSet<>(reply.getNotLeasedList())));
  }

  private ReadResponse readLeased(InodeId where, ReadRequest.Builder request)
      throws ErrorCodeException {
    return RpcFutures.await(scheduler, readLeased(routes.groupOf(where), request, 0, deadline()));
  }

  /**
   * Looks up a name. The response contains the dentry, and also the inode if it is stored in the
   * directory's Raft group. If the name does not exist it contains neither.
   *
   * @param withChunks whether to ask for the first chunks of a file too
   */
  public ReadResponse lookup(InodeId parent, ByteString name, boolean withChunks)
      throws ErrorCodeException {
    return readLeased(
        parent,
        ReadRequest.newBuilder()
            .setLookup(
                Lookup.newBuilder()
                    .setParent(parent.value())
                    .setName(name)
                    .setMayBeAbsent(true)
                    .setWithChunks(withChunks)));
  }

  public Map<RaftGroupId, List<Long>> byGroup(Collection<InodeId> ids) throws ErrorCodeException {
    Map<RaftGroupId, List<Long>> byGroup = new HashMap<>();
    for (InodeId id : ids) {
      byGroup.computeIfAbsent(routes.groupOf(id), g -> new ArrayList<>()).add(id.value());
    }
    return byGroup;
  }

  /**
   * Fetches the attributes of the given inodes, skipping those that do not exist. Sends one request
   * per Raft group.
   */
  public List<FetchedAttributes> inodes(Collection<InodeId> ids) throws ErrorCodeException {
    return inodes(ids, operationTimeout);
  }

  /** Fetches the attributes of the given inodes with a custom timeout. */
  public List<FetchedAttributes> inodes(Collection<InodeId> ids, Duration max)
      throws ErrorCodeException {
    Deadline deadline = Deadline.in(scheduler, max);
    List<FetchedAttributes> found = new ArrayList<>();
    for (ReadResponse response :
        getInodes(ids, (group, get) -> readLeased(group, get, 0, deadline))) {
      response.reply().getInodesList().forEach(inode -> found.add(response.fetched(inode)));
    }
    return found;
  }

  /**
   * Reports that files were read, with all requests at once.
   *
   * @param confirmed receives the files of each request that succeeds, even if another one fails
   */
  public void recordReads(
      List<InodeId> files, Deadline deadline, BiConsumer<List<Long>, ReadReply> confirmed)
      throws ErrorCodeException {
    var unused =
        routes.retryAfterSplit(
            () -> {
              List<CompletableFuture<?>> sent = new ArrayList<>();
              for (Map.Entry<RaftGroupId, List<Long>> group : byGroup(files).entrySet()) {
                List<Long> all = group.getValue();
                for (int i = 0; i < all.size(); i += AccessTimes.REPORTED_MAX) {
                  List<Long> some =
                      all.subList(i, Math.min(all.size(), i + AccessTimes.REPORTED_MAX));
                  ReadRequest.Builder request =
                      ReadRequest.newBuilder()
                          .setRecordReads(RecordReads.newBuilder().addAllInodes(some));
                  sent.add(
                      send(group.getKey(), request, 0, deadline)
                          .thenAccept(reply -> confirmed.accept(some, reply)));
                }
              }
              return RpcFutures.await(
                  scheduler,
                  CompletableFuture.allOf(sent.toArray(CompletableFuture<?>[]::new))
                      .thenApply(done -> true));
            });
  }

  /** Returns those of the inodes that are in the trash, orphaned or deleted. Takes no leases. */
  public Set<Long> unlinked(Set<Long> inodes, Duration max) throws ErrorCodeException {
    Deadline deadline = Deadline.in(scheduler, max);
    List<InodeId> ids = inodes.stream().map(InodeId::new).toList();
    Set<Long> unlinked = new HashSet<>(inodes);
    for (ReadReply reply : getInodes(ids, (group, get) -> send(group, get, 0, deadline))) {
      reply.getInodesList().stream()
          .filter(inode -> inode.getNlink() > 0)
          .forEach(inode -> unlinked.remove(inode.getId()));
    }
    return unlinked;
  }

  private <R> List<R> getInodes(
      Collection<InodeId> ids,
      BiFunction<RaftGroupId, ReadRequest.Builder, CompletableFuture<R>> sender)
      throws ErrorCodeException {
    return routes.retryAfterSplit(() -> getInodesByGroup(ids, sender));
  }

  private <R> List<R> getInodesByGroup(
      Collection<InodeId> ids,
      BiFunction<RaftGroupId, ReadRequest.Builder, CompletableFuture<R>> sender)
      throws ErrorCodeException {
    List<CompletableFuture<R>> pending = new ArrayList<>();
    for (Map.Entry<RaftGroupId, List<Long>> group : byGroup(ids).entrySet()) {
      List<Long> all = group.getValue();
      for (int i = 0; i < all.size(); i += INODES_PER_REQUEST) {
        List<Long> some = all.subList(i, Math.min(all.size(), i + INODES_PER_REQUEST));
        GetInodes.Builder get = GetInodes.newBuilder().addAllIds(some);
        pending.add(sender.apply(group.getKey(), ReadRequest.newBuilder().setGetInodes(get)));
      }
    }
    List<R> replies = new ArrayList<>();
    for (CompletableFuture<R> reply : pending) {
      replies.add(RpcFutures.await(scheduler, reply));
    }
    return replies;
  }

  /**
   * Fetches a page of a listing. Waits briefly for the group's first lease, because every entry of
   * an unleased page would have to be requested again.
   *
   * @param max the maximum number of entries, up to {@link #LIST_PAGE}
   * @param attributesOptional whether names suffice if the directory is large and unleased
   */
  public ReadResponse list(InodeId directory, ByteString after, int max, boolean attributesOptional)
      throws ErrorCodeException {
    if (leaseRenewer != null) {
      RpcFutures.await(scheduler, leaseRenewer.use(routes.groupOf(directory)));
    }
    return readLeased(
        directory,
        ReadRequest.newBuilder()
            .setListDirectory(
                ListDirectory.newBuilder()
                    .setInode(directory.value())
                    .setAfter(after)
                    .setLimit(max)
                    .setAttributesOptional(attributesOptional)));
  }

  /**
   * Fetches chunks of a file.
   *
   * @return the chunk rows and the inode as of the same moment
   */
  public ReadReply chunks(InodeId inode, int first, int count) throws ErrorCodeException {
    return fetchChunks(inode, first, count).reply();
  }

  public ReadResponse fetchChunks(InodeId inode, int first, int count) throws ErrorCodeException {
    return readLeased(
        inode,
        ReadRequest.newBuilder()
            .setGetChunks(
                GetChunks.newBuilder().setInode(inode.value()).setFirst(first).setCount(count)));
  }

  /** Returns the data of an inline block; null if it is in the bucket or no longer referenced. */
  public @Nullable ByteString inlineBlock(InodeId inode, long slice, Duration max)
      throws ErrorCodeException {
    ReadRequest.Builder request =
        ReadRequest.newBuilder()
            .setGetInlineBlock(GetInlineBlock.newBuilder().setInode(inode.value()).setSlice(slice));
    ReadReply reply =
        RpcFutures.await(
            scheduler, send(routes.groupOf(inode), request, 0, Deadline.in(scheduler, max)));
    if (!reply.hasInlineBlock()) {
      return null;
    }
    if (!InlineBlocks.isIntact(reply.getInlineBlock())) {
      throw new ErrorCodeException(
          ErrorCode.EIO,
          "inline block %x of inode %s has a wrong checksum".formatted(slice, inode));
    }
    return reply.getInlineBlock().getData();
  }

  /**
   * A fetched file with its lease stamp.
   *
   * @param leased see {@link ReadResponse#leased}
   */
  public record FetchedFile(
      FileChunks file, MetadataReadLeaseTracker.@Nullable LeaseStamp leased) {}

  /**
   * Fetches the given inodes with their first chunks, skipping those that do not exist. Sends one
   * request per Raft group, or more if there are over 1000 inodes or very many extents. A file is
   * complete if its length is within {@code chunks_known} chunks.
   *
   * @param chunks the number of chunks per file, 1 to 64
   */
  public List<FetchedFile> files(Collection<InodeId> ids, int chunks) throws ErrorCodeException {
    return routes.retryAfterSplit(() -> filesByGroup(ids, chunks));
  }

  private List<FetchedFile> filesByGroup(Collection<InodeId> ids, int chunks)
      throws ErrorCodeException {
    List<FetchedFile> found = new ArrayList<>();
    for (Map.Entry<RaftGroupId, List<Long>> group : byGroup(ids).entrySet()) {
      List<Long> left = group.getValue();
      while (!left.isEmpty()) {
        List<Long> some = left.subList(0, Math.min(left.size(), INODES_PER_REQUEST));
        GetFiles.Builder get = GetFiles.newBuilder().addAllIds(some).setChunks(chunks);
        ReadRequest.Builder request = ReadRequest.newBuilder().setGetFiles(get);
        ReadResponse response =
            RpcFutures.await(scheduler, readLeased(group.getKey(), request, 0, deadline()));
        ReadReply reply = response.reply();
        for (FileChunks file : reply.getFilesList()) {
          found.add(new FetchedFile(file, response.leased(new InodeId(file.getInode().getId()))));
        }
        if (reply.getIdsProcessed() < 1 || reply.getIdsProcessed() > some.size()) {
          throw new ErrorCodeException(
              ErrorCode.EIO,
              reply.getIdsProcessed() + " of " + some.size() + " files in the response");
        }
        left = left.subList(reply.getIdsProcessed(), left.size());
      }
    }
    return found;
  }

  /** Joins or leaves the queue for a lock. The leader holds the request while the mount waits. */
  public CompletableFuture<ReadReply> queueForLock(
      RaftGroupId group, GetLocks.Builder get, int session) {
    ReadRequest request =
        ReadRequest.newBuilder().setTarget(routes.target(group, session)).setGetLocks(get).build();
    Duration attempt = LockList.WAIT_RENEWAL_PERIOD.plusSeconds(10);
    Deadline deadline = Deadline.in(scheduler, attempt.multipliedBy(3));
    return requests.send(
        MetaRequestMetrics.OperationLabel.WAIT_LOCK,
        () -> follower.read(request, deadline, attempt));
  }

  /** Polls for the recall of a lock delegation. Not counted, because no program waits for it. */
  public CompletableFuture<LockTurn> awaitRecall(InodeId file, int session, long delegation) {
    RaftGroupId group = Objects.requireNonNull(routes.knownGroupOf(file));
    FileLock lock = LockList.delegation(session, delegation).get(0);
    ReadRequest request =
        ReadRequest.newBuilder()
            .setTarget(routes.target(group, session))
            .setGetLocks(GetLocks.newBuilder().setInode(file.value()).setWanted(lock))
            .build();
    Deadline deadline = Deadline.in(scheduler, LockList.RECALL_POLL_PERIOD.multipliedBy(2));
    return follower.read(request, deadline).thenApply(ReadReply::getLockTurn);
  }

  /** Polls for a recall of mapped files. Not counted, because no program waits for it. */
  MappedRecall awaitMappedRecall(RaftGroupId group, int session, long acknowledged)
      throws ErrorCodeException {
    ReadRequest request =
        ReadRequest.newBuilder()
            .setTarget(routes.target(group, session))
            .setAwaitMappedRecall(AwaitMappedRecall.newBuilder().setAcknowledged(acknowledged))
            .build();
    return RpcFutures.await(
            scheduler, leaders.call(group, RpcMethod.READ, request, ReadReply.class, deadline()))
        .getMappedRecall();
  }

  /** See {@link AwaitUploadRequests}. Not counted, because no program waits for it. */
  List<AwaitUploads.File> awaitUploadRequests(RaftGroupId group, List<Long> writers)
      throws ErrorCodeException {
    ReadRequest request =
        ReadRequest.newBuilder()
            .setTarget(routes.target(group, 0))
            .setAwaitUploadRequests(AwaitUploadRequests.newBuilder().addAllWriters(writers))
            .build();
    return RpcFutures.await(
            scheduler, leaders.call(group, RpcMethod.READ, request, ReadReply.class, deadline()))
        .getUploadRequestsList();
  }

  /** See {@code GetInodes.awaited_notice}. Returns 0 when the wait is over. */
  long awaitNotices(InodeId inode, long notice, int session) throws ErrorCodeException {
    GetInodes.Builder get = GetInodes.newBuilder().addIds(inode.value()).setAwaitedNotice(notice);
    return await(inode, get, session).getAwaitedNotice();
  }

  /** See {@code GetInodes.update_notice}. The leader holds the request for at most a second. */
  public ReadReply notifyUpdaters(
      InodeId inode, GetInodes.UpdateNotice kind, long awaited, int session)
      throws ErrorCodeException {
    GetInodes.Builder get = GetInodes.newBuilder().addIds(inode.value()).setAwaitedNotice(awaited);
    return await(inode, get.setUpdateNotice(kind), session);
  }

  private ReadReply await(InodeId inode, GetInodes.Builder get, int session)
      throws ErrorCodeException {
    return routes.retryAfterSplit(
        () -> read(routes.groupOf(inode), ReadRequest.newBuilder().setGetInodes(get), session));
  }

  public List<FileLock> locksOf(InodeId file) throws ErrorCodeException {
    GetLocks.Builder get = GetLocks.newBuilder().setInode(file.value());
    return read(file, ReadRequest.newBuilder().setGetLocks(get)).getLocksList();
  }

  public ByteString xattr(InodeId inode, ByteString name) throws ErrorCodeException {
    return read(
            inode,
            ReadRequest.newBuilder()
                .setGetXattr(GetXattr.newBuilder().setInode(inode.value()).setName(name)))
        .getValue();
  }

  public List<ByteString> xattrNames(InodeId inode) throws ErrorCodeException {
    return listXattrs(inode).getNamesList();
  }

  public ReadReply listXattrs(InodeId inode) throws ErrorCodeException {
    return read(
        inode,
        ReadRequest.newBuilder().setListXattrs(ListXattrs.newBuilder().setInode(inode.value())));
  }

  public Scheduler scheduler() {
    return scheduler;
  }

  public Duration operationTimeout() {
    return operationTimeout;
  }

  private Deadline deadline() {
    return Deadline.in(scheduler, operationTimeout);
  }
}
