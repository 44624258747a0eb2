package io.curvefs.client.file;

import io.curvefs.id.InodeId;
import org.slf4j.LoggerFactory;

/**
 * The programs of this host that write one file. Once they are dead, the data that no fsync or
 * close has acknowledged is <i>late</i>, and their job may be continuing on another host.
 *
 * <p>Invariant: <b>late data does not change a file that another host has changed since.</b>
 * Thread-safe; never called under the file's lock.
 */
@FunctionalInterface
public interface FileWriters {
  FileWriters ALIVE = hasLostSession -> false;
  FileWriters DEAD = hasLostSession -> true;

  /**
   * @param hasLostSession whether the data predates the mount's session. A program then counts as
   *     dead from its kill, and otherwise only from its exit
   */
  boolean areDead(boolean hasLostSession);

  /** Names the file in a message. May send requests. */
  default String describe(InodeId file) {
    return "inode %s ('find MOUNTPOINT -inum %s' prints its path)".formatted(file, file);
  }

  default void logDropped(InodeId file) {
    LoggerFactory.getLogger(FileWriters.class)
        .warn(
            "{}: the last writes of a killed program are dropped, because another host has changed the file since, or may be continuing it",
            describe(file));
  }
}
