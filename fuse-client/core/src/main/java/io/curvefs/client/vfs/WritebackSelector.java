package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.DirectorySettings;
import io.curvefs.client.meta.lease.EntryName;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Trashed;
import io.curvefs.proto.WritebackMode;
import java.util.concurrent.atomic.AtomicReferenceArray;
import org.jspecify.annotations.Nullable;

/**
 * Decides which files bypass the journal of a mount with {@code allow_writeback}, and which keep
 * their content when they are truncated, from the cached attributes of their ancestors.
 * Thread-safe.
 *
 * <p>Neither request has a path, so this class remembers the directory and name of each file that
 * the kernel has looked up recently. A file whose directory is unknown bypasses the journal.
 */
final class WritebackSelector {
  /** A prime, and more than the lookups in the second for which the kernel caches a name. */
  private static final int ENTRIES = 262_139;

  /** A smaller prime, for a mount without a journal. */
  private static final int ENTRIES_MIN = 16_381;

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final boolean isOptIn;
  private final boolean isForAll;

  /** Indexed by the file's inode id; a newer entry replaces an older one. */
  private final AtomicReferenceArray<@Nullable Entry> entries;

  private record Entry(long file, long directory, ByteString name) {}

  WritebackSelector(NamespaceClient namespace, MetaClient meta, WritebackMode mode) {
    this.namespace = namespace;
    this.meta = meta;
    this.isOptIn = mode == WritebackMode.WRITEBACK_OPT_IN;
    this.isForAll = mode == WritebackMode.WRITEBACK_ALL;
    this.entries = new AtomicReferenceArray<>(isOptIn || isForAll ? ENTRIES : ENTRIES_MIN);
  }

  private int slot(InodeId file) {
    return Math.floorMod(file.value(), entries.length());
  }

  private @Nullable Entry find(InodeId file) {
    Entry entry = entries.get(slot(file));
    return entry != null && entry.file == file.value() ? entry : null;
  }

  /** Returns the name under which a file was last looked up, unless it is forgotten. */
  @Nullable EntryName nameOf(InodeId file) {
    Entry entry = find(file);
    return entry == null ? null : new EntryName(new InodeId(entry.directory), entry.name);
  }

  void onLookup(InodeId directory, ByteString name, Attributes child) {
    if (child.isRegular()) {
      put(child.id(), directory, name);
    }
  }

  private void put(InodeId file, InodeId directory, ByteString name) {
    Entry known = find(file);
    if (known == null || known.directory != directory.value() || !known.name.equals(name)) {
      // The name may be a view of a whole page of a listing.
      entries.set(
          slot(file),
          new Entry(
              file.value(), directory.value(), ByteString.copyFrom(name.asReadOnlyByteBuffer())));
    }
  }

  /** Returns the action to run once an entry is renamed, because the kernel may keep it cached. */
  Runnable prepareRename(
      InodeId directory, ByteString name, InodeId newDirectory, ByteString newName)
      throws ErrorCodeException {
    if (!isOptIn && !meta.pendingWrites().isEnabled()) {
      return () -> {};
    }
    InodeId child = namespace.child(directory, name);
    return () -> put(child, newDirectory, newName);
  }

  /** Returns the name for a file's content in the trash, or null if it is not to be kept. */
  Trashed.@Nullable Builder trashName(InodeId file) throws ErrorCodeException {
    Entry entry = find(file);
    return entry != null
            && (isForAll
                || DirectorySettings.usesWriteback(
                    new InodeId(entry.directory), namespace::attributes))
        ? Trashed.newBuilder().setParent(entry.directory).setName(entry.name)
        : null;
  }

  boolean bypassesJournal(InodeId file) throws ErrorCodeException {
    if (!isOptIn) {
      return false;
    }
    Entry entry = find(file);
    return entry == null || newFileBypassesJournal(new InodeId(entry.directory));
  }

  boolean newFileBypassesJournal(InodeId directory) throws ErrorCodeException {
    return isOptIn && !DirectorySettings.usesWriteback(directory, namespace::attributes);
  }
}
