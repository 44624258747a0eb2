package io.curvefs.metaserver.coordinator.backup;

import io.curvefs.proto.FileSystem;
import java.io.IOException;
import java.nio.ByteBuffer;

/** Supplies what the next heartbeat in a file system's bucket records. */
@FunctionalInterface
public interface HeartbeatContent {
  /** Blocks. Concurrent and repeatable: yes. After a failure, the last heartbeat must stay. */
  ByteBuffer next(FileSystem fileSystem) throws IOException;
}
