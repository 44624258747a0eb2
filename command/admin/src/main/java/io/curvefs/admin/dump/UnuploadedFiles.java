package io.curvefs.admin.dump;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;

/**
 * Collects the files of a dump or backup whose data was still in a write-back journal. They keep a
 * pending mark, so they never read as empty or partial files. Not thread-safe.
 */
public final class UnuploadedFiles {
  private final List<String> paths = new ArrayList<>();
  private long count;
  private long removed;

  public void add(DumpEntry entry) {
    if (entry.isRemoved()) {
      removed++;
    } else if (entry instanceof DumpEntry.InodeEntry node
        && node.inode().getPendingCount() > 0
        && ++count <= DumpLoader.INCOMPLETE_FILES_LISTED_MAX) {
      paths.add(FileNameCodec.of(node.path()));
    }
  }

  boolean isEmpty() {
    return count == 0 && removed == 0;
  }

  /** Returns the number of inodes of the {@link HeldTrash}. */
  public long removed() {
    return removed;
  }

  public JsonObject addTo(JsonObject report) {
    return report
        .with("unuploaded_files", count)
        .with("unuploaded_paths", paths)
        .with("restorable_inodes", removed);
  }

  public void print(PrintStream out) {
    if (count > 0) {
      out.printf(
          "%d files were not uploaded yet from write-back journals; in a copy of the metadata"
              + " they are unreadable until you rewrite or remove them, or run 'curvefs writeback"
              + " discard':%n",
          count);
      paths.forEach(path -> out.println("  " + TerminalEscaper.escape(path)));
    }
    if (removed > 0) {
      out.printf(
          "%d files and directories that were removed or replaced during uploads are kept in the"
              + " trash; before any discard, their owners get them back with 'curvefs writeback resume DIR', by"
              + " default for a day after a load or recovery%n",
          removed);
    }
  }
}
