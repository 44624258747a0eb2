package io.curvefs.client.meta.cache;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.LeasedEntry;
import io.curvefs.client.meta.lease.EntryName;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Reads a page of a leased directory together with its inodes, so that the reply to the kernel need
 * not search for them again. Thread-safe.
 *
 * <p>Invariant: an entry stays leased only while the inode's record is untouched and this mount has
 * changed no name in the directory. The inode had that name at the record's version, so no other
 * mount can change the name without a recall, which touches the record.
 */
final class LeasedPageReader {
  /** Differs from every change count. */
  private static final long NEVER_UNCHANGED = -1;

  private final MetadataReadLeaseTracker leases;
  private final CacheExpiry expiry;
  private final InodeCache inodes;
  private final DirectoryListingCache directories;

  LeasedPageReader(
      MetadataReadLeaseTracker leases,
      CacheExpiry expiry,
      InodeCache inodes,
      DirectoryListingCache directories) {
    this.leases = leases;
    this.expiry = expiry;
    this.inodes = inodes;
    this.directories = directories;
  }

  /** Returns null unless leases cover the listing and the inodes of the page. */
  @Nullable DirectoryPage read(InodeId directory, ByteString after) {
    long nameChanges = directories.changeCount(directory);
    long sequence = inodes.currentSequence();
    DirectoryPage page = directories.page(directory, after, Long.MAX_VALUE); // rules out a walk
    if (page == null) {
      return null;
    }
    List<LeasedEntry> leased = new ArrayList<>(page.entries().size());
    for (DirectoryEntry entry : page.entries()) {
      InodeId child = new InodeId(entry.getDentry().getChild());
      long inodeChanges = inodes.changeCount(child);
      CachedInode record = inodes.get(child);
      if (record == null || !expiry.isLeased(record)) {
        return null;
      }
      record.clearChunks(); // in this copy only, which an open directory keeps
      leased.add(
          new Entry(
              new EntryName(directory, entry.getName()),
              nameChanges,
              child,
              record,
              // A record that arrived after the names were read may already follow a rename.
              record.cachedSequence <= sequence ? inodeChanges : NEVER_UNCHANGED));
    }
    return new DirectoryPage(page.entries(), page.last(), leased);
  }

  private final class Entry implements LeasedEntry {
    private final EntryName name;
    private final long nameChanges;
    private final InodeId child;
    private final CachedInode record;
    private final long inodeChanges;

    Entry(EntryName name, long nameChanges, InodeId child, CachedInode record, long inodeChanges) {
      this.name = name;
      this.nameChanges = nameChanges;
      this.child = child;
      this.record = record;
      this.inodeChanges = inodeChanges;
    }

    @Override
    public Attributes attributes() {
      return record.attributes(child);
    }

    @Override
    public boolean staysLeased(long nanos) {
      return !leases.isBeingRemoved(name)
          && directories.changeCount(name.parent()) == nameChanges
          && inodes.changeCount(child) == inodeChanges
          && expiry.staysLeased(record, nanos);
    }
  }
}
