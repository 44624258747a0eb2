package io.curvefs.cli.copy;

import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Timestamp;
import java.util.Comparator;

/** Which existing files the copy of a directory replaces. */
enum ReplacementRule {
  /** Those that differ, unless they were modified later than the source's. */
  OUTDATED,
  DIFFERENT,
  ALL;

  /** Why an entry is skipped. */
  static final String NEWER = "the destination's is newer: --replace-newer replaces it";

  private static final Comparator<Timestamp> BY_TIME =
      Comparator.comparingLong(Timestamp::getSeconds).thenComparingInt(Timestamp::getNanos);

  boolean keepsAsNewer(Inode source, Inode existing) {
    return this == OUTDATED
        && source.getType() != FileType.DIRECTORY
        && existing.getType() != FileType.DIRECTORY
        && BY_TIME.compare(existing.getMtime(), source.getMtime()) > 0;
  }
}
