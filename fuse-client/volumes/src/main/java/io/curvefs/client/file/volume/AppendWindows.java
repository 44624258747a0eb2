package io.curvefs.client.file.volume;

import io.curvefs.id.InodeId;
import io.curvefs.space.BlockRange;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Reserved blocks that are set aside after the ends of growing logs, so that logs that grow in turn
 * do not get alternate blocks. Each window of a file is twice its previous one, so a file holds
 * about as much as it has recently appended. A window survives a close, because shell scripts
 * reopen their log for each line. Guarded by the {@link ReservedBlockPool} that owns it.
 */
final class AppendWindows {
  /** 4 MiB. */
  static final int BLOCKS_MAX = 1024;

  private static final int FILES_MAX = 4096;
  private static final long IDLE_NANOS_MAX = TimeUnit.SECONDS.toNanos(30);

  /**
   * @param left the number of unused blocks, which start at the address
   * @param size the number of blocks that the window was meant to have
   */
  private record Window(long address, int left, int size, long usedAt) {}

  /** The least recently used first. */
  private final Map<InodeId, Window> windows = new LinkedHashMap<>();

  private final Consumer<BlockRange> unused;

  /**
   * @param unused receives the blocks of a window that is closed
   */
  AppendWindows(Consumer<BlockRange> unused) {
    this.unused = unused;
  }

  boolean covers(BlockPlacement next) {
    Window window = windows.get(next.inode());
    return window != null
        && window.address == next.afterAddress() + 1
        && window.left >= next.count();
  }

  /** Takes blocks that a window {@link #covers}. */
  BlockRange take(BlockPlacement next, long now) {
    Window window = Objects.requireNonNull(windows.remove(next.inode()));
    open(next.inode(), window.address + next.count(), window.left - next.count(), window.size, now);
    return new BlockRange(window.address, next.count());
  }

  /** Returns the size of the window that should follow these blocks; 0 for none. */
  int nextSize(BlockPlacement next) {
    Window last = windows.get(next.inode());
    if (!next.isAppend() || (last == null && windows.size() >= FILES_MAX)) {
      return 0;
    }
    int before = last != null && last.address == next.afterAddress() + 1 ? last.size : 0;
    return Math.min(BLOCKS_MAX, 2 * Math.max(next.count(), before));
  }

  /** The file must have no window. */
  void open(InodeId inode, long address, int blocks, int size, long now) {
    windows.put(inode, new Window(address, blocks, size, now));
  }

  void keep(InodeId inode, long now) {
    Window window = windows.remove(inode);
    if (window != null) {
      open(inode, window.address, window.left, window.size, now);
    }
  }

  void close(InodeId inode) {
    release(windows.remove(inode));
  }

  void closeIdle(long now) {
    closeIf(window -> now - window.usedAt > IDLE_NANOS_MAX);
  }

  void closeAll() {
    closeIf(window -> true);
  }

  void closeOn(Set<Integer> volumes) {
    closeIf(window -> volumes.contains(new BlockRange(window.address, 1).volume().value()));
  }

  private void closeIf(Predicate<Window> isOver) {
    for (Iterator<Window> all = windows.values().iterator(); all.hasNext(); ) {
      Window window = all.next();
      if (isOver.test(window)) {
        all.remove();
        release(window);
      }
    }
  }

  private void release(@Nullable Window window) {
    if (window != null && window.left > 0) {
      unused.accept(new BlockRange(window.address, window.left));
    }
  }

  /** Returns the file that used its window last, or null if there is no window. */
  @Nullable InodeId latest() {
    return windows.keySet().stream().reduce((older, newer) -> newer).orElse(null);
  }

  long blocks() {
    return windows.values().stream().mapToLong(Window::left).sum();
  }

  /** Returns the window that directly follows these blocks, if any. */
  Stream<BlockRange> after(BlockRange written) {
    return windows.values().stream()
        .filter(window -> window.left > 0 && window.address == written.address() + written.count())
        .map(window -> new BlockRange(window.address, window.left));
  }
}
