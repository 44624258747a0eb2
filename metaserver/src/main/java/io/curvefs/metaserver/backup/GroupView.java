package io.curvefs.metaserver.backup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.state.DataGroupStateMachine;
import io.curvefs.metaserver.state.InlineBlockRows;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.SplitKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.BackupRead;
import io.curvefs.proto.BackupReply;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.BackupStandby;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.PreparedTransaction;
import io.curvefs.proto.ResolveView;
import io.curvefs.proto.TransactionId;
import io.curvefs.runtime.rpc.NotLeaderException;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * One Raft group's rows in one view. On the leader, it pauses the group from its creation until
 * {@link #resume} or {@link #close}. A standby on a follower pauses nothing. Thread-safe; reads run
 * in parallel, and the last one frees a closed view.
 */
final class GroupView {
  /** A view that is not used for this long is released. */
  private static final Duration IDLE_MAX = Duration.ofMinutes(2);

  private static final int BYTES_PER_RESPONSE = 1 << 20;

  /** The log index appears only in the keys of garbage rows, which mounts do not read. */
  private static final long ANY_LOG_INDEX = 1;

  final BackupHold.Purpose purpose;
  final boolean isStandby;

  /** Completes once the rows are frozen. */
  final CompletableFuture<BackupReply> frozen = new CompletableFuture<>();

  private final RaftGroupReplica<?> raft;
  private final LongSupplier nanoTime;

  @GuardedBy("this")
  private boolean isPaused;

  @GuardedBy("this")
  private boolean isClosed;

  @GuardedBy("this")
  private int readers;

  @GuardedBy("this")
  private long expiresAt;

  /** The Raft term in which the rows were frozen. */
  @GuardedBy("this")
  private long term;

  @GuardedBy("this")
  private @Nullable RowSnapshot rows;

  /** The index of the last log entry in the rows; 0 until they are frozen. */
  @GuardedBy("this")
  private long frozenIndex;

  /** What mounts may read. Its overlay is never changed after it is assigned. */
  private volatile @Nullable NamespaceRows resolved;

  private GroupView(
      RaftGroupReplica<?> raft,
      BackupHold.Purpose purpose,
      boolean isStandby,
      Duration lifetime,
      LongSupplier nanoTime) {
    this.raft = raft;
    this.isStandby = isStandby;
    this.isPaused = !isStandby;
    this.purpose = purpose;
    this.nanoTime = nanoTime;
    this.expiresAt = nanoTime.getAsLong() + lifetime.toNanos();
  }

  static GroupView begin(
      RaftGroupReplica<?> raft,
      BackupHold.Purpose purpose,
      Duration pauseMax,
      LongSupplier nanoTime) {
    GroupView view = new GroupView(raft, purpose, /* isStandby= */ false, pauseMax, nanoTime);
    raft.pauseProposals()
        .whenComplete(
            (drained, failure) -> {
              try {
                view.frozen.complete(view.freeze());
              } catch (ErrorCodeException | NotLeaderException | RuntimeException e) {
                view.frozen.completeExceptionally(e);
                view.close();
              }
            });
    return view;
  }

  /** Freezes a follower's rows when it has applied the same entries as the leader's view. */
  static GroupView standBy(RaftGroupReplica<?> raft, BackupStandby standby, LongSupplier nanoTime) {
    GroupView view =
        new GroupView(raft, standby.getPurpose(), /* isStandby= */ true, IDLE_MAX, nanoTime);
    CompletableFuture<RowSnapshot> reached = raft.freezeRowsAt(standby.getAppliedIndex());
    view.frozen.whenComplete((reply, failure) -> reached.cancel(false));
    reached.whenComplete(
        (rows, failure) -> {
          if (failure == null) {
            view.adopt(rows, standby.getAppliedIndex());
            view.frozen.complete(BackupReply.getDefaultInstance());
          } else {
            view.close();
          }
        });
    return view;
  }

  private synchronized void adopt(RowSnapshot frozenRows, long index) {
    frozenIndex = index;
    rows = frozenRows;
    freeIfUnused();
  }

  static ErrorCodeException lost(RaftGroupId group) {
    return new ErrorCodeException(
        ErrorCode.WRONG_STATE,
        "group "
            + group
            + " timed out waiting for the backup or snapshot, or was restarted or moved: try again");
  }

  private synchronized BackupReply freeze() throws ErrorCodeException, NotLeaderException {
    if (isClosed) {
      throw lost(raft.id());
    }
    term = raft.leaderTerm();
    if (term < 0) {
      throw new NotLeaderException(null);
    }
    rows = purpose == BackupHold.Purpose.SNAPSHOT ? raft.freezeRowsForLookups() : raft.freezeRows();
    frozenIndex = rows.appliedIndex();
    return BackupReply.newBuilder()
        .setTerm(term)
        .setAppliedIndex(frozenIndex)
        .setEstimatedRows(raft.storeStats().rows())
        .build();
  }

  /**
   * Resumes the group. Fails if another server may have become leader, and changed rows, before all
   * groups were paused.
   *
   * @param appliedIndex see {@link #isAt}
   */
  CompletableFuture<BackupReply> resume(long appliedIndex) {
    return raft.readBarrier()
        .handle(
            (passed, failure) -> {
              synchronized (this) {
                if (failure != null
                    || isClosed
                    || raft.leaderTerm() != term
                    || !isAt(appliedIndex)) {
                  throw new CompletionException(lost(raft.id()));
                }
                unpause();
                renew();
                return BackupReply.getDefaultInstance();
              }
            });
  }

  /**
   * Whether these are the rows that the client means. A late copy of its HOLD creates another view
   * under the same number, with later rows, if the first view has ended.
   *
   * @param appliedIndex that of the response to HOLD; 0 if the request has none
   */
  @GuardedBy("this")
  private boolean isAt(long appliedIndex) {
    return appliedIndex == 0 || appliedIndex == frozenIndex;
  }

  @GuardedBy("this")
  private void unpause() {
    if (isPaused) {
      isPaused = false;
      raft.resumeProposals();
    }
  }

  synchronized void renew() {
    if (!isPaused) {
      expiresAt = nanoTime.getAsLong() + IDLE_MAX.toNanos();
    }
  }

  synchronized boolean isExpired() {
    return nanoTime.getAsLong() - expiresAt >= 0;
  }

  /** Runs a read, during which the rows stay allocated. */
  <T> T read(long appliedIndex, BackupService.Read<RowSnapshot, T> read) throws ErrorCodeException {
    RowSnapshot pinned;
    synchronized (this) {
      if (isClosed) {
        throw lost(raft.id());
      }
      renew();
      if (rows == null) {
        throw new ErrorCodeException(
            ErrorCode.BUSY, "this replica of group " + raft.id() + " is still catching up");
      }
      if (!isAt(appliedIndex)) {
        throw lost(raft.id());
      }
      pinned = rows;
      readers++;
    }
    try {
      return read.apply(pinned);
    } catch (IllegalStateException e) {
      if (pinned.isReadable()) {
        throw e;
      }
      throw lost(raft.id());
    } finally {
      synchronized (this) {
        readers--;
        freeIfUnused();
      }
    }
  }

  static BackupReply page(RowSnapshot rows, BackupRead read) throws ErrorCodeException {
    Comparator<ByteString> order = ByteString.unsignedLexicographicalComparator();
    List<ByteString> prefixes =
        read.getPrefixesCount() == 0
            ? List.of(ByteString.EMPTY)
            : read.getPrefixesList().stream().sorted(order).toList();
    BackupReply.Builder reply = BackupReply.newBuilder();
    ByteString after = read.getAfter();
    int room = BYTES_PER_RESPONSE;
    boolean hasForeignRows = rows.get(SplitKeys.foreignRowsMarker()) != null;
    for (ByteString prefix : prefixes) {
      boolean isAhead = after.isEmpty() || order.compare(prefix, after) > 0;
      boolean hasMore = isAhead || after.startsWith(prefix);
      byte[] start = isAhead ? null : after.toByteArray();
      // Usually one scan, because each seek reads a block of every level and backups bypass the
      // cache.
      while (room > 0 && hasMore) {
        hasMore = false;
        for (RowView.Row row : rows.scan(prefix.toByteArray(), start, Integer.MAX_VALUE, room)) {
          start = row.key();
          if (hasForeignRows && SplitKeys.isForeign(rows, start)) {
            hasMore = true; // the skipped row has used up room in the scan, but not in the reply
          } else {
            after = ByteString.copyFrom(start);
            reply.addRows(
                BackupRow.newBuilder().setKey(after).setValue(ByteString.copyFrom(row.value())));
            room -= start.length + row.value().length;
          }
        }
      }
    }
    return reply.setLast(room > 0).build();
  }

  /** Finishes the file system's prepared transactions in an overlay of the frozen rows. */
  BackupReply resolve(RowView frozenRows, ResolveView resolve) {
    WriteSet overlay = new WriteSet(frozenRows);
    Set<TransactionId> committed = Set.copyOf(resolve.getCommittedList());
    frozenRows.forEachRow(
        RowKeys.prepared(),
        row -> {
          PreparedTransaction part = row.parse(PreparedTransaction.parser());
          if (part.getFileSystem() == resolve.getFileSystem()) {
            LogEntry.Builder entry = LogEntry.newBuilder();
            entry
                .getFinishBuilder()
                .setId(part.getId())
                .setCommit(committed.contains(part.getId()));
            new DataGroupStateMachine().apply(entry.build(), ANY_LOG_INDEX, overlay);
          }
        });
    resolved = new NamespaceRows(overlay, resolve.getFileSystem());
    InlineBlockRows inline = new InlineBlockRows(overlay, resolve.getFileSystem());
    return BackupReply.newBuilder().setInlineBlocks(!inline.queuedAfter(0, 1).isEmpty()).build();
  }

  /** Returns the rows for use within {@link #read}. Fails unless the view is this file system's. */
  NamespaceRows namespace(int fileSystem) throws ErrorCodeException {
    NamespaceRows namespace = resolved;
    if (namespace == null || namespace.fileSystem() != fileSystem) {
      throw lost(raft.id());
    }
    return namespace;
  }

  void close() {
    synchronized (this) {
      isClosed = true;
      unpause();
      freeIfUnused();
    }
    frozen.completeExceptionally(lost(raft.id())); // no effect if the rows were frozen
  }

  @GuardedBy("this")
  private void freeIfUnused() {
    if (isClosed && readers == 0 && rows != null) {
      rows.close();
      rows = null;
    }
  }
}
