package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.session.RecentReads;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.RecordReads;
import io.curvefs.proto.RecordedReads;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * Gathers the reads that all mounts report in one leader term into few log entries. A file is in at
 * most one batch, and one batch is in the log at a time, so other changes never queue behind more
 * than that. Never blocks. Thread-safe.
 */
public final class ReadBatcher {
  private static final int FILES_PER_ENTRY = 1024;
  private static final int WAITING_FILES_MAX = 1 << 18;

  /** How long a batch that is not full waits for other reports. */
  private static final Duration GATHER_TIME = Duration.ofSeconds(1);

  private final Scheduler scheduler;
  private final InodeVersionReader versions;
  private final RecentReads recent;

  @GuardedBy("this")
  private final Map<FileKey, Batch> waiting = new HashMap<>();

  /** The batch that takes further files, by file system. */
  @GuardedBy("this")
  private final Map<Integer, Batch> open = new HashMap<>();

  /** Completes when the last batch that was closed has ended. Never fails. */
  @GuardedBy("this")
  private CompletableFuture<?> last = CompletableFuture.completedFuture(true);

  private static final class Batch {
    final int fileSystem;
    final Function<LogEntry, CompletableFuture<Outcome>> log;
    final List<Long> inodes = new ArrayList<>();
    final CompletableFuture<Timestamp> recorded = new CompletableFuture<>();

    Batch(int fileSystem, Function<LogEntry, CompletableFuture<Outcome>> log) {
      this.fileSystem = fileSystem;
      this.log = log;
    }
  }

  ReadBatcher(Scheduler scheduler, InodeVersionReader versions, RecentReads recent) {
    this.scheduler = scheduler;
    this.versions = versions;
    this.recent = recent;
  }

  /**
   * Records reads of files, and returns their access times once they are durable.
   *
   * @param log proposes an entry in this term
   */
  public synchronized CompletableFuture<List<RecordedReads>> add(
      int fileSystem, List<Long> inodes, Function<LogEntry, CompletableFuture<Outcome>> log) {
    if (waiting.size() + inodes.size() > WAITING_FILES_MAX) {
      return RpcErrors.failed(RpcErrors.overloaded());
    }
    Map<Batch, List<Long>> byBatch = new LinkedHashMap<>();
    for (long inode : inodes) {
      FileKey file = new FileKey(fileSystem, new InodeId(inode));
      Batch batch = waiting.get(file);
      if (batch == null) {
        batch = open.computeIfAbsent(fileSystem, id -> begin(id, log));
        batch.inodes.add(inode);
        waiting.put(file, batch);
        if (batch.inodes.size() == FILES_PER_ENTRY) {
          close(batch);
        }
      }
      byBatch.computeIfAbsent(batch, same -> new ArrayList<>()).add(inode);
    }
    CompletableFuture<List<RecordedReads>> all =
        CompletableFuture.completedFuture(new ArrayList<>());
    for (Map.Entry<Batch, List<Long>> part : byBatch.entrySet()) {
      all =
          all.thenCombine(
              part.getKey().recorded,
              (reads, time) -> {
                reads.add(AccessTimes.encode(time, part.getValue()));
                return reads;
              });
    }
    return all;
  }

  private Batch begin(int fileSystem, Function<LogEntry, CompletableFuture<Outcome>> log) {
    Batch batch = new Batch(fileSystem, log);
    scheduler.after(GATHER_TIME).execute(() -> close(batch));
    return batch;
  }

  private synchronized void close(Batch batch) {
    if (open.remove(batch.fileSystem, batch)) {
      last =
          last.thenComposeAsync(ended -> propose(batch), scheduler.after(Duration.ZERO))
              .handle(
                  (time, failure) -> {
                    forget(batch);
                    return failure == null
                        ? batch.recorded.complete(time)
                        : batch.recorded.completeExceptionally(failure);
                  });
    }
  }

  private CompletableFuture<Timestamp> propose(Batch batch) {
    List<Long> inodes = batch.inodes.stream().sorted().toList();
    Timestamp time = scheduler.now();
    RecordReads.Builder reads =
        RecordReads.newBuilder().setFileSystem(batch.fileSystem).addAllInodes(inodes);
    return batch
        .log
        .apply(LogEntry.newBuilder().setTime(time).setRecordReads(reads).build())
        .thenApply(
            applied -> {
              inodes.forEach(inode -> versions.forget(batch.fileSystem, inode));
              recent.add(batch.fileSystem, time, inodes);
              return time;
            });
  }

  private synchronized void forget(Batch batch) {
    batch.inodes.forEach(
        inode -> waiting.remove(new FileKey(batch.fileSystem, new InodeId(inode))));
  }
}
