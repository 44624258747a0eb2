package io.curvefs.client.control.warmup;

import java.util.LinkedHashMap;
import java.util.Map;

/**
 * The directory that replaces the mount's root for a job that was submitted through a bind mount.
 * The job's paths are relative to it, and no path or symbolic link leads out of it.
 *
 * @param inode the directory; the mount sets it to the inode that received the request
 * @param mountPoint the directory's path as the submitter sees it
 */
public record WarmupSubtree(long inode, String mountPoint) {
  private static final int PATH_MAX = 4096;

  public WarmupSubtree {
    requireMountPoint(mountPoint);
  }

  static void requireMountPoint(String mountPoint) {
    if (!mountPoint.startsWith("/") || mountPoint.length() > PATH_MAX) {
      throw new IllegalArgumentException("the mount point is not a valid absolute path");
    }
  }

  Map<String, Object> toJson() {
    Map<String, Object> json = new LinkedHashMap<>();
    json.put("inode", inode);
    json.put("mountPoint", mountPoint);
    return json;
  }

  static WarmupSubtree fromJson(JsonFields json) {
    return new WarmupSubtree(json.longValue("inode"), json.text("mountPoint"));
  }
}
