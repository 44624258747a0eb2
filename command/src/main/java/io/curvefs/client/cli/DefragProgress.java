package io.curvefs.client.cli;

import io.curvefs.client.defrag.DefragListener;
import io.curvefs.client.defrag.FileEnd;
import io.curvefs.client.terminal.LiveBar;
import java.util.concurrent.TimeUnit;

/** Shows how far a defragmentation is: a bar on a terminal, else a line every few seconds. */
final class DefragProgress implements DefragListener, AutoCloseable {
  private static final long SHOW_NANOS = TimeUnit.MILLISECONDS.toNanos(200);
  private static final long LINE_NANOS = TimeUnit.SECONDS.toNanos(5);

  private final DefragReport report;
  private final boolean quiet;
  private final LiveBar bar;
  private long shownAt = System.nanoTime();

  /**
   * @param quiet say nothing
   */
  DefragProgress(DefragReport report, boolean quiet) {
    this.report = report;
    this.quiet = quiet;
    if (!quiet) {
      System.err.println(DefragReport.text(report.before()));
    }
    this.bar = quiet ? LiveBar.NONE : LiveBar.ofBytes("defrag", report.before().bytesToMove());
  }

  @Override
  public void ended(FileEnd end) {
    report.ended(end);
    show();
  }

  @Override
  public void copied(long bytes) {
    report.copied(bytes);
    show();
  }

  private void show() {
    long now = System.nanoTime();
    if (quiet || now - shownAt < (bar.isShown() ? SHOW_NANOS : LINE_NANOS)) {
      return;
    }
    shownAt = now;
    if (bar.isShown()) {
      bar.show(report.bytesCopied(), report.filesEnded() + " files, " + report.rate());
    } else {
      System.err.println(report.progress());
    }
  }

  @Override
  public void close() {
    bar.close();
  }
}
