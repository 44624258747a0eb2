package io.curvefs.metaserver.session;

import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.proto.ChangeNotice;
import io.curvefs.proto.Watch;
import io.curvefs.slice.ContentChanges;
import io.curvefs.slice.FileSpans;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A session's watches, and the notices that it has not received, at most two for each file. Not
 * thread-safe.
 */
final class Watcher {
  private static final int NOTICES_PER_RESPONSE = 1000;
  private static final Watch EVERYTHING =
      Watch.newBuilder().setSpan(FileSpans.ALL).setGrowth(true).build();

  final Map<FileKey, Watch> narrowed = new HashMap<>();

  /** The number of each open that was notified of other updaters, and not called alone since. */
  final Map<FileKey, Long> warned = new HashMap<>();

  long heardAt;

  /** When the session last polled after a silence of a whole lease period. */
  long returnedAt;

  /** Completes the session's poll. */
  CompletableFuture<@Nullable Void> woken = new CompletableFuture<>();

  private final Map<FileKey, ChangeNotice> queued = new LinkedHashMap<>();

  /** The notices of the last response, which may have been lost. */
  private final Map<FileKey, ChangeNotice> sent = new LinkedHashMap<>();

  /** When the first sync of each notice that is queued or sent began. */
  private final Map<FileKey, Long> syncedAt = new HashMap<>();

  private long sentNumber;

  Watcher(long now) {
    heardAt = now;
    returnedAt = now;
  }

  Watch watchOf(FileKey file, long openNumber) {
    Watch watch = narrowed.get(file);
    return watch != null && watch.getOpenNumber() == openNumber ? watch : EVERYTHING;
  }

  /** Returns whether the session wants a notice of the file's next sync, and ends that request. */
  boolean takeSyncRequest(FileKey file) {
    Watch watch = narrowed.get(file);
    if (watch == null || !watch.getSync()) {
      return false;
    }
    narrowed.put(file, watch.toBuilder().clearSync().build());
    return true;
  }

  void add(FileKey file, ChangeNotice notice, long now) {
    if (notice.getSynced()) {
      syncedAt.putIfAbsent(file, now);
    }
    queued.merge(file, notice, ContentChanges::merge);
  }

  void onReceived(long number) {
    if (number == sentNumber) {
      sent.keySet().stream().filter(file -> !queued.containsKey(file)).forEach(syncedAt::remove);
      sent.clear();
    }
  }

  boolean hasNotices() {
    return hasQueued() || !sent.isEmpty();
  }

  boolean hasQueued() {
    return !queued.isEmpty();
  }

  /** Returns the notices for a response. Each has all changes of its file so far. */
  List<ChangeNotice> send(long number, long now) {
    for (Iterator<Map.Entry<FileKey, ChangeNotice>> all = queued.entrySet().iterator();
        all.hasNext(); ) {
      Map.Entry<FileKey, ChangeNotice> next = all.next();
      if (sent.size() < NOTICES_PER_RESPONSE || sent.containsKey(next.getKey())) {
        sent.merge(next.getKey(), next.getValue(), ContentChanges::merge);
        all.remove();
      }
    }
    sentNumber = number;
    List<ChangeNotice> notices = new ArrayList<>();
    sent.forEach((file, notice) -> notices.add(withSyncAge(notice, syncedAt.get(file), now)));
    return notices;
  }

  private static ChangeNotice withSyncAge(ChangeNotice notice, @Nullable Long since, long now) {
    return since == null || !notice.getSynced()
        ? notice
        : notice.toBuilder()
            .setSyncAgeMillis(TimeUnit.NANOSECONDS.toMillis(now - since) + 1)
            .build();
  }
}
