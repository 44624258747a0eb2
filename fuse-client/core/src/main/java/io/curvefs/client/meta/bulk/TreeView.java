package io.curvefs.client.meta.bulk;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.client.meta.session.ViewConnection;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.GetChunks;
import io.curvefs.proto.GetInodes;
import io.curvefs.proto.GetXattr;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.ListDirectory;
import io.curvefs.proto.ListXattrs;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.ViewGroup;
import io.curvefs.proto.ViewInlineBlocks;
import io.curvefs.proto.ViewRead;
import io.curvefs.proto.ViewReply;
import io.curvefs.proto.ViewRequest;
import io.curvefs.runtime.flow.ExponentialBackoff;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.InlineBlocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The file system as it was at one instant during {@link #open}, with a hold that keeps its objects
 * in the bucket. Renews itself until it is closed. Thread-safe.
 *
 * <p>VIEW_LOST from any method means that the view is lost: discard what was built from it, and
 * open another.
 */
public final class TreeView implements TreeReader, AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(TreeView.class);
  private static final Duration OPEN_TIMEOUT = Duration.ofHours(1);
  private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(30);
  private static final Duration POLL_TIMEOUT = Duration.ofSeconds(8);
  private static final Duration UNREACHABLE_TIMEOUT = Duration.ofSeconds(5);
  private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(5);
  private static final String NOT_FLUSHED =
      "a mount is still flushing a mapped file, or a Raft group is unavailable; see 'curvefs cluster'";
  private static final int RENEW_SECONDS = 10;
  private static final ExponentialBackoff BACKOFF_MILLIS = new ExponentialBackoff(10, 500);

  private final MetaClient meta;
  private final ViewConnection connection;
  private final Cancellation cancellation;
  private final long nonce;
  private final ViewReply view;
  private final Map<RaftGroupId, ViewGroup> groups = new HashMap<>();
  private final Future<?> renewals;
  private volatile boolean hasLapsed;

  /** Called during waits, which it ends by throwing. */
  @FunctionalInterface
  public interface Cancellation {
    void check() throws ErrorCodeException;
  }

  private TreeView(MetaClient meta, Cancellation cancellation, long nonce, ViewReply view) {
    this.meta = meta;
    this.connection = meta.views();
    this.cancellation = cancellation;
    this.nonce = nonce;
    this.view = view;
    view.getGroupsList().forEach(group -> groups.put(new RaftGroupId(group.getGroup()), group));
    this.renewals =
        connection
            .timer()
            .scheduleWithFixedDelay(this::renew, RENEW_SECONDS, RENEW_SECONDS, TimeUnit.SECONDS);
  }

  /**
   * Opens a view, waiting for its turn and for the end of an outage. Needs write access.
   *
   * @param onWait receives each new reason for waiting
   */
  public static TreeView open(MetaClient meta, Cancellation cancellation, Consumer<String> onWait)
      throws ErrorCodeException {
    ViewConnection connection = meta.views();
    long nonce = connection.scheduler().random().nextLong();
    Deadline deadline = Deadline.in(connection.scheduler(), OPEN_TIMEOUT);
    String reason = "";
    try {
      for (int attempt = 0; !deadline.hasPassed(); attempt++) {
        ViewReply reply = poll(connection, nonce);
        if (reply.getWaiting().isEmpty()) {
          refreshIfOlder(meta, reply);
          return new TreeView(meta, cancellation, nonce, reply);
        }
        if (!reason.equals(reply.getWaiting())) {
          reason = reply.getWaiting();
          log.info("a snapshot is waiting: {}", reason);
          onWait.accept(reason);
        }
        backOff(connection.scheduler(), attempt, cancellation);
      }
      throw gaveUp(reason);
    } catch (ErrorCodeException e) {
      connection.coordinate(request(nonce).setClose(0), CLOSE_TIMEOUT);
      throw e;
    }
  }

  /**
   * Waits until the mapped writers of all files have flushed them, so that a later view has their
   * data. The parameters are those of {@link #open}.
   */
  public static void awaitMappedWriters(
      MetaClient meta, Cancellation cancellation, Consumer<String> onWait)
      throws ErrorCodeException {
    long number = meta.scheduler().random().nextLong();
    Deadline deadline = Deadline.in(meta.scheduler(), OPEN_TIMEOUT);
    for (int attempt = 0; !deadline.hasPassed(); attempt++) {
      try {
        meta.retryAfterSplit(() -> flushGroups(meta, number));
        return;
      } catch (ErrorCodeException e) {
        if (!RpcErrors.isTransient(e)) {
          throw e;
        }
      }
      onWait.accept(NOT_FLUSHED);
      backOff(meta.scheduler(), attempt, cancellation);
    }
    throw gaveUp(NOT_FLUSHED);
  }

  private static List<ReadReply> flushGroups(MetaClient meta, long number)
      throws ErrorCodeException {
    Deadline deadline = Deadline.in(meta.scheduler(), POLL_TIMEOUT);
    List<CompletableFuture<ReadReply>> sent = new ArrayList<>();
    for (RaftGroupId group : meta.groups()) {
      ReadRequest.Builder nothing =
          ReadRequest.newBuilder().setGetInodes(GetInodes.getDefaultInstance());
      sent.add(meta.reads().send(group, nothing.setFlushNumber(number), 0, deadline));
    }
    List<ReadReply> replies = new ArrayList<>();
    for (CompletableFuture<ReadReply> reply : sent) {
      replies.add(RpcFutures.await(meta.scheduler(), reply));
    }
    return replies;
  }

  private static ErrorCodeException gaveUp(String reason) {
    return new ErrorCodeException(
        ErrorCode.EAGAIN, "gave up after an hour, because " + reason + ": try again later");
  }

  /** An older routing could place an inode in a retired group, of which the view has no rows. */
  private static void refreshIfOlder(MetaClient meta, ViewReply view) throws ErrorCodeException {
    List<Integer> known = meta.routing().getGroupsList().stream().map(GroupInfo::getId).toList();
    if (!view.getGroupsList().stream().allMatch(group -> known.contains(group.getGroup()))) {
      meta.refreshFileSystem();
    }
  }

  private static ViewReply poll(ViewConnection connection, long nonce) throws ErrorCodeException {
    try {
      return RpcFutures.await(
          connection.scheduler(),
          connection.coordinate(request(nonce).setOpen(true), POLL_TIMEOUT));
    } catch (ErrorCodeException e) {
      if (!RpcErrors.isTransient(e)) {
        throw e;
      }
      return ViewReply.newBuilder()
          .setWaiting("the coordinator is unavailable; see 'curvefs cluster'")
          .build();
    }
  }

  private static ViewRequest.Builder request(long nonce) {
    return ViewRequest.newBuilder().setNonce(nonce);
  }

  private static void backOff(Scheduler scheduler, int attempt, Cancellation cancellation)
      throws ErrorCodeException {
    long millis = BACKOFF_MILLIS.delay(attempt);
    scheduler.pause(Duration.ofMillis(millis + scheduler.random().nextLong(millis)));
    cancellation.check();
  }

  /** Returns the instant of the view, by the coordinator's clock. */
  public Timestamp time() {
    return view.getTime();
  }

  /** Returns how long writers were paused for this view. */
  public Duration pause() {
    return Duration.ofNanos(view.getPauseNanos());
  }

  @Override
  public ReadReply names(InodeId directory, ByteString after, int max) throws ErrorCodeException {
    ListDirectory.Builder list =
        ListDirectory.newBuilder().setInode(directory.value()).setAfter(after).setLimit(max);
    return read(directory, ViewRead.newBuilder().setNames(list));
  }

  @Override
  public List<InodeContents> contents(Collection<InodeId> ids, boolean xattrs)
      throws ErrorCodeException {
    return BatchClient.contents(
        meta.reads().byGroup(ids),
        xattrs,
        (id, get) -> read(group(id), ViewRead.newBuilder().setContents(get)));
  }

  @Override
  public List<ByteString> xattrNames(InodeId inode) throws ErrorCodeException {
    ListXattrs.Builder list = ListXattrs.newBuilder().setInode(inode.value());
    return read(inode, ViewRead.newBuilder().setXattrNames(list)).getNamesList();
  }

  @Override
  public ByteString xattr(InodeId inode, ByteString name) throws ErrorCodeException {
    GetXattr.Builder get = GetXattr.newBuilder().setInode(inode.value()).setName(name);
    return read(inode, ViewRead.newBuilder().setXattr(get)).getValue();
  }

  /** Reads an inode and a range of its chunks. */
  public ReadReply chunks(InodeId inode, int first, int count) throws ErrorCodeException {
    GetChunks.Builder get =
        GetChunks.newBuilder().setInode(inode.value()).setFirst(first).setCount(count);
    return read(inode, ViewRead.newBuilder().setChunks(get));
  }

  /** Returns the files' blocks that were still inline. These may never reach the bucket. */
  public List<InlineBlock> inlineBlocks(Collection<InodeId> files) throws ErrorCodeException {
    List<InlineBlock> blocks = new ArrayList<>();
    for (Map.Entry<RaftGroupId, List<Long>> ids : meta.reads().byGroup(files).entrySet()) {
      ViewGroup group = group(ids.getKey());
      List<Long> left = ids.getValue();
      long after = 0;
      while (group.getInlineBlocks() && !left.isEmpty()) {
        List<Long> some = left.subList(0, Math.min(left.size(), BatchClient.IDS_PER_REQUEST));
        ViewInlineBlocks.Builder get =
            ViewInlineBlocks.newBuilder().addAllInodes(some).setAfterSlice(after);
        ReadReply reply = read(group, ViewRead.newBuilder().setInlineBlocks(get));
        blocks.addAll(reply.getInlineBlocksList());
        after =
            reply.getIdsProcessed() < some.size() ? blocks.get(blocks.size() - 1).getSlice() : 0;
        left = left.subList(reply.getIdsProcessed(), left.size());
      }
    }
    if (!blocks.stream().allMatch(InlineBlocks::isIntact)) {
      throw new ErrorCodeException(
          ErrorCode.EIO, "a small write from a metaserver has a wrong checksum");
    }
    return blocks;
  }

  private ViewGroup group(RaftGroupId id) throws ErrorCodeException {
    ViewGroup group = groups.get(id);
    if (group != null) {
      return group;
    }
    if (groups.keySet().stream().anyMatch(meta.splits()::isRetired)) {
      throw lapsed(); // no split begins while the hold is open
    }
    // The group, and so the inode, is newer than the view.
    throw new ErrorCodeException(ErrorCode.ENOENT);
  }

  private ReadReply read(InodeId inode, ViewRead.Builder read) throws ErrorCodeException {
    return read(group(meta.groupOf(inode)), read);
  }

  private ReadReply read(ViewGroup group, ViewRead.Builder read) throws ErrorCodeException {
    Deadline slow = Deadline.in(connection.scheduler(), REQUEST_TIMEOUT.multipliedBy(2));
    Deadline down = Deadline.in(connection.scheduler(), UNREACHABLE_TIMEOUT);
    for (int attempt = 0; !hasLapsed; attempt++) {
      try {
        return RpcFutures.await(connection.scheduler(), send(group, read, REQUEST_TIMEOUT));
      } catch (ErrorCodeException e) {
        Deadline deadline =
            switch (e.errorCode()) {
              case BUSY, TIMED_OUT -> slow;
              case UNREACHABLE -> down;
              case WRONG_STATE ->
                  throw new ErrorCodeException(ErrorCode.VIEW_LOST, String.valueOf(e.getMessage()));
              default -> throw e;
            };
        if (deadline.hasPassed()) {
          throw new ErrorCodeException(ErrorCode.VIEW_LOST, "the view is lost: " + e.getMessage());
        }
        backOff(connection.scheduler(), attempt, cancellation);
      }
    }
    throw lapsed();
  }

  private CompletableFuture<ReadReply> send(
      ViewGroup group, ViewRead.Builder read, Duration timeout) {
    return connection.read(group, read.setId(view.getId()), timeout);
  }

  private void renew() {
    renewHold(REQUEST_TIMEOUT);
    groups
        .values()
        .forEach(group -> send(group, ViewRead.newBuilder().setRenew(true), REQUEST_TIMEOUT));
  }

  private CompletableFuture<?> renewHold(Duration timeout) {
    return connection
        .coordinate(request(nonce).setRenew(view.getHold()), timeout)
        .exceptionallyCompose(
            failure -> {
              if (!RpcErrors.hasCode(failure, ErrorCode.CHANGED)) {
                return CompletableFuture.failedFuture(failure);
              }
              hasLapsed = true;
              return CompletableFuture.failedFuture(lapsed());
            });
  }

  private static ErrorCodeException lapsed() {
    return new ErrorCodeException(
        ErrorCode.VIEW_LOST, "the view is lost: the hold on its objects has expired");
  }

  /** Confirms that the hold has never lapsed. Call once the copies refer to all their objects. */
  public void finish() throws ErrorCodeException {
    RpcFutures.await(connection.scheduler(), renewHold(meta.reads().operationTimeout()));
  }

  /** Releases the rows and the hold, which expire by themselves if this fails. */
  @Override
  public void close() {
    renewals.cancel(false);
    groups
        .values()
        .forEach(group -> send(group, ViewRead.newBuilder().setRelease(true), CLOSE_TIMEOUT));
    try {
      RpcFutures.await(
          connection.scheduler(),
          connection.coordinate(request(nonce).setClose(view.getHold()), CLOSE_TIMEOUT));
    } catch (ErrorCodeException e) {
      log.info("cannot release a snapshot's hold, which will expire instead: {}", e.getMessage());
    }
  }
}
