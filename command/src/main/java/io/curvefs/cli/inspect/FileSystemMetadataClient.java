package io.curvefs.cli.inspect;

import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.Session;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Reads from the metaservers of one file system. Thread-safe. Every call has a timeout. */
public interface FileSystemMetadataClient {
  /** Returns the most recently fetched routing. */
  Routing routing();

  /**
   * Fetches the routing again.
   *
   * @throws IOException also if the name now belongs to another file system
   */
  Routing latestRouting() throws IOException;

  /** Returns the file system's live sessions. */
  List<Session> sessions() throws IOException;

  /**
   * Sends a read to the leader of a data group, without blocking. The future fails with a {@code
   * ErrorCodeException}.
   */
  CompletableFuture<ReadReply> read(int group, ReadRequest.Builder request);
}
