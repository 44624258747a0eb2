package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.WritebackInheritance;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.WritebackMode;
import java.util.concurrent.atomic.AtomicReferenceArray;
import org.jspecify.annotations.Nullable;

/**
 * Decides which files bypass the journal of a mount with {@code allow_writeback}, from the cached
 * attributes of their ancestors. Does nothing on other mounts. Thread-safe.
 *
 * <p>An open request names no directory, so this class remembers the directory of each file that
 * the kernel has looked up recently. A file whose directory is unknown bypasses the journal.
 */
final class WritebackSelector {
  /** A prime, and more than the lookups in the second for which the kernel caches a name. */
  private static final int ENTRIES = 262_139;

  private final NamespaceClient namespace;
  private final boolean isOptIn;

  /** Indexed by the file's inode id; a newer entry replaces an older one. */
  private final AtomicReferenceArray<@Nullable Entry> entries;

  private record Entry(long file, long directory) {}

  WritebackSelector(NamespaceClient namespace, WritebackMode mode) {
    this.namespace = namespace;
    this.isOptIn = mode == WritebackMode.WRITEBACK_OPT_IN;
    this.entries = new AtomicReferenceArray<>(isOptIn ? ENTRIES : 0);
  }

  private static int slot(InodeId file) {
    return Math.floorMod(file.value(), ENTRIES);
  }

  void onLookup(InodeId directory, Attributes child) {
    if (isOptIn && child.isRegular()) {
      entries.set(slot(child.id()), new Entry(child.id().value(), directory.value()));
    }
  }

  /** Call it before an entry moves to another directory, where the kernel may keep it cached. */
  void beforeMove(InodeId directory, ByteString name) throws ErrorCodeException {
    if (isOptIn) {
      entries.set(slot(namespace.child(directory, name)), null);
    }
  }

  boolean bypassesJournal(InodeId file) throws ErrorCodeException {
    if (!isOptIn) {
      return false;
    }
    Entry entry = entries.get(slot(file));
    return entry == null
        || entry.file != file.value()
        || newFileBypassesJournal(new InodeId(entry.directory));
  }

  boolean newFileBypassesJournal(InodeId directory) throws ErrorCodeException {
    return isOptIn && !WritebackInheritance.isEnabled(directory, namespace::attributes);
  }
}
