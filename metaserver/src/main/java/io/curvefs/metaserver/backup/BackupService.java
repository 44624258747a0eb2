package io.curvefs.metaserver.backup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.store.ReplicaRowStore.RowSnapshot;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.BackupReply;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.NotLeaderException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Takes snapshots of the Raft groups that this server leads and serves their rows. A group's rows
 * do not change between the responses to HOLD and GO_ON. If every group has responded to HOLD
 * before any receives GO_ON, the snapshots therefore form one consistent state of the cluster.
 * Because the client may crash, a group is paused for at most {@link #HELD_MAX}. Thread-safe.
 */
public final class BackupService implements AutoCloseable {
  /** Maximum time that a group is paused, during which client writes wait. */
  public static final Duration HELD_MAX = Duration.ofSeconds(10);

  /** A snapshot that is not read for this long is released. */
  private static final Duration IDLE_MAX = Duration.ofMinutes(2);

  private static final int BYTES_PER_RESPONSE = 1 << 20;
  private static final byte[] ALL = new byte[0];
  private static final Logger log = LoggerFactory.getLogger(BackupService.class);

  private final ServerInfo self;
  private final Function<RaftGroupId, @Nullable RaftGroupReplica<?>> groups;
  private final Executor readers;
  private final LongSupplier nanoTime;
  private final ScheduledExecutorService timer;
  private final Map<RaftGroupId, GroupBackupSnapshot> snapshots = new ConcurrentHashMap<>();

  /**
   * Creates the service.
   *
   * @param readers runs row scans
   * @param nanoTime the monotonic clock
   * @param timer shut down when this service is closed
   */
  public BackupService(
      ServerInfo self,
      Function<RaftGroupId, @Nullable RaftGroupReplica<?>> groups,
      Executor readers,
      LongSupplier nanoTime,
      ScheduledExecutorService timer) {
    this.self = self;
    this.groups = groups;
    this.readers = readers;
    this.nanoTime = nanoTime;
    this.timer = timer;
    timer.scheduleWithFixedDelay(this::expireAbandoned, 1, 1, TimeUnit.SECONDS);
  }

  public CompletableFuture<BackupReply> handle(BackupRequest request) {
    RaftGroupId group = new RaftGroupId(request.getGroup());
    try {
      return switch (request.getKindCase()) {
        case HOLD -> hold(group, request.getNumber()).frozen;
        case GO_ON -> find(group, request.getNumber()).resume();
        case READ -> {
          GroupBackupSnapshot snapshot = find(group, request.getNumber());
          byte[] after = request.getRead().getAfter().toByteArray();
          yield CompletableFuture.supplyAsync(() -> snapshot.read(after), readers);
        }
        case DONE -> {
          end(find(group, request.getNumber()));
          yield CompletableFuture.completedFuture(BackupReply.getDefaultInstance());
        }
        case KIND_NOT_SET ->
            throw new ErrorCodeException(
                ErrorCode.BAD_REQUEST, "this metaserver does not support the request: upgrade it");
      };
    } catch (ErrorCodeException | NotLeaderException e) {
      return CompletableFuture.failedFuture(e);
    }
  }

  private GroupBackupSnapshot hold(RaftGroupId group, long number)
      throws ErrorCodeException, NotLeaderException {
    RaftGroupReplica<?> raft = groups.apply(group);
    if (raft == null || raft.leaderTerm() < 0) {
      throw new NotLeaderException(null);
    }
    GroupBackupSnapshot fresh = new GroupBackupSnapshot(group, number, raft);
    GroupBackupSnapshot present = snapshots.putIfAbsent(group, fresh);
    if (present == null) {
      fresh.begin();
      return fresh;
    }
    if (present.number != number) {
      throw new ErrorCodeException(
          ErrorCode.IN_USE,
          "another 'curvefs backup' is running, or was killed less than two minutes ago");
    }
    return present; // retried request
  }

  private GroupBackupSnapshot find(RaftGroupId group, long number) throws ErrorCodeException {
    GroupBackupSnapshot snapshot = snapshots.get(group);
    if (snapshot == null || snapshot.number != number) {
      throw expiredError(group);
    }
    return snapshot;
  }

  private static ErrorCodeException expiredError(RaftGroupId group) {
    return new ErrorCodeException(
        ErrorCode.WRONG_STATE,
        "group " + group + " timed out waiting for the backup: run the backup again");
  }

  private void end(GroupBackupSnapshot snapshot) {
    snapshot.free(); // first, because the next backup pauses the same group
    snapshots.remove(snapshot.group, snapshot);
    // no effect if the snapshot was already taken
    snapshot.frozen.completeExceptionally(expiredError(snapshot.group));
  }

  private void expireAbandoned() {
    for (GroupBackupSnapshot snapshot : snapshots.values()) {
      if (snapshot.isExpired()) {
        log.warn("backup of group {} abandoned: its client has stopped reading", snapshot.group);
        end(snapshot);
      }
    }
  }

  @Override
  public void close() {
    timer.shutdownNow();
    snapshots.values().forEach(this::end);
  }

  /** The snapshot of one Raft group for one backup. */
  private final class GroupBackupSnapshot {
    final RaftGroupId group;
    final long number;
    final CompletableFuture<BackupReply> frozen = new CompletableFuture<>();
    private final RaftGroupReplica<?> raft;

    @GuardedBy("this")
    private boolean isHeld = true;

    @GuardedBy("this")
    private boolean hasEnded;

    @GuardedBy("this")
    private long lastRequestAt = nanoTime.getAsLong();

    /** The Raft term in which the snapshot was taken. */
    @GuardedBy("this")
    private long term;

    @GuardedBy("this")
    private @Nullable RowSnapshot rows;

    GroupBackupSnapshot(RaftGroupId group, long number, RaftGroupReplica<?> raft) {
      this.group = group;
      this.number = number;
      this.raft = raft;
    }

    void begin() {
      raft.pauseProposals()
          .whenComplete(
              (drained, failure) -> {
                try {
                  frozen.complete(freeze());
                } catch (ErrorCodeException | NotLeaderException | RuntimeException e) {
                  frozen.completeExceptionally(e);
                  end(this);
                }
              });
    }

    private synchronized BackupReply freeze() throws ErrorCodeException, NotLeaderException {
      if (hasEnded) {
        throw expiredError(group);
      }
      term = raft.leaderTerm();
      if (term < 0) {
        throw new NotLeaderException(null);
      }
      rows = raft.freezeRows();
      return BackupReply.newBuilder()
          .setServer(self)
          .setTerm(term)
          .setRowsAbout(raft.storeStats().rows())
          .build();
    }

    /**
     * Resumes the group. Fails if another server may have become leader, and changed rows, before
     * all groups were paused.
     */
    CompletableFuture<BackupReply> resume() {
      return raft.readBarrier()
          .thenCompose(
              passed -> {
                synchronized (this) {
                  if (hasEnded || raft.leaderTerm() != term) {
                    return CompletableFuture.failedFuture(expiredError(group));
                  }
                  lastRequestAt = nanoTime.getAsLong();
                  unpause();
                  return CompletableFuture.completedFuture(BackupReply.getDefaultInstance());
                }
              });
    }

    @GuardedBy("this")
    private void unpause() {
      if (isHeld) {
        isHeld = false;
        raft.resumeProposals();
      }
    }

    synchronized boolean isExpired() {
      Duration timeout = isHeld ? HELD_MAX : IDLE_MAX;
      return nanoTime.getAsLong() - lastRequestAt > timeout.toNanos();
    }

    synchronized BackupReply read(byte[] from) {
      if (rows == null) {
        throw new CompletionException(expiredError(group));
      }
      BackupReply.Builder reply = BackupReply.newBuilder();
      byte[] after = from.length == 0 ? null : from;
      int bytes = 0;
      // One scan, because each seek reads a block of every level and snapshots bypass the cache.
      for (Row row : rows.scan(ALL, after, Integer.MAX_VALUE, BYTES_PER_RESPONSE)) {
        reply.addRows(
            BackupRow.newBuilder()
                .setKey(ByteString.copyFrom(row.key()))
                .setValue(ByteString.copyFrom(row.value())));
        bytes += row.key().length + row.value().length;
      }
      reply.setLast(bytes < BYTES_PER_RESPONSE);
      lastRequestAt = nanoTime.getAsLong();
      return reply.build();
    }

    synchronized void free() {
      hasEnded = true;
      unpause();
      if (rows != null) {
        rows.close();
        rows = null;
      }
    }
  }
}
