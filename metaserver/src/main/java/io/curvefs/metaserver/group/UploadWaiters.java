package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.proto.Inode;
import io.curvefs.proto.JournalMark;
import io.curvefs.slice.PendingWrites;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/** The requests that wait for the pending marks of files, in one term. Thread-safe. */
public final class UploadWaiters {
  private record Waiter(CompletableFuture<Boolean> settled, List<JournalMark> marks) {}

  @GuardedBy("this")
  private final Map<FileKey, Set<Waiter>> waiters = new HashMap<>();

  /**
   * Returns a future that completes when {@link #onChanged} sees the marks settled. The caller must
   * complete it when it stops waiting.
   */
  public CompletableFuture<Boolean> add(FileKey file, List<JournalMark> marks) {
    Waiter waiter = new Waiter(new CompletableFuture<>(), marks);
    synchronized (this) {
      waiters.computeIfAbsent(file, key -> new LinkedHashSet<>()).add(waiter);
    }
    var unused = waiter.settled.whenComplete((done, failure) -> remove(file, waiter));
    return waiter.settled;
  }

  private synchronized void remove(FileKey file, Waiter waiter) {
    waiters.computeIfPresent(
        file,
        (key, all) -> {
          all.remove(waiter);
          return all.isEmpty() ? null : all;
        });
  }

  /** Completes the waiters that need nothing more of the file as it is now. */
  public void onChanged(int fileSystem, Inode inode) {
    List<Waiter> all;
    synchronized (this) {
      FileKey file = new FileKey(fileSystem, new InodeId(inode.getId()));
      all = List.copyOf(waiters.getOrDefault(file, Set.of()));
    }
    for (Waiter waiter : all) {
      if (PendingWrites.outstanding(inode, waiter.marks).isEmpty()) {
        waiter.settled.complete(true);
      }
    }
  }
}
