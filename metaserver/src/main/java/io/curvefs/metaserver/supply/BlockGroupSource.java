package io.curvefs.metaserver.supply;

import io.curvefs.proto.AssignBlockGroups;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.ListBlockGroupsRequest;
import io.curvefs.proto.ReleaseBlockGroups;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Requests block groups from the coordinator. Thread-safe. Never blocks. A request may be
 * duplicated or delayed. Fails with an error code if no response arrives within a few seconds; the
 * outcome of the request is then unknown.
 */
public interface BlockGroupSource {
  /** Returns the newly assigned block groups; empty if none is left. */
  CompletableFuture<List<BlockGroup>> assign(AssignBlockGroups assign);

  CompletableFuture<@Nullable Void> release(ReleaseBlockGroups release);

  /** Lists all block groups assigned to one Raft group. */
  CompletableFuture<List<BlockGroup>> list(ListBlockGroupsRequest list);
}
