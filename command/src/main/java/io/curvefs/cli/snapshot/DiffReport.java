package io.curvefs.cli.snapshot;

import com.google.protobuf.ByteString;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.tree.JobReport;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.diff.SnapshotDiffJob;
import io.curvefs.proto.PathChange;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** Prints the changes that a diff job finds, in sorted batches, so memory is bounded. */
final class DiffReport extends JobReport {
  private static final int BATCH = 100_000;
  private static final int BUFFER_CHARS = 64 << 10;

  private final Path tree;
  private final boolean json;
  private final Runnable cancel;
  private final List<TreeProblem> pending = new ArrayList<>();
  private final Map<ChangeLabel, Long> totals = new EnumMap<>(ChangeLabel.class);
  private final StringBuilder output = new StringBuilder();
  private long printed;

  private enum ChangeLabel {
    ADDED('A'),
    REMOVED('D'),
    MODIFIED('M'),
    ATTRIBUTES('P');

    final char letter;

    ChangeLabel(char letter) {
      this.letter = letter;
    }

    static ChangeLabel of(PathChange change) {
      return switch (change.getKind()) {
        case ADDED -> ADDED;
        case REMOVED -> REMOVED;
        case ATTRIBUTES -> ATTRIBUTES;
        case MODIFIED, UNCHANGED, UNRECOGNIZED -> MODIFIED;
      };
    }

    String key() {
      return name().toLowerCase(Locale.ROOT);
    }
  }

  /**
   * Creates the report.
   *
   * @param cancel stops the job when standard output is closed
   */
  DiffReport(Path tree, boolean json, Runnable cancel) {
    this.tree = tree;
    this.json = json;
    this.cancel = cancel;
    output.append(json ? "{\n  \"changes\" : [" : "");
  }

  @Override
  public void progressed() {
    progress.show(
        "compared %d entries, found %d changes"
            .formatted(count(SnapshotDiffJob.COMPARED), printed + pending.size()));
  }

  @Override
  public void received(TreeProblem problem) {
    if (!problem.hasChange()) {
      warn("skipped: " + describe(tree, problem));
      return;
    }
    pending.add(problem);
    if (pending.size() == BATCH) {
      printPending();
    }
  }

  private void printPending() {
    progress.clear();
    pending.sort(
        Comparator.comparing(TreeProblem::getPath, ByteString.unsignedLexicographicalComparator()));
    for (TreeProblem found : pending) {
      append(
          found.getPath().isEmpty() ? "." : FileNameCodec.of(found.getPath()), found.getChange());
      if (output.length() >= BUFFER_CHARS) {
        flush();
      }
    }
    pending.clear();
    flush();
    if (System.out.checkError()) {
      cancel.run();
    }
  }

  private void append(String path, PathChange change) {
    ChangeLabel label = ChangeLabel.of(change);
    if (json) {
      output
          .append(printed == 0 ? "\n" : ",\n")
          .append(
              "    { \"path\" : %s, \"change\" : \"%s\", \"directory\" : %b }"
                  .formatted(JsonOutput.text(path), label.key(), change.getDirectory()));
    } else {
      output
          .append(label.letter)
          .append(' ')
          .append(TerminalEscaper.escape(path))
          .append(change.getDirectory() ? "/\n" : "\n");
    }
    totals.merge(label, 1L, Long::sum);
    printed++;
  }

  private void flush() {
    System.out.print(output);
    output.setLength(0);
  }

  /** Prints the rest and the totals, and returns the exit status. */
  int finish(TreeStatus last) throws IOException {
    if (System.out.checkError()) {
      return 1;
    }
    if (last.hasFailure()) {
      throw new IOException(describe(tree, last.getFailure()));
    }
    printPending();
    long skipped = last.getCountsOrDefault(TreeJobContext.SKIPPED, 0);
    if (json) {
      output.append("\n  ],\n");
      for (ChangeLabel label : ChangeLabel.values()) {
        output.append("  \"%s\" : %d,\n".formatted(label.key(), total(label)));
      }
      output.append("  \"skipped\" : %d\n}\n".formatted(skipped));
      flush();
    } else {
      System.err.printf(
          "%d added, %d removed, %d modified, %d with changed attributes%n",
          total(ChangeLabel.ADDED),
          total(ChangeLabel.REMOVED),
          total(ChangeLabel.MODIFIED),
          total(ChangeLabel.ATTRIBUTES));
    }
    return skipped == 0 && !System.out.checkError() ? 0 : 1;
  }

  private long total(ChangeLabel label) {
    return totals.getOrDefault(label, 0L);
  }
}
