package io.curvefs.cli.clone;

import io.curvefs.cli.support.JobOptions;
import io.curvefs.cli.tree.JobReport;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.clone.CloneCounts;
import io.curvefs.error.ErrorCode;
import io.curvefs.proto.CloneTree;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Clones a file or a tree by copying only metadata. The mount does the work. */
@Command(
    name = "clone",
    description = {
      "Copy a file or directory tree without copying its data. Works within a mount of"
          + " a file system that is stored in a bucket.",
      "The clone shares the original's objects; either can be changed or deleted without affecting"
          + " the other. Clones of imported files still need their source objects.",
      "Links, special files, modes, modification times, extended attributes and ACLs are preserved,"
          + " and owners if you have permission to set them. A clone is not a snapshot: each"
          + " file is cloned in its state at that moment.",
      "If a clone is interrupted, run the same command again to resume it."
    },
    footerHeading = "%nExample:%n",
    footer = "  curvefs clone /mnt/train/imagenet /mnt/train/imagenet-cleaned")
public final class CloneCommand implements Callable<Integer> {

  private static final String DEVICE = "unix:dev";

  @Parameters(index = "0", paramLabel = "SRC", description = "Source file or directory in a mount.")
  private Path source;

  @Parameters(
      index = "1",
      paramLabel = "DST",
      description =
          "Destination in the same mount; it must not exist, unless it is an incomplete clone of"
              + " SRC.")
  private Path destination;

  @Option(
      names = "--threads",
      paramLabel = "N",
      defaultValue = "8",
      description = "Number of batches of files cloned in parallel. Default: ${DEFAULT-VALUE}")
  private int threads;

  @Option(names = "--json", description = "Print the result as JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    JobOptions.requireThreads(threads);
    Path original = source.toRealPath();
    Path directory = destinationDirectory(original);
    PerFileClone.requireMount(source, original);
    if (Files.isRegularFile(original) && !Files.isReadable(original)) {
      throw new AccessDeniedException(FileNameCodec.of(source));
    }

    String ticket = TreeJobHandle.ticket(original);
    if (ticket == null) {
      if (Files.exists(destination, LinkOption.NOFOLLOW_LINKS)) {
        throw alreadyExists();
      }
      return new PerFileClone(source, destination, threads).run(json);
    }

    long begun = System.nanoTime();
    CloneTotals cloned = run(original, ticket, directory);
    return cloned.print(begun, cloned.count(TreeJobContext.SKIPPED), json);
  }

  /** Returns the real path of the directory that will contain the copy. */
  private Path destinationDirectory(Path original) throws IOException {
    String from = FileNameCodec.of(source);
    String to = FileNameCodec.of(destination);
    Path parent = destination.toAbsolutePath().getParent();
    // The mount decides whether an existing directory is an incomplete clone.
    boolean mayResume =
        Files.isDirectory(original)
            && Files.isDirectory(destination, LinkOption.NOFOLLOW_LINKS)
            && !destination.endsWith(".")
            && !destination.endsWith("..");
    if (parent == null || (Files.exists(destination, LinkOption.NOFOLLOW_LINKS) && !mayResume)) {
      throw alreadyExists();
    }
    Path directory = parent.toRealPath();
    if (directory.startsWith(original)) {
      throw new IOException(
          to + " is inside " + from + ": choose a destination outside the source");
    }
    if (!Files.getAttribute(directory, DEVICE).equals(Files.getAttribute(original, DEVICE))) {
      throw mayResume
          ? alreadyExists()
          : new IOException(
              from
                  + " and "
                  + to
                  + " are not in the same mount: objects can be shared only within one file system;"
                  + " use paths in the same mount, or copy the data with 'cp -a'");
    }
    return directory;
  }

  private IOException alreadyExists() {
    return new IOException(
        FileNameCodec.of(destination) + " already exists: DST must be the new name of the copy");
  }

  private CloneTotals run(Path original, String ticket, Path directory) throws IOException {
    CloneTree.Builder clone =
        CloneTree.newBuilder()
            .setSource(ticket)
            .setName(FileNameCodec.byteString(destination.getFileName()));
    for (Path point : MountTable.below(original)) {
      clone.addMountPoints(FileNameCodec.byteString(point));
    }
    TreeJobHandle job =
        TreeJobHandle.start(
            directory, TreeRequest.newBuilder().setThreads(threads).setClone(clone).build());
    boolean isTree = Files.isDirectory(original);
    TreeStatus last;
    try {
      last = report(original, isTree).run(job);
    } catch (IOException e) {
      throw new IOException(e.getMessage() + advice(isTree), e);
    }
    if (!last.hasFailure()) {
      return new CloneTotals(last.getCountsMap());
    }
    boolean hasStarted = last.containsCounts(CloneCounts.DIRECTORIES);
    if (!hasStarted && last.getFailure().getErrno() == ErrorCode.EEXIST.code()) {
      throw alreadyExists();
    }
    throw new IOException(
        JobReport.describe(destination, last.getFailure())
            + (hasStarted || !isTree ? advice(isTree) : ""));
  }

  /** Says what to do about an incomplete destination, if there may be one. */
  private String advice(boolean isTree) {
    if (Files.notExists(destination, LinkOption.NOFOLLOW_LINKS)) {
      return "";
    }
    return "; "
        + FileNameCodec.of(destination)
        + " is incomplete: "
        + (isTree
            ? "run the same command again to resume, or remove it"
            : "remove it before you try again");
  }

  private JobReport report(Path original, boolean isTree) {
    return new JobReport() {
      @Override
      public void progressed() {
        CloneTotals soFar = new CloneTotals(counts);
        progress.show(
            "cloned %d entries, %s; %d found so far"
                .formatted(soFar.entries(), soFar.size(), soFar.count(CloneCounts.FOUND)));
      }

      @Override
      public void received(TreeProblem problem) {
        warn("skipped: " + JobReport.describe(original, problem));
      }

      @Override
      public void interrupted(TreeStatus last) {
        warn(
            last.hasFailure()
                ? "interrupted" + advice(isTree)
                : "interrupted after the clone was complete");
      }
    };
  }
}
