package io.curvefs.client.fuse.jnr;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * The options for a FUSE mount.
 *
 * @param source the device name shown in the mount table
 * @param attributeTimeout how long the kernel may cache attributes
 * @param negativeTimeout how long it may cache the absence of an entry
 * @param readOnly mount read-only
 * @param noOpen the kernel reads files without sending open requests; requires readOnly
 * @param localFiles directories whose files the kernel reads directly (passthrough); excludes
 *     noOpen
 * @param allowOther allow access by users other than the mounting one
 * @param localLocks the kernel handles file locks, for this host only
 * @param acls the kernel enforces ACLs
 * @param idmap the kernel allows id-mapped mounts; see {@link IdmapCaller}
 * @param threads the number of threads that serve requests, 1 to 256
 * @param priorityBoost see {@link RequestThreadPriority#raise}
 * @param more further libfuse or kernel options, passed unchanged
 */
public record FuseOptions(
    String source,
    Duration attributeTimeout,
    Duration negativeTimeout,
    boolean readOnly,
    boolean noOpen,
    List<Path> localFiles,
    boolean allowOther,
    boolean localLocks,
    boolean acls,
    boolean idmap,
    int threads,
    int priorityBoost,
    List<String> more) {
  private static final int THREADS_MAX = 256;

  public FuseOptions {
    if (threads < 1 || threads > THREADS_MAX) {
      throw new IllegalArgumentException(
          "option threads must be 1 to " + THREADS_MAX + ", not " + threads);
    }
    if (noOpen && !readOnly) {
      throw new IllegalArgumentException("no_open requires a read-only mount");
    }
    if (!localFiles.isEmpty() && noOpen) {
      throw new IllegalArgumentException("passthrough requires a mount without no_open");
    }
    localFiles = List.copyOf(localFiles);
    more = List.copyOf(more);
  }
}
