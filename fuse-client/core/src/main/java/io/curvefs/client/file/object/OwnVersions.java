package io.curvefs.client.file.object;

/**
 * The latest run of a file's data versions in which only this mount has changed it. A mark and a
 * commit can be in flight together, so two replies may arrive in reverse order. Not thread-safe.
 */
final class OwnVersions {
  private long first;
  private long latest;

  /** The run before that one, which a late reply may join to it. */
  private long earlierFirst;

  private long earlierLatest;

  long first() {
    return first;
  }

  long latest() {
    return latest;
  }

  /** Records a version that another mount may have led to. */
  void startAt(long version) {
    if (version > latest) {
      add(version, version);
    }
  }

  /** Records a change of this mount. */
  void add(long previous, long version) {
    if (version == first && previous < first) {
      first = previous == earlierLatest ? earlierFirst : previous;
    } else if (previous == latest) {
      latest = version;
    } else {
      earlierFirst = first;
      earlierLatest = latest;
      first = previous;
      latest = version;
    }
  }

  /**
   * Returns the latest version up to which no other mount has changed the file since this one. For
   * 0, which stands for data of no version, that is -1.
   */
  long unchangedSince(long version) {
    return version >= first ? Math.max(version, latest) : version == 0 ? -1 : version;
  }
}
