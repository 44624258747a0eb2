package io.curvefs.metaserver.history;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.objectstore.BucketOwnership;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.HistoryPosition;
import io.curvefs.proto.HistoryRecord;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the positions of a file system's Raft groups in the heartbeat object of its bucket, and
 * stops a server whose cluster has lost them. Thread-safe.
 *
 * <p>Invariant: <b>until it has compared the record with its cluster, a server that has started
 * neither replaces it nor deletes an object.</b> Sessions and mutations wait for the comparison
 * too, but at most {@link #START_WAIT}.
 */
public final class BucketWitness {
  private static final Logger log = LoggerFactory.getLogger(BucketWitness.class);

  /** An outage of the object store must not keep the metadata unavailable. */
  static final Duration START_WAIT = Duration.ofSeconds(5);

  private static final byte VERSION = 1;
  private static final int FORMER_ERAS_MAX = 64;

  /** The server's access to its cluster and buckets. Concurrent and repeatable: yes. */
  public interface Sources {
    BucketOwnership bucket(FileSystem fileSystem) throws IOException;

    /** Returns the row with every change that was committed before the call. Blocks. */
    FileSystem latest(FileSystem fileSystem) throws IOException;

    /** Returns a group's position. Fails with HISTORY_LOST unless the given one is in its past. */
    CompletableFuture<HistoryPosition> advance(HistoryPosition seen);
  }

  private final Sources sources;
  private final Scheduler scheduler;
  private final Executor calls;
  private final Consumer<String> onRollback;
  private final Map<Integer, HistoryRecord> records = new ConcurrentHashMap<>();

  /** The file systems that existed at the start, until their records have passed. */
  private final Set<Integer> unverified = ConcurrentHashMap.newKeySet();

  private final AtomicBoolean isStarting = new AtomicBoolean();
  private final AtomicInteger sessionFloor = new AtomicInteger();
  private final CompletableFuture<Boolean> startWait = new CompletableFuture<>();
  private volatile boolean isStarted;
  private volatile boolean isRolledBack;

  /**
   * @param calls runs one blocking call for each file system
   * @param onRollback gets the evidence, and must stop the server
   */
  public BucketWitness(
      Sources sources, Scheduler scheduler, Executor calls, Consumer<String> onRollback) {
    this.sources = sources;
    this.scheduler = scheduler;
    this.calls = calls;
    this.onRollback = onRollback;
  }

  /** Begins to compare the records of the file systems that own a bucket. Idempotent. */
  public void start(Collection<FileSystem> fileSystems) {
    if (isStarting.getAndSet(true)) {
      return;
    }
    fileSystems.forEach(fileSystem -> unverified.add(fileSystem.getId()));
    isStarted = true;
    var unused =
        CompletableFuture.allOf(
                fileSystems.stream()
                    .map(one -> CompletableFuture.runAsync(() -> verifyAtStart(one), calls))
                    .toArray(CompletableFuture<?>[]::new))
            .whenComplete((done, failure) -> startWait.complete(true));
    if (!startWait.isDone()) {
      scheduler.completeOnTimeout(startWait, true, START_WAIT);
    }
  }

  private void verifyAtStart(FileSystem fileSystem) {
    try {
      verified(fileSystem);
    } catch (IOException e) {
      if (!isRolledBack) {
        log.info(
            "file system '{}' will be compared with its bucket later: {}",
            fileSystem.getName(),
            e.getMessage());
      }
    }
  }

  /** Whether the server may open sessions and change files. */
  public boolean mayServe() {
    return startWait.isDone() && !isRolledBack;
  }

  /** Returns a number above the session ids that the buckets know of, in any era. */
  public int sessionFloor() {
    return sessionFloor.get();
  }

  /** Returns the row, once its record has been compared. Blocks unless that has been done. */
  @CanIgnoreReturnValue
  public FileSystem verified(FileSystem fileSystem) throws IOException {
    if (!isStarted || isRolledBack || unverified.contains(fileSystem.getId())) {
      refresh(fileSystem);
      if (!isStarted || isRolledBack || unverified.contains(fileSystem.getId())) {
        throw new ErrorCodeException(
            ErrorCode.BUSY, "the metadata has not been compared with the bucket yet");
      }
    }
    return fileSystem;
  }

  /** Returns the content of a file system's next heartbeat. Blocks. */
  public ByteBuffer nextHeartbeat(FileSystem fileSystem, int nextSession) throws IOException {
    HistoryRecord.Builder record = advance(fileSystem, stored(fileSystem)).toBuilder();
    byte[] message =
        record.setNextSession(Math.max(record.getNextSession(), nextSession)).build().toByteArray();
    return ByteBuffer.allocate(1 + message.length).put(VERSION).put(message).flip();
  }

  private void refresh(FileSystem fileSystem) throws IOException {
    HistoryRecord stored = stored(fileSystem);
    if (stored.equals(HistoryRecord.getDefaultInstance())) {
      unverified.remove(fileSystem.getId());
    } else {
      var unused = advance(fileSystem, stored);
    }
  }

  private HistoryRecord stored(FileSystem fileSystem) throws IOException {
    HistoryRecord known = records.get(fileSystem.getId());
    if (known != null) {
      return known;
    }
    ByteBuffer content = sources.bucket(fileSystem).readHeartbeat();
    HistoryRecord found =
        content.hasRemaining() && content.get() == VERSION
            ? HistoryRecord.parseFrom(content)
            : HistoryRecord.getDefaultInstance();
    sessionFloor.accumulateAndGet(found.getNextSession(), Math::max);
    return found;
  }

  /**
   * Returns the record of the present. A group that does not respond keeps its position.
   *
   * @throws IOException also if the cluster is behind the given record
   */
  private HistoryRecord advance(FileSystem outdated, HistoryRecord before) throws IOException {
    FileSystem fileSystem = sources.latest(outdated); // so it is not older than the record
    HistoryRecord.Builder record = inEraOf(fileSystem, before);
    Map<Integer, HistoryPosition> positions = new TreeMap<>();
    positions.put(0, HistoryPosition.getDefaultInstance());
    for (int group : fileSystem.getPartitionGroupsList()) {
      positions.put(group, HistoryPosition.newBuilder().setGroup(group).build());
    }
    record.getPositionsList().forEach(seen -> positions.replace(seen.getGroup(), seen));
    Map<Integer, CompletableFuture<HistoryPosition>> replies = new LinkedHashMap<>();
    positions.forEach((group, seen) -> replies.put(group, sources.advance(seen)));
    boolean isComplete = true;
    for (Map.Entry<Integer, CompletableFuture<HistoryPosition>> reply : replies.entrySet()) {
      try {
        HistoryPosition now = scheduler.join(reply.getValue());
        if (now.getIndex() > 0) {
          positions.put(reply.getKey(), now);
        }
      } catch (CompletionException e) {
        if (RpcErrors.hasCode(e, ErrorCode.HISTORY_LOST)) {
          throw rolledBack(fileSystem, String.valueOf(RpcErrors.unwrap(e).getMessage()));
        }
        isComplete &= Objects.requireNonNull(positions.get(reply.getKey())).getIndex() == 0;
      }
    }
    HistoryRecord next = record.clearPositions().addAllPositions(positions.values()).build();
    records.put(fileSystem.getId(), next);
    if (isComplete) {
      unverified.remove(fileSystem.getId());
    }
    return next;
  }

  /** A restore or rebuild has accepted the loss of the positions of all earlier eras. */
  private HistoryRecord.Builder inEraOf(FileSystem fileSystem, HistoryRecord before)
      throws IOException {
    long era = fileSystem.getRestoredMillis();
    long recorded = before.getRestoredMillis();
    if (era == recorded && era != PendingWrites.NOT_MOUNTED_YET) {
      return before.toBuilder();
    }
    if (era == 0 || before.getFormerErasList().contains(era)) {
      throw rolledBack(fileSystem, "it has been restored or rebuilt since this state");
    }
    List<Long> former = new ArrayList<>(before.getFormerErasList());
    if (recorded != 0 && recorded != PendingWrites.NOT_MOUNTED_YET) {
      former.add(recorded);
    }
    return HistoryRecord.newBuilder()
        .setRestoredMillis(era)
        .addAllFormerEras(
            former.subList(Math.max(0, former.size() - FORMER_ERAS_MAX), former.size()))
        .setNextSession(before.getNextSession());
  }

  private IOException rolledBack(FileSystem fileSystem, String evidence) {
    String problem =
        "the bucket of '%s' shows that the metadata has returned to an earlier state (%s)"
            .formatted(fileSystem.getName(), evidence);
    if (!isRolledBack) {
      isRolledBack = true;
      onRollback.accept(problem);
    }
    return new ErrorCodeException(ErrorCode.BUSY, problem);
  }
}
