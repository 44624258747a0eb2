package io.curvefs.client.vfs;

import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The content versions that the kernel reads from backing files. All opens of a file share its
 * backing file until the last close, so the kernel must keep the length of that content too.
 * Thread-safe.
 */
final class PassthroughVersions {
  private final Map<InodeId, Content> files = new ConcurrentHashMap<>();

  private record Content(long length, long dataVersion) {}

  void add(InodeId inode, long length, long dataVersion) {
    files.putIfAbsent(inode, new Content(length, dataVersion));
  }

  void remove(InodeId inode) {
    files.remove(inode);
  }

  /** Returns the attributes to report to the kernel in place of the current ones. */
  Attributes apply(Attributes current) {
    Content backing = files.get(current.id());
    return backing == null ? current : current.withContent(backing.length, backing.dataVersion);
  }
}
