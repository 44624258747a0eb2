package io.curvefs.metaserver.raft;

import io.curvefs.id.GroupId;
import java.nio.ByteBuffer;

/**
 * What the store of all logs knows of one.
 *
 * @param group whose it is
 * @param first index from which on it has entries
 */
record LogHead(GroupId group, long first) {
  LogHead {
    if (first < 1) {
      throw new IllegalArgumentException("a log cannot begin at " + first);
    }
  }

  static LogHead parse(byte[] stored) {
    ByteBuffer bytes = ByteBuffer.wrap(stored);
    return new LogHead(new GroupId(bytes.getInt()), bytes.getLong());
  }

  byte[] bytes() {
    return ByteBuffer.allocate(Integer.BYTES + Long.BYTES)
        .putInt(group.value())
        .putLong(first)
        .array();
  }
}
