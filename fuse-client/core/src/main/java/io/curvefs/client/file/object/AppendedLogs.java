package io.curvefs.client.file.object;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtentsOrBuilder;
import io.curvefs.proto.Extent;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.InlineBlocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * Recognizes the files to which this mount keeps appending small amounts, whether they stay open or
 * are reopened for each line. The metaserver defers the upload of such a log's inline blocks, and
 * {@link TailMerger} uploads them as one object before that deferral ends. Thread-safe.
 *
 * <p>A wrong or forgotten record costs only PUTs, because the metaserver uploads every block that
 * is not merged in time.
 */
final class AppendedLogs {
  /** A file is a log after this many small commits in a row that have each extended it. */
  private static final int APPENDS_MIN = 3;

  /** A log is remembered through the pauses of a job that writes several lines for each epoch. */
  private static final Duration IDLE_MAX = Duration.ofMinutes(10);

  private static final int LOGS_MAX = 4096;

  private final LongSupplier nanoTime;

  /** The least recently extended log comes first. */
  @GuardedBy("this")
  private final Map<InodeId, Log> logs = new LinkedHashMap<>();

  private static final class Log {
    FileExtentCache chunks;
    int appends;
    long end;
    long appendedAt;

    /** The file offset of the oldest deferred block, or -1 if there is none. */
    long deferredFrom = -1;

    long deferredAt;

    Log(FileExtentCache chunks) {
      this.chunks = chunks;
    }
  }

  /** The end of a log, from the file offset of its oldest deferred block. */
  record Tail(InodeId inode, FileExtentCache chunks, long from) {}

  AppendedLogs(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  synchronized boolean contains(InodeId inode) {
    Log log = logs.get(inode);
    return log != null && log.appends >= APPENDS_MIN;
  }

  /** Whether a commit carries the next lines of a log. */
  synchronized boolean isContinuedBy(CommitExtentsOrBuilder commit) {
    Log log = logs.get(new InodeId(commit.getInode()));
    return log != null
        && log.appends >= APPENDS_MIN
        && commit.getInlineBlocksCount() > 0
        && follows(log, commit, bytesOf(commit));
  }

  private static boolean follows(Log log, CommitExtentsOrBuilder commit, long bytes) {
    return commit.getAppend() || commit.getLength() - bytes == log.end;
  }

  private static long bytesOf(CommitExtentsOrBuilder commit) {
    long bytes = 0;
    for (ChunkExtents chunk : commit.getChunksList()) {
      for (Extent extent : chunk.getExtentsList()) {
        bytes += extent.getLength();
      }
    }
    return bytes;
  }

  /** Records a commit of any file. */
  synchronized void onCommitted(
      CommitExtentsOrBuilder commit, Attributes after, FileExtentCache chunks) {
    boolean isDeferred = isContinuedBy(commit);
    long bytes = bytesOf(commit);
    long start = after.length() - bytes;
    boolean isSmallAppend =
        bytes <= InlineBlocks.COMMIT_BYTES_MAX
            && start > 0
            && (commit.getAppend() || commit.getLength() == after.length());
    Log known = logs.get(after.id());
    if (!isSmallAppend) {
      if (known != null) {
        known.appends = 0; // its deferred blocks are still merged
      }
      return;
    }
    Log log = known == null ? new Log(chunks) : known;
    log.appends = follows(log, commit, bytes) ? Math.min(log.appends + 1, APPENDS_MIN) : 1;
    log.chunks = chunks;
    log.end = after.length();
    log.appendedAt = nanoTime.getAsLong();
    if (isDeferred) {
      onDeferred(log, start);
    }
    logs.remove(after.id());
    logs.put(after.id(), log);
    if (logs.size() > LOGS_MAX) {
      logs.remove(logs.keySet().iterator().next());
    }
  }

  /** Records that a merge has made a deferred block of a log's data from an offset on. */
  synchronized void onMerged(InodeId inode, int chunk, int chunkOffset) {
    Log log = logs.get(inode);
    if (log != null) {
      onDeferred(log, (long) chunk * ChunkLayout.CHUNK_BYTES + chunkOffset);
    }
  }

  private void onDeferred(Log log, long offset) {
    if (log.deferredFrom < 0) {
      log.deferredAt = nanoTime.getAsLong();
      log.deferredFrom = offset;
    }
    log.deferredFrom = Math.min(log.deferredFrom, offset);
  }

  /** Returns, and forgets, at most the given number of tails that have reached an age. */
  synchronized List<Tail> takeDue(Duration age, int max) {
    long now = nanoTime.getAsLong();
    List<Tail> due = new ArrayList<>();
    for (Iterator<Map.Entry<InodeId, Log>> all = logs.entrySet().iterator(); all.hasNext(); ) {
      Map.Entry<InodeId, Log> entry = all.next();
      Log log = entry.getValue();
      if (now - log.appendedAt > IDLE_MAX.toNanos()) {
        all.remove();
      } else if (log.deferredFrom >= 0
          && now - log.deferredAt >= age.toNanos()
          && due.size() < max) {
        due.add(new Tail(entry.getKey(), log.chunks, log.deferredFrom));
        log.deferredFrom = -1;
      }
    }
    return due;
  }
}
