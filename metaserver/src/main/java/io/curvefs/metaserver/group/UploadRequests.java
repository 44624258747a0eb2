package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.proto.AwaitUploads;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;

/**
 * Tells write-back mounts which of their marks other mounts are waiting for, in one term. However
 * many readers repeat a request, its writer gets it at most once a second. Thread-safe.
 */
public final class UploadRequests {
  private static final long REPEAT_NANOS = Duration.ofSeconds(1).toNanos();

  private record Writer(int fileSystem, long id) {}

  private record Request(Writer writer, AwaitUploads.File file) {}

  private final LongSupplier nanoTime;

  /** When each recent request arrived, oldest first. */
  @GuardedBy("this")
  private final Map<Request, Long> recent = new LinkedHashMap<>();

  /** A subset of the recent requests. */
  @GuardedBy("this")
  private final Map<Writer, Set<AwaitUploads.File>> undelivered = new HashMap<>();

  @GuardedBy("this")
  private final Map<Writer, CompletableFuture<Boolean>> polls = new HashMap<>();

  UploadRequests(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  /** Records that a mount waits for a file's mark, of which the request has exactly one. */
  public void add(int fileSystem, AwaitUploads.File file) {
    Writer writer = new Writer(fileSystem, file.getMarks(0).getWriter());
    CompletableFuture<Boolean> poll;
    synchronized (this) {
      expire();
      if (recent.putIfAbsent(new Request(writer, file), nanoTime.getAsLong()) != null) {
        return;
      }
      undelivered.computeIfAbsent(writer, same -> new LinkedHashSet<>()).add(file);
      poll = polls.get(writer);
    }
    if (poll != null) {
      poll.complete(true);
    }
  }

  @GuardedBy("this")
  private void expire() {
    long now = nanoTime.getAsLong();
    for (Iterator<Map.Entry<Request, Long>> all = recent.entrySet().iterator(); all.hasNext(); ) {
      Map.Entry<Request, Long> oldest = all.next();
      if (now - oldest.getValue() < REPEAT_NANOS) {
        return;
      }
      Request request = oldest.getKey();
      all.remove();
      undelivered.computeIfPresent(
          request.writer,
          (same, files) -> files.remove(request.file) && files.isEmpty() ? null : files);
    }
  }

  /**
   * Returns a future that completes when one of the writers has a request. The caller must complete
   * it when it stops waiting, and then call {@link #take}.
   */
  public synchronized CompletableFuture<Boolean> await(int fileSystem, List<Long> writers) {
    CompletableFuture<Boolean> poll = new CompletableFuture<>();
    for (long id : writers) {
      Writer writer = new Writer(fileSystem, id);
      polls.put(writer, poll);
      if (undelivered.containsKey(writer)) {
        poll.complete(true);
      }
    }
    return poll;
  }

  /** Ends a poll, and removes and returns its writers' requests. */
  public synchronized List<AwaitUploads.File> take(
      int fileSystem, List<Long> writers, CompletableFuture<Boolean> poll) {
    List<AwaitUploads.File> files = new ArrayList<>();
    for (long id : writers) {
      Writer writer = new Writer(fileSystem, id);
      // A retry may have replaced the poll, whose reply then has no receiver.
      if (polls.remove(writer, poll) && undelivered.containsKey(writer)) {
        files.addAll(undelivered.remove(writer));
      }
    }
    return files;
  }
}
