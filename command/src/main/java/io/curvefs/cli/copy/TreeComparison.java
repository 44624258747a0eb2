package io.curvefs.cli.copy;

import com.google.protobuf.ByteString;
import io.curvefs.cli.tree.JobResults;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.copy.CopyJob;
import io.curvefs.client.tree.importing.ImportFilter;
import io.curvefs.proto.CompareTree;
import io.curvefs.proto.DirectoryDifferences;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * Finds the entries that a further pass of a copy has to visit, by having the mount compare the
 * source's listing with its own. It only narrows the walks that follow, which decide what happens
 * to an entry. Until it has run, and if the differences do not fit in memory, they visit all.
 * Single use.
 */
final class TreeComparison {
  /** Limits the heap of each selection. */
  private static final long SELECTION_BYTES_MAX = 64 << 20;

  /** Stands for a directory itself, with everything below it. */
  private static final List<ByteString> WHOLE = List.of(ByteString.EMPTY);

  private final CopyReport report;
  private volatile EntrySelection changed = EntrySelection.ALL;
  private EntrySelection extra = EntrySelection.ALL;
  private long changedBytes;
  private long extraBytes;
  private long unchanged;

  TreeComparison(CopyReport report) {
    this.report = report;
  }

  /** The entries of the source that may have to be copied, or that lose an entry. */
  EntrySelection changed() {
    return changed;
  }

  /** The entries of the destination that the source may lack, if they were asked for. */
  EntrySelection extra() {
    return extra;
  }

  /** Compares two directories, and counts the entries that need no visit as unchanged. */
  void run(
      Path source,
      Path destination,
      ImportFilter filter,
      CopyAclPolicy acls,
      boolean findsExtras,
      int threads)
      throws IOException {
    changed = new EntrySelection();
    extra = new EntrySelection();
    for (Path point : MountTable.below(destination)) { // the mount may not see this process's
      select(changed, names(FileNameCodec.byteString(FileNameCodec.of(point))), WHOLE);
    }
    TreeRequest request =
        TreeRequest.newBuilder()
            .setThreads(threads)
            .setCompare(CompareTree.newBuilder().setFindExtras(findsExtras))
            .build();
    TreeJobHandle job = TreeJobHandle.start(destination, request);
    SourceListing listing = new SourceListing(source, filter, this::needsListing, threads);
    CopySender sender = new CopySender(listing, job, acls);
    sender.start();
    new JobResults<>(DirectoryDifferences.parser(), this::add, this::progressed)
        .complete(job, destination);
    Throwable failure = sender.failure();
    if (failure != null) {
      throw new IllegalStateException("listing the source failed unexpectedly", failure);
    }
    report.unchanged(changed.isAll() ? 0 : unchanged);
  }

  private boolean needsListing(String directory) {
    return !changed.includesAllBelow(names(FileNameCodec.byteString(directory)));
  }

  private void progressed(Map<String, Long> counts) {
    unchanged = counts.getOrDefault(CopyJob.UNCHANGED, 0L);
    report.comparing(unchanged);
  }

  private void add(DirectoryDifferences found) {
    List<String> directory = names(found.getPath());
    changedBytes += select(changed, directory, found.getChangedList());
    if (found.getExtraCount() > 0) {
      extraBytes += select(extra, directory, found.getExtraList());
    }
    if (changedBytes > SELECTION_BYTES_MAX
        || (directory.isEmpty() && found.getChangedList().contains(ByteString.EMPTY))) {
      changed = EntrySelection.ALL; // which ends the listing
    }
    if (extraBytes > SELECTION_BYTES_MAX || changed.isAll()) {
      extra = EntrySelection.ALL;
    }
  }

  private static long select(EntrySelection into, List<String> directory, List<ByteString> names) {
    int last = directory.size() - 1;
    return last >= 0 && names.contains(ByteString.EMPTY)
        ? into.add(directory.subList(0, last), List.of(directory.get(last)))
        : into.add(directory, names.stream().map(FileNameCodec::of).toList());
  }

  private static List<String> names(ByteString path) {
    return FileNameCodec.names(path).stream().map(FileNameCodec::of).toList();
  }
}
