package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MutateRequest;
import io.curvefs.runtime.time.HostClock;
import io.curvefs.slice.AppendPlacement;
import io.curvefs.slice.ChunkLayout;
import java.time.Duration;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Logs a warning when a commit overwrites what another session has just appended. Thread-safe. */
public final class RecentAppends {
  private static final Logger log = LoggerFactory.getLogger(RecentAppends.class);
  private static final int FILES_MAX = 10_000;
  private static final Duration IDLE_MAX = Duration.ofMinutes(1);
  private static final int SEVERAL_SESSIONS = 0;

  private final HostClock clock;

  /** Least recently appended to first. */
  @GuardedBy("this")
  private final Map<FileKey, Appended> files = new LinkedHashMap<>();

  /** The range that appends have filled since the last pause. */
  private static final class Appended {
    long begin;
    long end;
    int session;
    long lastNanos;
    boolean hasWarned;
  }

  RecentAppends(HostClock clock) {
    this.clock = clock;
  }

  /** Call it once for each applied request, with the inode in its response. */
  public void onApplied(MutateRequest request, Inode after) {
    if (request.hasCommit() || request.getSetAttributes().hasLength()) {
      FileKey file = new FileKey(request.getTarget().getFileSystem(), new InodeId(after.getId()));
      record(file, request, after.getLength());
    }
  }

  private synchronized void record(FileKey file, MutateRequest request, long length) {
    long now = clock.nanoTime();
    for (Iterator<Appended> oldest = files.values().iterator(); oldest.hasNext(); oldest.remove()) {
      if (now - oldest.next().lastNanos < IDLE_MAX.toNanos() && files.size() < FILES_MAX) {
        break;
      }
    }
    int session = request.getTarget().getSession();
    CommitExtents commit = request.getCommit();
    if (!request.hasCommit()) {
      files.remove(file);
    } else if (commit.getAppend()) {
      Appended range = files.remove(file);
      if (range == null) {
        range = new Appended();
        range.begin = AppendPlacement.offset(commit, length);
        range.session = session;
      }
      range.end = length;
      range.session = range.session == session ? session : SEVERAL_SESSIONS;
      range.lastNanos = now;
      files.put(file, range);
    } else {
      warnIfOverwritten(file, files.get(file), commit, session);
    }
  }

  private static void warnIfOverwritten(
      FileKey file, @Nullable Appended range, CommitExtents commit, int session) {
    if (range != null && !range.hasWarned && range.session != session && overlaps(commit, range)) {
      range.hasWarned = true;
      log.warn(
          "session {} has overwritten data that another host appended to inode {} of file system {}"
              + " ('find MOUNTPOINT -inum {}' prints its path): append only with O_APPEND, and upgrade any mounts of 0.9",
          session,
          file.inode(),
          file.fileSystem(),
          file.inode());
    }
  }

  private static boolean overlaps(CommitExtents commit, Appended range) {
    for (ChunkExtents chunk : commit.getChunksList()) {
      for (Extent extent : chunk.getExtentsList()) {
        long begin = (long) chunk.getIndex() * ChunkLayout.CHUNK_BYTES + extent.getChunkOffset();
        if (extent.getSlice() != 0
            && begin < range.end
            && range.begin < begin + extent.getLength()) {
          return true;
        }
      }
    }
    return false;
  }
}
