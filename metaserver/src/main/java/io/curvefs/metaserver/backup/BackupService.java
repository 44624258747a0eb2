package io.curvefs.metaserver.backup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.metaserver.raft.RaftGroup;
import io.curvefs.metaserver.store.StateStore.FrozenRows;
import io.curvefs.metaserver.store.View.Row;
import io.curvefs.proto.BackupReply;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.ServerInfo;
import io.curvefs.rpc.NotLeaderException;
import java.time.Duration;
import java.util.List;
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

  private static final int ROWS_PER_SCAN = 100;
  private static final int BYTES_PER_ANSWER = 1 << 20;
  private static final byte[] ALL = new byte[0];
  private static final Logger log = LoggerFactory.getLogger(BackupService.class);

  private final ServerInfo self;
  private final Function<GroupId, @Nullable RaftGroup<?>> groups;
  private final Executor readers;
  private final LongSupplier nanoTime;
  private final ScheduledExecutorService timer;
  private final Map<GroupId, Cut> cuts = new ConcurrentHashMap<>();

  /**
   * Creates the service.
   *
   * @param readers runs row scans
   * @param nanoTime the monotonic clock
   * @param timer shut down when this service is closed
   */
  public BackupService(
      ServerInfo self,
      Function<GroupId, @Nullable RaftGroup<?>> groups,
      Executor readers,
      LongSupplier nanoTime,
      ScheduledExecutorService timer) {
    this.self = self;
    this.groups = groups;
    this.readers = readers;
    this.nanoTime = nanoTime;
    this.timer = timer;
    timer.scheduleWithFixedDelay(this::look, 1, 1, TimeUnit.SECONDS);
  }

  public CompletableFuture<BackupReply> handle(BackupRequest request) {
    GroupId group = new GroupId(request.getGroup());
    try {
      return switch (request.getKindCase()) {
        case HOLD -> hold(group, request.getNumber()).frozen;
        case GO_ON -> find(group, request.getNumber()).goOn();
        case READ -> {
          Cut cut = find(group, request.getNumber());
          byte[] after = request.getRead().getAfter().toByteArray();
          yield CompletableFuture.supplyAsync(() -> cut.read(after), readers);
        }
        case DONE -> {
          end(find(group, request.getNumber()));
          yield CompletableFuture.completedFuture(BackupReply.getDefaultInstance());
        }
        case KIND_NOT_SET ->
            throw new RefusedException(
                Refusal.BAD_REQUEST, "this metaserver does not support the request: upgrade it");
      };
    } catch (RefusedException | NotLeaderException e) {
      return CompletableFuture.failedFuture(e);
    }
  }

  private Cut hold(GroupId group, long number) throws RefusedException, NotLeaderException {
    RaftGroup<?> raft = groups.apply(group);
    if (raft == null || raft.ledTerm() < 0) {
      throw new NotLeaderException(null);
    }
    Cut fresh = new Cut(group, number, raft);
    Cut present = cuts.putIfAbsent(group, fresh);
    if (present == null) {
      fresh.begin();
      return fresh;
    }
    if (present.number != number) {
      throw new RefusedException(
          Refusal.IN_USE,
          "another 'curvefs backup' is running, or was killed less than two minutes ago");
    }
    return present; // retried request
  }

  private Cut find(GroupId group, long number) throws RefusedException {
    Cut cut = cuts.get(group);
    if (cut == null || cut.number != number) {
      throw gone(group);
    }
    return cut;
  }

  private static RefusedException gone(GroupId group) {
    return new RefusedException(
        Refusal.WRONG_STATE,
        "group " + group + " timed out waiting for the backup: run the backup again");
  }

  private void end(Cut cut) {
    cut.free(); // first, because the next backup pauses the same group
    cuts.remove(cut.group, cut);
    // no effect if the snapshot was already taken
    cut.frozen.completeExceptionally(gone(cut.group));
  }

  private void look() {
    for (Cut cut : cuts.values()) {
      if (cut.isLate()) {
        log.warn("backup of group {} abandoned: its client has stopped reading", cut.group);
        end(cut);
      }
    }
  }

  @Override
  public void close() {
    timer.shutdownNow();
    cuts.values().forEach(this::end);
  }

  /** The snapshot of one Raft group for one backup. */
  private final class Cut {
    final GroupId group;
    final long number;
    final CompletableFuture<BackupReply> frozen = new CompletableFuture<>();
    private final RaftGroup<?> raft;

    @GuardedBy("this")
    private boolean isHeld = true;

    @GuardedBy("this")
    private boolean hasEnded;

    @GuardedBy("this")
    private long askedAt = nanoTime.getAsLong();

    /** The Raft term in which the snapshot was taken. */
    @GuardedBy("this")
    private long term;

    @GuardedBy("this")
    private @Nullable FrozenRows rows;

    Cut(GroupId group, long number, RaftGroup<?> raft) {
      this.group = group;
      this.number = number;
      this.raft = raft;
    }

    void begin() {
      raft.hold()
          .whenComplete(
              (drained, failure) -> {
                try {
                  frozen.complete(freeze());
                } catch (RefusedException | NotLeaderException | RuntimeException e) {
                  frozen.completeExceptionally(e);
                  end(this);
                }
              });
    }

    private synchronized BackupReply freeze() throws RefusedException, NotLeaderException {
      if (hasEnded) {
        throw gone(group);
      }
      term = raft.ledTerm();
      if (term < 0) {
        throw new NotLeaderException(null);
      }
      rows = raft.freezeRows();
      return BackupReply.newBuilder()
          .setServer(self)
          .setTerm(term)
          .setRowsAbout(raft.figures().rows())
          .build();
    }

    /**
     * Resumes the group. Fails if another server may have become leader, and changed rows, before
     * all groups were paused.
     */
    CompletableFuture<BackupReply> goOn() {
      return raft.readBarrier()
          .thenCompose(
              passed -> {
                synchronized (this) {
                  if (hasEnded || raft.ledTerm() != term) {
                    return CompletableFuture.failedFuture(gone(group));
                  }
                  askedAt = nanoTime.getAsLong();
                  letGo();
                  return CompletableFuture.completedFuture(BackupReply.getDefaultInstance());
                }
              });
    }

    @GuardedBy("this")
    private void letGo() {
      if (isHeld) {
        isHeld = false;
        raft.goOn();
      }
    }

    synchronized boolean isLate() {
      Duration bound = isHeld ? HELD_MAX : IDLE_MAX;
      return nanoTime.getAsLong() - askedAt > bound.toNanos();
    }

    synchronized BackupReply read(byte[] from) {
      if (rows == null) {
        throw new CompletionException(gone(group));
      }
      BackupReply.Builder reply = BackupReply.newBuilder();
      byte[] after = from.length == 0 ? null : from;
      int bytes = 0;
      while (bytes < BYTES_PER_ANSWER && !reply.getLast()) {
        List<Row> some = rows.scan(ALL, after, ROWS_PER_SCAN);
        for (Row row : some) {
          reply.addRows(
              BackupRow.newBuilder()
                  .setKey(ByteString.copyFrom(row.key()))
                  .setValue(ByteString.copyFrom(row.value())));
          bytes += row.key().length + row.value().length;
          after = row.key();
        }
        reply.setLast(some.size() < ROWS_PER_SCAN);
      }
      askedAt = nanoTime.getAsLong();
      return reply.build();
    }

    synchronized void free() {
      hasEnded = true;
      letGo();
      if (rows != null) {
        rows.close();
        rows = null;
      }
    }
  }
}
