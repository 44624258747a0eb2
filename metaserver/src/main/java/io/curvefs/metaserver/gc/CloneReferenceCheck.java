package io.curvefs.metaserver.gc;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetSharedSlices;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.Slice;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.ReferencedObjectSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Determines which objects released by a clone or its source are still referenced by other files.
 * Groups respond at different times, and in between an object could be cloned from a file in one
 * group to a file in another. So a second round of requests checks that no group has gained shared
 * objects.
 */
record CloneReferenceCheck(Scheduler scheduler, GroupLeaderClient groups) {
  private static final int SLICES_PER_REQUEST = 5000;

  /**
   * Returns the subset of the objects that is still referenced.
   *
   * @throws ErrorCodeException BUSY if that cannot be determined right now
   */
  ReferencedObjectSet findReferenced(FileSystem fileSystem, ReferencedObjectSet objects)
      throws ErrorCodeException {
    ReferencedObjectSet used = new ReferencedObjectSet();
    List<Slice> slices = objects.toSlices();
    for (int at = 0; at < slices.size(); at += SLICES_PER_REQUEST) {
      Map<RaftGroupId, ParticipateReply> first =
          queryGroups(
              fileSystem, slices.subList(at, Math.min(slices.size(), at + SLICES_PER_REQUEST)));
      Map<RaftGroupId, ParticipateReply> second = queryGroups(fileSystem, List.of());
      for (Map.Entry<RaftGroupId, ParticipateReply> answer : first.entrySet()) {
        ParticipateReply again = Objects.requireNonNull(second.get(answer.getKey()));
        if (again.getLastSharing() != answer.getValue().getLastSharing()) {
          throw new ErrorCodeException(ErrorCode.BUSY, "files are being cloned");
        }
        answer.getValue().getUsedList().forEach(used::add);
      }
    }
    return used;
  }

  private Map<RaftGroupId, ParticipateReply> queryGroups(FileSystem fileSystem, List<Slice> slices)
      throws ErrorCodeException {
    ParticipateRequest request =
        ParticipateRequest.newBuilder()
            .setGetSharedSlices(
                GetSharedSlices.newBuilder().setFileSystem(fileSystem.getId()).addAllSlices(slices))
            .build();
    Map<RaftGroupId, ParticipateRequest> all = new HashMap<>();
    fileSystem.getPartitionGroupsList().forEach(group -> all.put(new RaftGroupId(group), request));
    return BlockingProposer.callAll(scheduler, groups, all);
  }
}
