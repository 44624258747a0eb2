package io.curvefs.cli.local;

import java.io.Closeable;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Iterator;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Walks a tree depth first, in the order of readdir(3). It descends only into the directories that
 * the caller enters, and reads no attributes. Holds one open directory per level, and no listing in
 * memory. Not thread-safe.
 *
 * @param <D> the caller's state for a directory
 */
public final class DirectoryWalker<D> implements Closeable {
  /** An event of the walk. */
  public sealed interface Step<D> {}

  /** An entry of the directory that was entered last and has not ended. */
  public record Entry<D>(D parent, Path path) implements Step<D> {}

  /**
   * Follows all steps below an entered directory, which is now closed.
   *
   * @param isEmpty whether the directory has yielded no entry
   * @param failure why the listing is incomplete, if it is
   */
  public record End<D>(D directory, boolean isEmpty, @Nullable IOException failure)
      implements Step<D> {}

  private record Listing<D>(D directory, DirectoryStream<Path> stream, Iterator<Path> entries) {}

  private final Deque<Listing<D>> listings = new ArrayDeque<>();
  private boolean hasJustEntered;

  /** Opens a directory, whose entries come next. If that fails, the walk continues unchanged. */
  public void enter(Path path, D directory) throws IOException {
    @SuppressWarnings("StreamResourceLeak") // closed with its listing
    DirectoryStream<Path> stream = Files.newDirectoryStream(path);
    listings.push(new Listing<>(directory, stream, stream.iterator()));
    hasJustEntered = true;
  }

  /** Returns the next step, or null once every entered directory has ended. */
  public @Nullable Step<D> next() throws IOException {
    Listing<D> listing = listings.peek();
    if (listing == null) {
      return null;
    }
    boolean isFirst = hasJustEntered;
    hasJustEntered = false;
    IOException failure = null;
    try {
      if (listing.entries().hasNext()) {
        return new Entry<>(listing.directory(), listing.entries().next());
      }
    } catch (DirectoryIteratorException e) {
      failure = e.getCause();
    }
    listings.pop().stream().close();
    return new End<>(listing.directory(), isFirst, failure);
  }

  /** Returns whether the walk is inside a matching directory, at any level. */
  public boolean isInside(Predicate<D> matches) {
    return listings.stream().map(Listing::directory).anyMatch(matches);
  }

  @Override
  public void close() throws IOException {
    while (!listings.isEmpty()) {
      listings.pop().stream().close();
    }
  }
}
