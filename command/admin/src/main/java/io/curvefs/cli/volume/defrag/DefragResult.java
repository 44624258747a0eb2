package io.curvefs.cli.volume.defrag;

/**
 * The outcome for a fragmented file, or for a directory that could not be listed.
 *
 * @param path the path from the file system's root, as UTF-8
 * @param reason one line on why it was skipped or failed; empty if it was moved
 */
public record DefragResult(String path, DefragOutcome kind, String reason) {
  public enum DefragOutcome {
    MOVED,
    /** All or part of the file was not moved, for an expected reason. */
    SKIPPED,
    FAILED
  }
}
