package io.curvefs.client.inspect;

import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.Session;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** The metaservers of one file system. Concurrent: yes. Every call ends within a bound. */
public interface GroupReader {
  /** As it was last asked for. */
  Routing routing();

  /**
   * Asks for it anew.
   *
   * @throws IOException also when the name is another file system's by now
   */
  Routing latestRouting() throws IOException;

  /** Those of the file system that live now. */
  List<Session> sessions() throws IOException;

  /** Asks the leader of a data group; does not wait. Fails with a {@code RefusedException}. */
  CompletableFuture<ReadReply> read(int group, ReadRequest.Builder request);
}
