package io.curvefs.metaserver.session;

import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import java.util.Collection;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** One recall of some inodes from all their holders. Not thread-safe. */
final class LeaseRecall {
  final long number;
  final Collection<FileKey> files;
  final CompletableFuture<@Nullable Void> done = new CompletableFuture<>();

  /** Number of holders that have not acknowledged the recall yet. */
  int left;

  final long began;

  /** When the oldest recall began that one of the holders had not acknowledged at the start. */
  long unansweredSince;

  /** When the last of the holders' leases expires, unless it is renewed. */
  long until;

  LeaseRecall(long number, Collection<FileKey> files, long now) {
    this.began = now;
    this.unansweredSince = now;
    this.until = now;
    this.number = number;
    this.files = files;
  }
}
