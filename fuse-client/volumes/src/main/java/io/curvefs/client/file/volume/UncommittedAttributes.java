package io.curvefs.client.file.volume;

import io.curvefs.client.file.AttributesToCommit;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.WallClock;

/**
 * The times and attribute changes that the next commit of a file on volumes carries. Not
 * thread-safe.
 */
final class UncommittedAttributes {
  private final WallClock clock;
  private Timestamp mtime = Timestamp.getDefaultInstance();

  /** The time of the last write or deferred change. */
  private Timestamp changed = Timestamp.getDefaultInstance();

  /** Non-empty only while there is uncommitted data. */
  private final AttributesToCommit deferred = new AttributesToCommit();

  record Snapshot(Timestamp mtime, Timestamp changed, SetAttributes deferred) {}

  UncommittedAttributes(WallClock clock) {
    this.clock = clock;
  }

  void onWritten() {
    changed = clock.now();
    mtime = changed;
  }

  void defer(SetAttributes.Builder set) {
    changed = clock.now();
    mtime = set.hasMtime() ? set.getMtime() : mtime;
    deferred.add(set.build());
  }

  boolean hasDeferred() {
    return !deferred.isEmpty();
  }

  Snapshot get() {
    return new Snapshot(mtime, changed, deferred.get());
  }

  void onCommitted(SetAttributes sent) {
    deferred.committed(sent);
  }

  void onDropped() {
    deferred.clear();
  }
}
