package io.curvefs.cli.copy;

import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.copy.CopyRules;
import io.curvefs.client.tree.copy.CopyStreamWriter;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import java.io.IOException;

/**
 * Lists the entries that the copy of a directory would add or replace. Reads no contents.
 *
 * @param removesExtras whether a directory makes way for a file, and the reverse
 */
record CopyPreview(ReplacementRule rule, boolean removesExtras, CopyReport report) {
  void run(CopyEntryScanner scanner) throws IOException {
    SeparatedLinks separated = new SeparatedLinks();
    for (var found = scanner.next(); found != null; found = scanner.next()) {
      if (!CopyAclPolicy.isRoot(found.entry()) || !found.entry().getProblem().isEmpty()) {
        preview(found, scanner, separated);
      }
    }
  }

  private void preview(
      CopyEntryScanner.Found found, CopyEntryScanner scanner, SeparatedLinks separated) {
    CopyEntry entry = found.entry();
    String path = FileNameCodec.of(entry.getPath());
    Inode source = entry.getInode();
    Inode existing = found.existing();
    boolean isDirectory = source.getType() == FileType.DIRECTORY;
    if (!entry.getProblem().isEmpty()) {
      report.skipped(path, entry.getProblem());
    } else if (existing == null) {
      report.wouldCopy("add", path, entry);
    } else if (isDirectory != (existing.getType() == FileType.DIRECTORY)) {
      if (removesExtras) {
        report.wouldCopy("add", path, entry);
      } else {
        report.skipped(path, "only one side has a directory of this name: --delete replaces it");
      }
    } else if (rule.keepsAsNewer(source, existing)) {
      report.skipped(path, ReplacementRule.NEWER);
    } else if (!isDirectory) {
      boolean isUnchanged =
          CopyStreamWriter.hasData(entry)
              ? DirectorySource.isUnchanged(
                  new LocalXattrs(found.path()).addTo(entry), existing, found.copy(), scanner)
              : CopyRules.isUnchanged(source, existing);
      if (rule == ReplacementRule.ALL
          || !isUnchanged
          || separated.sharesCopy(entry, existing, found.copy())) {
        report.wouldCopy("update", path, entry);
      } else {
        report.unchanged(1);
      }
    }
  }
}
