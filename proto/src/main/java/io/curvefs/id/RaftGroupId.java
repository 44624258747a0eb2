package io.curvefs.id;

import org.jspecify.annotations.Nullable;

/**
 * A raft group. Group 0 is the coordinator, the others hold partitions.
 *
 * @param value 0 or more
 */
public record RaftGroupId(int value) {
  public static final RaftGroupId COORDINATOR = new RaftGroupId(0);

  public RaftGroupId {
    if (value < 0) {
      throw new IllegalArgumentException("not a group id: " + value);
    }
  }

  /** Written out, like {@link InodeId#equals}. */
  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof RaftGroupId group && group.value == value;
  }

  @Override
  public int hashCode() {
    return value;
  }

  @Override
  public String toString() {
    return Integer.toString(value);
  }
}
