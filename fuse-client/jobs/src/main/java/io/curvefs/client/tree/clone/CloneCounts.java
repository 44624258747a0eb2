package io.curvefs.client.tree.clone;

/** The names of the counters of a clone job. */
public final class CloneCounts {
  public static final String FILES = "files";
  public static final String BYTES = "bytes";
  public static final String DIRECTORIES = "directories";

  /** Symbolic links, additional hard links and special files. */
  public static final String OTHERS = "others";

  /** Entries in the directories that were reached so far, including the source itself. */
  public static final String FOUND = "found";

  /** Inodes whose owner or group the caller is not permitted to set. */
  public static final String OWNERS_LOST = "owners_lost";

  /** Extended attributes that the caller is not permitted to read or set. */
  public static final String ATTRIBUTES_LOST = "attributes_lost";

  /** Files that read some or all of their data from an import source, as their originals do. */
  public static final String IMPORTED_FILES = "imported_files";

  private CloneCounts() {}
}
