package io.curvefs.metaserver.rebuild;

/** What the salvage of a damaged group has cost one file or directory. */
public enum FileLoss {
  LOST("lost"),
  INCOMPLETE("has lost a part of its data, and is moved to lost+found"),
  UNREADABLE("has lost a small write, and may be unreadable"),
  LOST_ATTRIBUTES("has lost its owner, mode, ACLs and quota, so only root may enter it"),
  LOST_NAMES("has lost names of files, which are now in lost+found if they survived"),
  DOUBTFUL("may be in an earlier state");

  private final String description;

  FileLoss(String description) {
    this.description = description;
  }

  public String description() {
    return description;
  }
}
