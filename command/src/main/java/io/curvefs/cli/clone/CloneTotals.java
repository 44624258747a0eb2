package io.curvefs.cli.clone;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.tree.clone.CloneCounts;
import java.util.Map;

/** What a clone has created, by the counter names of {@link CloneCounts}. */
record CloneTotals(Map<String, Long> counts) {
  long count(String name) {
    return counts.getOrDefault(name, 0L);
  }

  long entries() {
    return count(CloneCounts.FILES) + count(CloneCounts.DIRECTORIES) + count(CloneCounts.OTHERS);
  }

  String size() {
    return ByteSize.text(count(CloneCounts.BYTES));
  }

  /** Prints the result of a finished clone, and returns the exit status. */
  int print(long begunNanos, long skipped, boolean json) {
    long ownersLost = count(CloneCounts.OWNERS_LOST);
    long attributesLost = count(CloneCounts.ATTRIBUTES_LOST);
    if (ownersLost + attributesLost > 0) {
      System.err.printf(
          "curvefs: no permission to preserve the owner or group of %d inodes, and %d"
              + " extended attributes%n",
          ownersLost, attributesLost);
    }
    double seconds = (System.nanoTime() - begunNanos) / 1e9;
    if (json) {
      JsonOutput.print(
          new JsonObject()
              .with("complete", skipped == 0)
              .with("files", count(CloneCounts.FILES))
              .with("bytes", count(CloneCounts.BYTES))
              .with("directories", count(CloneCounts.DIRECTORIES))
              .with("links_and_special_files", count(CloneCounts.OTHERS))
              .with("entries_skipped", skipped)
              .with("owners_not_preserved", ownersLost)
              .with("attributes_not_preserved", attributesLost)
              .with("imported_files", count(CloneCounts.IMPORTED_FILES))
              .with("seconds", seconds));
    } else {
      System.out.printf(
          "cloned %d files (%s), %d directories and %d links or special files in %.1f s%s%n",
          count(CloneCounts.FILES),
          size(),
          count(CloneCounts.DIRECTORIES),
          count(CloneCounts.OTHERS),
          seconds,
          skipped == 0 ? "" : "; " + skipped + " skipped");
    }
    if (count(CloneCounts.IMPORTED_FILES) > 0) {
      System.err.printf(
          "curvefs: %d cloned files share imported data, and become unreadable if their source"
              + " objects are deleted or replaced: their owner can copy the data with"
              + " 'curvefs compact --materialize DST'%n",
          count(CloneCounts.IMPORTED_FILES));
    }
    return skipped == 0 ? 0 : 1;
  }
}
