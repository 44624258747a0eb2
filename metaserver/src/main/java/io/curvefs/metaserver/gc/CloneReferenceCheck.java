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
import java.util.function.Function;

/**
 * Determines which objects released by a clone or its source are still referenced by other files.
 * Groups respond at different times, and in between an object could be cloned from a file in one
 * group to a file in another. So a second round of requests asks what each group has gained.
 *
 * <p>Invariant: an object counts as unreferenced only if each group lacked it in its first reply,
 * and did not gain it before its second. Between the rounds, no file had it to be cloned from.
 */
record CloneReferenceCheck(Scheduler scheduler, GroupLeaderClient groups) {
  private static final int SLICES_PER_REQUEST = 5000;

  /**
   * The result of a check. An object in neither set is unreferenced.
   *
   * @param used the objects that a file referenced, and will release itself
   * @param gained the objects that were cloned during the check
   */
  record References(ReferencedObjectSet used, ReferencedObjectSet gained) {
    /** Returns whether each of the objects is known to be referenced or unreferenced. */
    boolean areKnown(ReferencedObjectSet objects) {
      ReferencedObjectSet unused = new ReferencedObjectSet();
      unused.addAll(objects);
      unused.removeAll(used);
      int count = unused.size();
      unused.removeAll(gained);
      return unused.size() == count;
    }
  }

  /**
   * Asks all groups about the objects.
   *
   * @throws ErrorCodeException BUSY if a group has gained objects and cannot tell which
   */
  References findReferenced(FileSystem fileSystem, ReferencedObjectSet objects)
      throws ErrorCodeException {
    References found = new References(new ReferencedObjectSet(), new ReferencedObjectSet());
    List<Slice> slices = objects.toSlices();
    for (int at = 0; at < slices.size(); at += SLICES_PER_REQUEST) {
      List<Slice> some = slices.subList(at, Math.min(slices.size(), at + SLICES_PER_REQUEST));
      Map<RaftGroupId, ParticipateReply> first =
          queryGroups(fileSystem, group -> GetSharedSlices.newBuilder().addAllSlices(some));
      Map<RaftGroupId, ParticipateReply> second =
          queryGroups(
              fileSystem,
              group ->
                  GetSharedSlices.newBuilder()
                      .setGainedAfter(Objects.requireNonNull(first.get(group)).getLastSharing()));
      for (Map.Entry<RaftGroupId, ParticipateReply> answer : first.entrySet()) {
        ParticipateReply again = Objects.requireNonNull(second.get(answer.getKey()));
        if (again.getLastSharing() != answer.getValue().getLastSharing()
            && !again.getGainedIsComplete()) {
          throw new ErrorCodeException(ErrorCode.BUSY, "files are being cloned");
        }
        answer.getValue().getUsedList().forEach(found.used::add);
        again.getGainedList().forEach(found.gained::add);
      }
    }
    return found;
  }

  private Map<RaftGroupId, ParticipateReply> queryGroups(
      FileSystem fileSystem, Function<RaftGroupId, GetSharedSlices.Builder> query)
      throws ErrorCodeException {
    Map<RaftGroupId, ParticipateRequest> all = new HashMap<>();
    for (int id : fileSystem.getPartitionGroupsList()) {
      all.computeIfAbsent(
          new RaftGroupId(id),
          group ->
              ParticipateRequest.newBuilder()
                  .setGetSharedSlices(query.apply(group).setFileSystem(fileSystem.getId()))
                  .build());
    }
    return BlockingProposer.callAll(scheduler, groups, all);
  }
}
