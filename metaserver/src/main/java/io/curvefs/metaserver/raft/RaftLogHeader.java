package io.curvefs.metaserver.raft;

import io.curvefs.id.RaftGroupId;
import java.nio.ByteBuffer;

/**
 * The header of one log in the shared log store.
 *
 * @param group the group that owns the log
 * @param first the index of the log's first entry
 */
record RaftLogHeader(RaftGroupId group, long first) {
  RaftLogHeader {
    if (first < 1) {
      throw new IllegalArgumentException("a log cannot begin at " + first);
    }
  }

  static RaftLogHeader parse(byte[] stored) {
    ByteBuffer bytes = ByteBuffer.wrap(stored);
    return new RaftLogHeader(new RaftGroupId(bytes.getInt()), bytes.getLong());
  }

  byte[] bytes() {
    return ByteBuffer.allocate(Integer.BYTES + Long.BYTES)
        .putInt(group.value())
        .putLong(first)
        .array();
  }
}
