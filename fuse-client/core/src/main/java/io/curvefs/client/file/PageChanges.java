package io.curvefs.client.file;

/**
 * The bytes of written-back pages that programs on this host may have changed. The other bytes
 * repeat what the mount served, so they must not be stored over another host's writes.
 *
 * @param offset the file offset of the pages
 * @param ranges relative to that offset
 */
public record PageChanges(long offset, DirtyRanges ranges, Origin origin) {
  /** Knows whether the pages of a file can be outdated. Thread-safe; never blocks. */
  public interface Origin {
    /** The data version that the file has for as long as only this mount changes it. */
    long version();

    /**
     * Whether another mount may have changed the file, judging by versions. Never turns false
     * again.
     */
    boolean isShared();

    void markShared();
  }
}
