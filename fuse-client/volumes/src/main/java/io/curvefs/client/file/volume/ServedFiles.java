package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.PageChecksums;
import io.curvefs.client.file.object.CopiedRanges;
import io.curvefs.id.InodeId;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Creates the {@link ServedBytes} of a mount's files. It keeps those of recently closed files, so
 * that the kernel can keep their pages at the next open with O_RDWR. Thread-safe.
 */
final class ServedFiles {
  private static final int CLOSED_FILES_MAX = 1024;

  /** Closed files are forgotten while all files together have more ranges. */
  private static final int RANGES_MAX = 1 << 16;

  private final VolumeMetadataClient meta;
  private final ServedCopies copies;
  private final PageChecksums checksums = new PageChecksums();
  private final AtomicLong ranges = new AtomicLong();

  @GuardedBy("this")
  private final Map<InodeId, ServedBytes> closed = new LinkedHashMap<>();

  ServedFiles(VolumeMetadataClient meta, long copiedBytesMax) {
    this.meta = meta;
    this.copies = new ServedCopies(copiedBytesMax);
  }

  synchronized ServedBytes open(InodeId inode) {
    ServedBytes kept = closed.remove(inode);
    return kept != null
        ? kept
        : new ServedBytes(
            meta,
            inode,
            new CopiedRanges(ranges),
            copies.new FileCopies(),
            checksums.new FileChecksums());
  }

  synchronized void close(InodeId inode, ServedBytes served) {
    if (!served.isResumable() || closed.putIfAbsent(inode, served) != null) {
      served.discard();
    }
    Iterator<ServedBytes> oldest = closed.values().iterator();
    while (oldest.hasNext() && (closed.size() > CLOSED_FILES_MAX || ranges.get() > RANGES_MAX)) {
      oldest.next().discard();
      oldest.remove();
    }
  }
}
