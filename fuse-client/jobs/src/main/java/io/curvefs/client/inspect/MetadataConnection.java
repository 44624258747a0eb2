package io.curvefs.client.inspect;

import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;

/** Reads from the metaservers of one file system. Thread-safe. Every call has a timeout. */
public interface MetadataConnection {
  /** Returns the most recently fetched routing. */
  Routing routing();

  /**
   * Fetches the routing again.
   *
   * @throws IOException also if the name now belongs to another file system
   */
  Routing latestRouting() throws IOException;

  /**
   * Sends a read to the leader of a data group, without blocking. The future fails with a {@code
   * ErrorCodeException}.
   */
  CompletableFuture<ReadReply> read(int group, ReadRequest.Builder request);

  /** Returns the scheduler in which callers wait for the futures of {@link #read}. */
  Scheduler scheduler();

  /** Reads through a mount's client, without leases and past its caches. */
  static MetadataConnection of(MetaClient meta) {
    return new MetadataConnection() {
      @Override
      public Scheduler scheduler() {
        return meta.scheduler();
      }

      @Override
      public Routing routing() {
        return meta.routing();
      }

      @Override
      public Routing latestRouting() throws IOException {
        meta.refreshFileSystem();
        return meta.routing();
      }

      @Override
      public CompletableFuture<ReadReply> read(int group, ReadRequest.Builder request) {
        return meta.reads().send(new RaftGroupId(group), request, 0);
      }
    };
  }
}
