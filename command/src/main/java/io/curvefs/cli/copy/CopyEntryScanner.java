package io.curvefs.cli.copy;

import com.google.protobuf.ByteString;
import io.curvefs.cli.local.DirectoryWalker;
import io.curvefs.cli.local.FileStatus;
import io.curvefs.cli.local.FileStatus.InodeKey;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.proto.CopyEntry;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Turns a local tree into the entries of a copy, each directory before its entries, and recognizes
 * hard links. Not thread-safe.
 */
final class CopyEntryScanner implements Closeable {
  /** Limits the files with further links still to come; about 200 MiB. */
  private static final int LINKED_FILES_MAX = 1_000_000;

  /**
   * An entry of the tree.
   *
   * @param copy where an earlier copy may be; null if there is certainly none
   */
  record Found(CopyEntry entry, Path path, @Nullable Path copy) {}

  private record FirstLink(ByteString path, int linksLeft) {}

  private final DirectoryWalker<Found> walker = new DirectoryWalker<>();
  private final Map<InodeKey, FirstLink> linked = new HashMap<>();
  private @Nullable Found queued;
  private boolean hasWarned;

  /**
   * Starts a walk.
   *
   * @param copy the root of an earlier copy, if any
   */
  CopyEntryScanner(Path root, @Nullable Path copy) throws IOException {
    queued = new Found(CopyEntry.newBuilder().setInode(LocalInodes.read(root)).build(), root, copy);
    walker.enter(root, queued);
  }

  @Nullable Found next() throws IOException {
    if (queued != null) {
      Found root = queued;
      queued = null;
      return root;
    }
    for (DirectoryWalker.Step<Found> step = walker.next(); step != null; step = walker.next()) {
      if (step instanceof DirectoryWalker.Entry<Found> entry && !isDiscarded(entry.path())) {
        return visit(entry.parent(), entry.path());
      }
      if (step instanceof DirectoryWalker.End<Found> end && end.failure() != null) {
        return failed(end.directory().entry().toBuilder(), end.directory().path(), end.failure());
      }
    }
    return null;
  }

  /** Whether a file's lost data was given up, which a mount shows only by its name and an error. */
  private static boolean isDiscarded(Path path) {
    try {
      if (CheckpointNames.isLost(FileNameCodec.of(path.getFileName()))
          && Files.isRegularFile(path, LinkOption.NOFOLLOW_LINKS)) {
        Files.newByteChannel(path).close();
      }
      return false;
    } catch (IOException e) {
      return NioExceptionMessages.reason(e).startsWith("host is down");
    }
  }

  private Found visit(Found parent, Path path) {
    Path name = path.getFileName();
    ByteString prefix = parent.entry().getPath();
    String relative = (prefix.isEmpty() ? "" : "/") + FileNameCodec.of(name);
    CopyEntry.Builder entry =
        CopyEntry.newBuilder().setPath(prefix.concat(FileNameCodec.byteString(relative)));
    Path copy = parent.copy() == null ? null : parent.copy().resolve(name);
    try {
      FileStatus status = FileStatus.of(path);
      entry.setInode(LocalInodes.of(path, status));
      if (!status.isDirectory()) {
        if (status.links() > 1) {
          trackLink(status, entry);
        }
        return new Found(entry.build(), path, copy);
      }
      boolean hasCopy = copy != null && Files.isDirectory(copy, LinkOption.NOFOLLOW_LINKS);
      Found directory = new Found(entry.build(), path, hasCopy ? copy : null);
      walker.enter(path, directory);
      return directory;
    } catch (IOException e) {
      return failed(entry, path, e);
    }
  }

  private static Found failed(CopyEntry.Builder entry, Path path, IOException failure) {
    return new Found(entry.setProblem(NioExceptionMessages.reason(failure)).build(), path, null);
  }

  private void trackLink(FileStatus status, CopyEntry.Builder entry) {
    FirstLink first = linked.remove(status.key());
    if (first != null) {
      entry.setHardLink(first.path());
      if (first.linksLeft() > 1) {
        linked.put(status.key(), new FirstLink(first.path(), first.linksLeft() - 1));
      }
    } else if (linked.size() < LINKED_FILES_MAX) {
      linked.put(status.key(), new FirstLink(entry.getPath(), status.links() - 1));
    } else if (!hasWarned) {
      hasWarned = true;
      System.err.println(
          "curvefs: more than a million files have hard links: further links become separate"
              + " files");
    }
  }

  @Override
  public void close() throws IOException {
    walker.close();
  }
}
