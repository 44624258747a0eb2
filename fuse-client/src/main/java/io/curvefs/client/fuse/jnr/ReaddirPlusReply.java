package io.curvefs.client.fuse.jnr;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.LeasedEntry;
import io.curvefs.client.vfs.KernelNodes;
import io.curvefs.client.vfs.NameResolver;
import io.curvefs.client.vfs.OpenDirectories;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Encodes the reply to a READDIRPLUS. The entries get their timeouts last, because listing can wait
 * for a metaserver. Not thread-safe.
 */
final class ReaddirPlusReply implements OpenDirectories.EntryVisitor {
  private final ByteBuffer data;
  private final Function<Attributes, Duration> attributeTimeouts;
  private final List<ListedEntry> entries = new ArrayList<>();

  private record ListedEntry(
      int position, ByteString name, Attributes attributes, @Nullable LeasedEntry leased) {}

  ReaddirPlusReply(ByteBuffer data, Function<Attributes, Duration> attributeTimeouts) {
    this.data = data;
    this.attributeTimeouts = attributeTimeouts;
  }

  @Override
  public boolean visit(
      ByteString name,
      InodeId inode,
      FileType type,
      long next,
      @Nullable Attributes attributes,
      @Nullable LeasedEntry leased) {
    int position = data.position();
    boolean fits = DirentLayout.putPlus(data, name, inode, type, next);
    if (fits && attributes != null) {
      entries.add(new ListedEntry(position, name, attributes, leased));
    }
    return fits;
  }

  /**
   * Adds the attributes of the entries that the kernel may cache. An entry expires together with
   * its attributes, so the kernel refreshes it with a lookup, which also prefetches the adjacent
   * entries. The name of a directory in a snapshot outlasts its attributes.
   */
  void finish(NameResolver.EntryTimeouts timeouts, KernelNodes nodes, long directory) {
    int end = data.position();
    for (ListedEntry entry : entries) {
      Duration timeout = timeouts.grant(entry.name, entry.attributes, entry.leased);
      if (!timeout.isZero()) {
        Duration granted = attributeTimeouts.apply(entry.attributes);
        Duration shorter = granted.compareTo(timeout) < 0 ? granted : timeout;
        DirentLayout.putLookupResult(
            data.position(entry.position),
            nodes.assign(directory, entry.name, entry.attributes),
            entry.attributes,
            entry.attributes.isDirectory() && entry.attributes.isInSnapshot() ? timeout : shorter,
            shorter);
      }
    }
    data.position(end);
  }
}
