package io.curvefs.metaserver.node;

/**
 * The Raft tags of rebuilt clusters. Each rebuild has a new tag, so replicas from before it cannot
 * exchange Raft messages with the rebuilt ones.
 */
public final class RaftTags {
  private static final String REBUILT = "curvefs-rebuilt-";

  private RaftTags() {}

  /** Returns the tag that follows another in a rebuild at the given time. */
  public static String afterRebuild(String tag, long epochSeconds) {
    return REBUILT + Math.max(epochSeconds, generation(tag) + 1);
  }

  /** Returns a number that grows with each rebuild, and is 0 before the first. */
  public static long generation(String tag) {
    return tag.matches(REBUILT + "\\d{1,18}") ? Long.parseLong(tag.substring(REBUILT.length())) : 0;
  }
}
