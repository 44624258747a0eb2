package io.curvefs.client.fuse.jnr;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * How the kernel is asked to mount.
 *
 * @param source what the mount table shows as the device
 * @param attributeTimeout how long the kernel may keep attributes
 * @param entryTimeout how long it may keep a name
 * @param negativeTimeout how long it may keep the absence of a name
 * @param readOnly mount read-only
 * @param noOpen the kernel reads files without asking to open them; needs readOnly
 * @param localFiles directories with files that the kernel is to read by itself; needs readOnly,
 *     and opens
 * @param allowOther other users than the mounting one may enter
 * @param localLocks the kernel keeps locks of files, for this host alone
 * @param acls the kernel enforces ACLs
 * @param threads that answer the kernel, 1 to 256
 * @param more options of libfuse or the kernel, as they are
 */
public record FuseOptions(
    String source,
    Duration attributeTimeout,
    Duration entryTimeout,
    Duration negativeTimeout,
    boolean readOnly,
    boolean noOpen,
    List<Path> localFiles,
    boolean allowOther,
    boolean localLocks,
    boolean acls,
    int threads,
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
    if (!localFiles.isEmpty() && (noOpen || !readOnly)) {
      throw new IllegalArgumentException("passthrough requires a read-only mount without no_open");
    }
    localFiles = List.copyOf(localFiles);
    more = List.copyOf(more);
  }
}
