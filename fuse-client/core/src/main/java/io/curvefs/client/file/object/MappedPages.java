package io.curvefs.client.file.object;

import io.curvefs.client.file.PageChecksums;

/** The checksums that the pages of one write-back had before their program changed them. */
final class MappedPages {
  private final long firstPage;
  private final int[] checksums;

  MappedPages(PageChecksums.FileChecksums file, long begin, long end) {
    this.firstPage = begin / PageChecksums.PAGE_BYTES;
    this.checksums = file.get(begin, end);
  }

  /** Returns that of the page with a file offset, or {@link PageChecksums#UNKNOWN}. */
  int checksumAt(long offset) {
    return checksums[(int) (offset / PageChecksums.PAGE_BYTES - firstPage)];
  }
}
