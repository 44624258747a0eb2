package io.curvefs.cli.snapshot;

import io.curvefs.cli.support.JobOptions;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.proto.RollBackTree;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Locale;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Restores a snapshot to a new directory, or rolls its tree back. The mount does the work. */
@Command(
    name = "restore",
    description = {
      "Make a writable tree from a snapshot, without copying its data.",
      "DST appears only when it is complete. With --in-place, DIR itself is rolled back after its"
          + " present state is saved as a snapshot; stop the programs that write to it first."
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  curvefs snapshot restore /mnt/train/imagenet v2 /mnt/train/imagenet-v2",
      "  curvefs snapshot restore /mnt/train/imagenet v2 --in-place"
    })
public final class SnapshotRestoreCommand implements Callable<Integer> {
  private static final String DEVICE = "unix:dev";
  private static final DateTimeFormatter SAVED_NAME =
      DateTimeFormatter.ofPattern("'before-restore-'yyyyMMdd'T'HHmmss.SSS'Z'", Locale.ROOT)
          .withZone(ZoneOffset.UTC);

  @Parameters(
      index = "0",
      paramLabel = "DIR",
      description = "Directory in a mount. It need not exist any more.")
  private String directory;

  @Parameters(index = "1", paramLabel = "NAME", description = "Name of a snapshot.")
  private String name;

  @Parameters(
      index = "2",
      arity = "0..1",
      paramLabel = "DST",
      description = "New directory in the same mount.")
  private @Nullable Path destination;

  @Option(names = "--in-place", description = "Roll DIR back instead of creating DST.")
  private boolean inPlace;

  @Mixin private JobOptions options;

  @Override
  public Integer call() throws IOException {
    JobOptions.requireThreads(options.threads());
    if (inPlace == (destination != null)) {
      throw new IllegalArgumentException(
          "give either a new directory DST, or --in-place to roll DIR back");
    }
    SnapshotSource source = SnapshotSource.ofTreeOrSnapshots(directory);
    source.requireTrustedSnapshots();
    if (destination != null) {
      return restore(source, destination.toAbsolutePath());
    }
    return Files.exists(source.tree(), LinkOption.NOFOLLOW_LINKS)
        ? rollBack(source)
        : restore(source, source.tree());
  }

  private int restore(SnapshotSource source, Path tree) throws IOException {
    String ticket = source.ticket(name);
    Path parent = tree.getParent();
    if (parent == null || Files.exists(tree, LinkOption.NOFOLLOW_LINKS)) {
      throw new IOException(
          FileNameCodec.of(tree)
              + " already exists: choose a new name, or roll DIR back with --in-place");
    }
    if (!Files.getAttribute(parent, DEVICE).equals(Files.getAttribute(source.parent(), DEVICE))) {
      throw new IOException(
          "%s is not in the snapshot's mount: choose a path there, or copy %s with 'cp -a'"
              .formatted(FileNameCodec.of(tree), FileNameCodec.of(source.snapshot(name))));
    }
    TreeRequest.Builder request = TreeRequest.newBuilder();
    request
        .getRestoreSnapshotBuilder()
        .setSnapshot(ticket)
        .setName(FileNameCodec.byteString(tree.getFileName()));
    return run(parent, request, new RestoreReport(name, tree, null, options.json()));
  }

  private int rollBack(SnapshotSource source) throws IOException {
    String savedAs = SAVED_NAME.format(Instant.now());
    RollBackTree.Builder rollBack =
        RollBackTree.newBuilder()
            .setSnapshot(source.ticket(name))
            .setSource(source.name())
            .setSaveAs(FileNameCodec.byteString(savedAs));
    for (Path point : MountTable.below(source.tree())) {
      rollBack.addMountPoints(FileNameCodec.byteString(point));
    }
    return run(
        source.parent(),
        TreeRequest.newBuilder().setRollBack(rollBack),
        new RestoreReport(name, source.tree(), source.snapshot(savedAs), options.json()));
  }

  private int run(Path parent, TreeRequest.Builder request, RestoreReport report)
      throws IOException {
    TreeJobHandle job = TreeJobHandle.start(parent, request.setThreads(options.threads()).build());
    try (job) {
      return report.finish(report.await(job));
    } catch (IOException e) {
      throw report.lost(e);
    }
  }
}
