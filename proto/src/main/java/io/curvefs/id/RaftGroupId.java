package io.curvefs.id;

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

  @Override
  public String toString() {
    return Integer.toString(value);
  }
}
