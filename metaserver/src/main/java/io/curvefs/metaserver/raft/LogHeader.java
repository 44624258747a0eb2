package io.curvefs.metaserver.raft;

import io.curvefs.id.GroupId;
import java.nio.ByteBuffer;

/**
 * The header of one log in the shared log store.
 *
 * @param group the group that owns the log
 * @param first the index of the log's first entry
 */
record LogHeader(GroupId group, long first) {
  LogHeader {
    if (first < 1) {
      throw new IllegalArgumentException("a log cannot begin at " + first);
    }
  }

  static LogHeader parse(byte[] stored) {
    ByteBuffer bytes = ByteBuffer.wrap(stored);
    return new LogHeader(new GroupId(bytes.getInt()), bytes.getLong());
  }

  byte[] bytes() {
    return ByteBuffer.allocate(Integer.BYTES + Long.BYTES)
        .putInt(group.value())
        .putLong(first)
        .array();
  }
}
