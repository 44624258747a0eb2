package io.curvefs.client.vfs;

/** The flags of open(2) that the VFS examines, with their values on x86-64. */
public final class OpenFlags {
  public static final int ACCESS_MODE = 3;
  public static final int READ_ONLY = 0;
  public static final int WRITE_ONLY = 1;
  public static final int READ_WRITE = 2;
  public static final int APPEND = 02000;

  /** O_DSYNC, which O_SYNC includes. */
  public static final int DATA_SYNC = 010000;

  public static final int DIRECT = 040000;
  public static final int NO_ATIME = 01000000;

  private OpenFlags() {}
}
