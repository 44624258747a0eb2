package io.curvefs.id;

import io.curvefs.proto.GroupSplit;
import java.util.List;

/**
 * The history of a cluster's Raft groups. A split retires a group and replaces it by two children.
 *
 * @param done see {@code Routing.splits}
 */
public record GroupSplits(List<GroupSplit> done) {
  /** Whether the group has been split, so that it never serves again. */
  public boolean isRetired(RaftGroupId group) {
    return !childrenOf(group).isEmpty();
  }

  /** Returns the groups that have the group's partitions now: itself, unless it is retired. */
  public List<RaftGroupId> successorsOf(RaftGroupId group) {
    List<Integer> children = childrenOf(group);
    return children.isEmpty()
        ? List.of(group)
        : children.stream()
            .flatMap(child -> successorsOf(new RaftGroupId(child)).stream())
            .toList();
  }

  /** Returns the group's oldest ancestor, or the group itself if no split has created it. */
  public RaftGroupId originOf(RaftGroupId group) {
    for (GroupSplit split : done) {
      if (split.getChildrenList().contains(group.value())) {
        return originOf(new RaftGroupId(split.getParent()));
      }
    }
    return group;
  }

  public List<RaftGroupId> retired() {
    return done.stream().map(split -> new RaftGroupId(split.getParent())).toList();
  }

  private List<Integer> childrenOf(RaftGroupId group) {
    for (GroupSplit split : done) {
      if (split.getParent() == group.value()) {
        return split.getChildrenList();
      }
    }
    return List.of();
  }
}
