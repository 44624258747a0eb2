package io.curvefs.cli.volume;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.volume.DefragReport;
import io.curvefs.admin.volume.VolumeProvisioner;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.cli.volume.defrag.DefragListener;
import io.curvefs.cli.volume.defrag.DefragResult;
import io.curvefs.cli.volume.defrag.Defragmenter;
import io.curvefs.cli.volume.defrag.FragmentationTotals;
import io.curvefs.client.file.volume.RegisteredVolumeOpener;
import io.curvefs.client.file.volume.VolumeDefragmenter;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.process.ShutdownCloser;
import io.curvefs.client.text.ByteSize;
import io.curvefs.runtime.flow.ByteRateLimiter;
import java.io.IOException;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Defragments files on volumes. */
@Command(
    name = "defrag",
    description = {
      "Defragment files while the file system is in use.",
      "Run it on a host that can reach the volumes. Each fragmented chunk (64 MiB of a"
          + " file) is copied to contiguous free space and committed atomically, so the"
          + " command can be interrupted at any time without losing progress.",
      "Each fragmented file is reported as moved, skipped or failed, with a reason. A"
          + " file is skipped if it is open, was open in the last few seconds, or no free"
          + " extent is long enough. The old blocks are quarantined like any freed space.",
      "Exits with 0 if no file failed."
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  curvefs volume defrag fast --meta HOST1:6700 --plan            show the plan;"
          + " change nothing",
      "  curvefs volume defrag fast --meta HOST1:6700 --bandwidth 100M  move at most"
          + " 100 MiB per second"
    })
final class VolumeDefragCommand extends FileSystemArgumentCommand {
  @Option(names = "--plan", description = "Show what would be moved; change nothing.")
  private boolean plan;

  @Option(
      names = "--bandwidth",
      paramLabel = "SIZE",
      description =
          "Limit on file data moved per second, such as 100M; each byte is read and"
              + " written. Default: no limit")
  private @Nullable String bandwidth;

  @Option(names = "--json", description = "Print JSON at the end.")
  private boolean json;

  @Override
  public Integer call() throws IOException, InterruptedException {
    ByteRateLimiter limit =
        ByteRateLimiter.of(bandwidth == null ? 0 : ByteSize.parse("--bandwidth", bandwidth));
    try (AdminClient client = connect()) {
      VolumeProvisioner.require(
          client.route(name, AdminClient.DEFAULT_TIMEOUT).getFileSystem(),
          "use 'curvefs compact' for files in a bucket");
    }
    try (MetaClient meta = connect(name, "curvefs volume defrag")) {
      NamespaceClient namespace = new NamespaceClient(meta, MetaOptions.DEFAULTS);
      Defragmenter defragmenter = new Defragmenter(namespace, meta);
      if (plan) {
        new DefragReport(name, defragmenter.survey()).print(json);
        return 0;
      }
      RegisteredVolumeOpener volumes = new RegisteredVolumeOpener(meta);
      try (ShutdownCloser closer = new ShutdownCloser()) { // or Ctrl-C would leave space held
        VolumeDefragmenter mover =
            closer.add(VolumeDefragmenter.open(namespace, meta, volumes, volumes.numbers(), limit));
        DefragReport report = new DefragReport(name, defragmenter.survey());
        report.ended(defragment(defragmenter, mover, report));
        report.print(json);
        return report.exitStatus();
      }
    }
  }

  /** Runs the defragmenter and, unless the output is JSON, shows its progress. */
  private FragmentationTotals defragment(
      Defragmenter defragmenter, VolumeDefragmenter mover, DefragReport report)
      throws IOException, InterruptedException {
    if (!json) {
      System.err.println(DefragReport.text(report.before()));
    }
    ProgressLine lines = new ProgressLine(); // unused on a terminal, so there is nothing to clear
    try (TerminalProgressBar bar =
        json
            ? TerminalProgressBar.NONE
            : TerminalProgressBar.ofBytes("defrag", report.before().bytesToMove())) {
      return defragmenter.run(
          mover,
          new DefragListener() {
            @Override
            public void fileFinished(DefragResult end) {
              report.ended(end);
              show();
            }

            @Override
            public void copied(long bytes) {
              report.copied(bytes);
              show();
            }

            private void show() {
              if (bar.isShown()) {
                bar.show(
                    report.bytesCopied(), report.filesProcessed() + " files, " + report.rate());
              } else if (!json) {
                lines.show(report.progress());
              }
            }
          });
    }
  }
}
