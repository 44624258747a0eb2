package io.curvefs.cli.clone;

import com.google.protobuf.ByteString;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.tree.TreeJobRunner;
import io.curvefs.client.mount.MountTable;
import io.curvefs.client.mount.TreeJobHandle;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.CloneCounts;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobs;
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
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Clones a file or a tree by copying only metadata. The mount does the work. */
@Command(
    name = "clone",
    description = {
      "Copy a file or directory tree without copying its data. Works within a mount of"
          + " a file system that is stored in a bucket.",
      "The clone shares the original's objects; either can be changed or deleted"
          + " without affecting the other.",
      "Links, special files, modes, times, extended attributes and ACLs are preserved,"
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
          "Destination in the same mount; it must not exist, unless it is an incomplete clone of SRC.")
  private Path destination;

  @Option(
      names = "--threads",
      paramLabel = "N",
      defaultValue = "8",
      description = "Number of batches of files cloned in parallel. Default: ${DEFAULT-VALUE}")
  private int threads;

  @Override
  public Integer call() throws IOException {
    if (threads < 1 || threads > TreeJobs.THREADS_MAX) {
      throw new IllegalArgumentException(
          "option --threads must be from 1 to " + TreeJobs.THREADS_MAX);
    }
    Path original = source.toRealPath();
    Path directory = destinationDirectory(original);
    if (MountTable.containing(original).isEmpty()) {
      throw new IOException(
          FileNameCodec.of(source)
              + " is not in a CurveFS mount: 'grep fuse.curvefs /proc/mounts' lists them");
    }
    if (Files.isRegularFile(original) && !Files.isReadable(original)) {
      throw new AccessDeniedException(FileNameCodec.of(source));
    }

    String ticket = TreeJobHandle.ticket(original);
    if (ticket == null) {
      if (Files.exists(destination, LinkOption.NOFOLLOW_LINKS)) {
        throw alreadyExists();
      }
      return new PerFileClone(source, destination, threads).run();
    }

    long begun = System.nanoTime();
    Map<String, Long> counts = run(original, ticket, directory);
    long ownersLost = counts.getOrDefault(CloneCounts.OWNERS_LOST, 0L);
    long attributesLost = counts.getOrDefault(CloneCounts.ATTRIBUTES_LOST, 0L);
    if (ownersLost + attributesLost > 0) {
      System.err.printf(
          "curvefs: no permission to preserve the owner or group of %d inodes, and %d"
              + " extended attributes%n",
          ownersLost, attributesLost);
    }
    long skipped = counts.getOrDefault(TreeJobContext.SKIPPED, 0L);
    System.out.printf(
        "cloned %d files (%s), %d directories and %d links or special files in %.1f s%s%n",
        counts.getOrDefault(CloneCounts.FILES, 0L),
        bytes(counts),
        counts.getOrDefault(CloneCounts.DIRECTORIES, 0L),
        counts.getOrDefault(CloneCounts.OTHERS, 0L),
        (System.nanoTime() - begun) / 1e9,
        skipped == 0 ? "" : "; " + skipped + " skipped");
    return skipped == 0 ? 0 : 1;
  }

  private static String bytes(Map<String, Long> counts) {
    return ByteSize.text((double) counts.getOrDefault(CloneCounts.BYTES, 0L));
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

  /** Runs the job and returns its counters. */
  private Map<String, Long> run(Path original, String ticket, Path directory) throws IOException {
    CloneTree.Builder clone =
        CloneTree.newBuilder()
            .setSource(ticket)
            .setName(ByteString.copyFrom(FileNameCodec.bytes(destination.getFileName())));
    for (Path point : MountTable.below(original)) {
      clone.addMountPoints(ByteString.copyFrom(FileNameCodec.bytes(point)));
    }
    TreeJobHandle job =
        TreeJobHandle.start(
            directory, TreeRequest.newBuilder().setThreads(threads).setClone(clone).build());
    boolean isTree = Files.isDirectory(original);
    TreeStatus last;
    try (job;
        ProgressLine progress = new ProgressLine()) {
      last = TreeJobRunner.await(job, new CloneProgress(original, isTree, progress));
    } catch (IOException e) {
      throw new IOException(e.getMessage() + advice(isTree), e);
    }
    if (!last.hasFailure()) {
      return last.getCountsMap();
    }
    boolean hasStarted = last.containsCounts(CloneCounts.DIRECTORIES);
    if (!hasStarted && last.getFailure().getErrno() == ErrorCode.EEXIST.code()) {
      throw alreadyExists();
    }
    throw new IOException(
        TreeJobRunner.describe(destination, last.getFailure())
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

  private final class CloneProgress implements TreeJobRunner.Listener {
    private final Path original;
    private final boolean isTree;
    private final ProgressLine line;

    CloneProgress(Path original, boolean isTree, ProgressLine line) {
      this.original = original;
      this.isTree = isTree;
      this.line = line;
    }

    @Override
    public void progressed(Map<String, Long> counts) {
      long cloned =
          Stream.of(CloneCounts.FILES, CloneCounts.DIRECTORIES, CloneCounts.OTHERS)
              .mapToLong(name -> counts.getOrDefault(name, 0L))
              .sum();
      line.show(
          "cloned %d entries, %s; %d found so far"
              .formatted(cloned, bytes(counts), counts.getOrDefault(CloneCounts.FOUND, 0L)));
    }

    @Override
    public void skipped(TreeProblem problem) {
      line.clear();
      System.err.println("curvefs: skipped: " + TreeJobRunner.describe(original, problem));
    }

    @Override
    public void interrupted(TreeStatus last) {
      line.clear();
      System.err.println(
          last.hasFailure()
              ? "curvefs: interrupted" + advice(isTree)
              : "curvefs: interrupted after the clone was complete");
    }
  }
}
