package io.curvefs.cli.copy;

import com.google.protobuf.ByteString;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.FileType;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Iterator;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Lists a local tree depth first, each directory before its entries, and recognizes hard links.
 * Holds no listing in memory. Not thread-safe.
 */
final class LocalTreeWalker implements Closeable {
  /** Limits the files with further links still to come; about 200 MiB. */
  private static final int LINKED_FILES_MAX = 1_000_000;

  /**
   * An entry of the tree.
   *
   * @param copy where an earlier copy may be; null if there is certainly none
   */
  record Found(CopyEntry entry, Path path, @Nullable Path copy) {}

  private record Listing(Found directory, DirectoryStream<Path> stream, Iterator<Path> entries) {}

  private record FirstLink(ByteString path, int linksLeft) {}

  private final Deque<Listing> listings = new ArrayDeque<>();
  private final Map<Object, FirstLink> linked = new HashMap<>();
  private @Nullable Found queued;
  private boolean hasWarned;

  /**
   * Starts a walk.
   *
   * @param copy the root of an earlier copy, if any
   */
  LocalTreeWalker(Path root, @Nullable Path copy) throws IOException {
    queued =
        new Found(CopyEntry.newBuilder().setInode(LocalInode.of(root).inode()).build(), root, copy);
    enter(queued);
  }

  private void enter(Found directory) throws IOException {
    @SuppressWarnings("StreamResourceLeak") // closed with its listing
    DirectoryStream<Path> stream = Files.newDirectoryStream(directory.path());
    listings.push(new Listing(directory, stream, stream.iterator()));
  }

  @Nullable Found next() throws IOException {
    if (queued != null) {
      Found root = queued;
      queued = null;
      return root;
    }
    for (Listing listing = listings.peek(); listing != null; listing = listings.peek()) {
      try {
        if (listing.entries().hasNext()) {
          return visit(listing.directory(), listing.entries().next());
        }
      } catch (DirectoryIteratorException e) {
        listings.pop().stream().close();
        CopyEntry.Builder entry = listing.directory().entry().toBuilder();
        return failed(entry, listing.directory().path(), Objects.requireNonNull(e.getCause()));
      }
      listings.pop().stream().close();
    }
    return null;
  }

  private Found visit(Found parent, Path path) {
    Path name = path.getFileName();
    ByteString prefix = parent.entry().getPath();
    String relative = (prefix.isEmpty() ? "" : "/") + FileNameCodec.of(name);
    CopyEntry.Builder entry =
        CopyEntry.newBuilder()
            .setPath(prefix.concat(ByteString.copyFrom(FileNameCodec.bytes(relative))));
    Path copy = parent.copy() == null ? null : parent.copy().resolve(name);
    try {
      LocalInode local = LocalInode.of(path);
      entry.setInode(local.inode());
      if (local.inode().getType() != FileType.DIRECTORY) {
        if (local.inode().getNlink() > 1) {
          trackLink(local, entry);
        }
        return new Found(entry.build(), path, copy);
      }
      boolean hasCopy = copy != null && Files.isDirectory(copy, LinkOption.NOFOLLOW_LINKS);
      Found directory = new Found(entry.build(), path, hasCopy ? copy : null);
      enter(directory);
      return directory;
    } catch (IOException e) {
      return failed(entry, path, e);
    }
  }

  private static Found failed(CopyEntry.Builder entry, Path path, IOException failure) {
    return new Found(entry.setProblem(NioExceptionMessages.reason(failure)).build(), path, null);
  }

  private void trackLink(LocalInode local, CopyEntry.Builder entry) {
    FirstLink first = linked.remove(local.key());
    if (first != null) {
      entry.setHardLink(first.path());
      if (first.linksLeft() > 1) {
        linked.put(local.key(), new FirstLink(first.path(), first.linksLeft() - 1));
      }
    } else if (linked.size() < LINKED_FILES_MAX) {
      linked.put(local.key(), new FirstLink(entry.getPath(), local.inode().getNlink() - 1));
    } else if (!hasWarned) {
      hasWarned = true;
      System.err.println(
          "curvefs: more than a million files have hard links: further links become separate"
              + " files");
    }
  }

  @Override
  public void close() throws IOException {
    while (!listings.isEmpty()) {
      listings.pop().stream().close();
    }
  }
}
