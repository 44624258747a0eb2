package io.curvefs.cli.clone;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.terminal.TerminalDetector;
import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountSourceAddress;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Routing;
import io.curvefs.runtime.rpc.RpcErrors;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;

/**
 * Clones through system calls, one file at a time, where the mount cannot run the job in batches,
 * because it cannot see the caller's groups.
 */
public final class PerFileClone {

  private final Path source;
  private final Path destination;
  private final int threads;
  private long skipped;

  public PerFileClone(Path source, Path destination, int threads) {
    this.source = source;
    this.destination = destination;
    this.threads = threads;
  }

  /** Clones to a destination that does not exist, prints the result and returns the exit status. */
  public int run(boolean json) throws IOException {
    Path original = source.toRealPath();
    Path copy = destination.toAbsolutePath();
    requireCloneSupport(original);

    long begun = System.nanoTime();
    CloneTotals cloned = run(original, copy);
    return cloned.print(begun, skipped, json);
  }

  /** Returns the mount that contains {@code original}, the real path of {@code source}. */
  @CanIgnoreReturnValue
  static MountTable.MountEntry requireMount(Path source, Path original) throws IOException {
    String advice = " is not in a CurveFS mount: 'grep fuse.curvefs /proc/mounts' lists them";
    return MountTable.containing(original)
        .orElseThrow(() -> new IOException(FileNameCodec.of(source) + advice));
  }

  private void requireCloneSupport(Path original) throws IOException {
    MountTable.MountEntry entry = requireMount(source, original);
    MountSourceAddress spec = MountSourceAddress.parse(entry.source());
    try (AdminClient client = new AdminClient(spec.servers())) {
      Routing routing = client.route(spec.fileSystem(), CommandTimeouts.SHORT_TIMEOUT);
      if (routing.getFileSystem().hasVolumeStorage()) {
        throw new IOException(
            "'"
                + spec.fileSystem()
                + "' is on volumes, where files cannot share blocks: copy the data with 'cp -a'");
      }
    } catch (ErrorCodeException e) {
      // Users of the mount need no token: skip this check, and let the mount share what it can.
      if (!RpcErrors.isAuthFailure(e) && e.errorCode() != ErrorCode.NOT_GRANTED) {
        throw e;
      }
    }

    long staged;
    try {
      MountControlClient mount = MountControlClient.containing(original);
      staged = mount.backlog().map(MountControlClient.BacklogStatus::files).orElse(0L);
    } catch (IOException e) {
      return; // the mount's root cannot be queried from here
    }
    if (staged > 0) {
      System.err.printf(
          "curvefs: %d files are still in the write-back journal: any that are not"
              + " uploaded by the time they are cloned are copied instead%n",
          staged);
    }
  }

  private CloneTotals run(Path original, Path copy) throws IOException {
    try (ProgressLine lines = new ProgressLine();
        TerminalProgressBar bar =
            TerminalDetector.isStderrTerminal()
                ? TerminalProgressBar.ofSteps("clone", countEntries(original, lines))
                : TerminalProgressBar.NONE) {
      TreeCloner.CloneListener listener =
          new TreeCloner.CloneListener() {
            @Override
            public void progressed(CloneTotals soFar) {
              if (bar.isShown()) {
                bar.show(soFar.entries(), soFar.size());
              } else {
                lines.show("cloned " + soFar.entries() + " entries, " + soFar.size());
              }
            }

            @Override
            public void skipped(IOException reason) {
              skipped++;
              System.err.println(
                  "curvefs: skipped: " + TerminalEscaper.escape(describeFailure(reason)));
            }
          };
      return new TreeCloner(threads, listener).run(original, copy);
    } catch (IOException e) {
      if (e instanceof FileAlreadyExistsException
          || Files.notExists(copy, LinkOption.NOFOLLOW_LINKS)) {
        throw e;
      }
      throw new IOException(
          describeFailure(e)
              + "; "
              + FileNameCodec.of(destination)
              + " is incomplete: remove it before you try again",
          e);
    }
  }

  private static String describeFailure(IOException failure) {
    return String.valueOf(NioExceptionMessages.withReason(failure).getMessage());
  }

  /** Counts the entries in the tree, as the total for the progress bar. */
  private static long countEntries(Path original, ProgressLine progress) throws IOException {
    long[] names = {0};
    Files.walkFileTree(
        original,
        new SimpleFileVisitor<>() {
          @Override
          public FileVisitResult preVisitDirectory(Path directory, BasicFileAttributes attributes) {
            return visitFile(directory, attributes);
          }

          @Override
          public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) {
            progress.show("found " + ++names[0] + " entries");
            return FileVisitResult.CONTINUE;
          }

          @Override
          public FileVisitResult visitFileFailed(Path file, IOException reason) {
            return FileVisitResult.CONTINUE; // the clone itself reports the error
          }
        });
    return names[0];
  }
}
