package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.GroupSplits;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.Routing;
import io.curvefs.runtime.rpc.RpcErrors;
import java.io.IOException;
import java.util.List;
import java.util.function.Supplier;

/**
 * The routing of one file system, and the two ways to go on when a request finds that its group has
 * been split: start again, or continue in the group's successors. Thread-safe.
 *
 * @param known returns the most recently fetched routing
 * @param refresh fetches the routing, so that {@code known} returns it
 */
public record RoutingSource(Supplier<Routing> known, Refresh refresh) {
  /** Asks the coordinator, and waits for its response. */
  @FunctionalInterface
  public interface Refresh {
    void run() throws IOException;
  }

  /**
   * Runs work, and runs it again if one of its groups has been split. The work must choose its
   * groups from the routing itself.
   */
  @CanIgnoreReturnValue
  public <T, E extends IOException> T retryAfterSplit(RoutedCall<T, E> call)
      throws E, ErrorCodeException {
    while (true) {
      List<GroupSplit> splits = known.get().getSplitsList();
      try {
        return call.run();
      } catch (IOException e) {
        if (!RpcErrors.hasCode(e, ErrorCode.WRONG_GROUP)) {
          throw e;
        }
        if (known.get().getSplitsList().equals(splits)) {
          fetch();
        }
        if (known.get().getSplitsList().equals(splits)) {
          throw e;
        }
      }
    }
  }

  /**
   * Returns the groups that now have the file system's partitions of a group whose request has
   * failed. They have divided its rows, so a scan continues in each of them after the same key.
   *
   * @return at least one group
   * @throws ErrorCodeException the failure, unless a split has caused it
   */
  public List<RaftGroupId> successorsAfter(ErrorCodeException failure, RaftGroupId group)
      throws ErrorCodeException {
    if (failure.errorCode() != ErrorCode.WRONG_GROUP) {
      throw failure;
    }
    if (!new GroupSplits(known.get().getSplitsList()).isRetired(group)) {
      fetch();
    }
    Routing routing = known.get();
    List<Integer> ofFileSystem = routing.getFileSystem().getPartitionGroupsList();
    List<RaftGroupId> successors =
        new GroupSplits(routing.getSplitsList())
            .successorsOf(group).stream()
                .filter(each -> !each.equals(group) && ofFileSystem.contains(each.value()))
                .toList();
    if (successors.isEmpty()) {
      throw failure;
    }
    return successors;
  }

  private void fetch() throws ErrorCodeException {
    try {
      refresh.run();
    } catch (ErrorCodeException e) {
      throw e;
    } catch (IOException e) {
      throw new ErrorCodeException(ErrorCode.EIO, String.valueOf(e.getMessage()));
    }
  }
}
