package io.curvefs.simulation.pagecache;

import io.curvefs.client.pagecache.Kernel;
import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.SplitChecker;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The page cache of one host's kernel. Programs use it through {@link #open}, and the mount through
 * {@link Kernel}. It ignores the files that a workload uses directly through the {@link Vfs}.
 */
public final class SimulatedKernel implements Kernel {
  final SimulatedProcess process;

  private final Simulation simulation;
  private final boolean isOld;
  private final KernelRequests requests;
  private final Consumer<Delay> preemption;
  private final Map<InodeId, KernelInode> inodes = new HashMap<>();
  private long attributeVersion;
  private boolean hasMemoryPressure;
  private int threads;

  /** A request whose reply has a file's length. */
  @FunctionalInterface
  interface AttributeRequest {
    long send() throws IOException;
  }

  /**
   * @param isOld whether it behaves like Linux 6.1, and not like 6.16 or later
   * @param vfs the mount, which is created after its kernel
   */
  public SimulatedKernel(SimulatedProcess process, boolean isOld, Supplier<Vfs> vfs) {
    this(process, isOld, kernel -> new FuseRequests(kernel, vfs), at -> pauseAtRandom(process, at));
  }

  SimulatedKernel(
      SimulatedProcess process,
      boolean isOld,
      Function<SimulatedKernel, KernelRequests> mount,
      Consumer<Delay> preemption) {
    this.process = process;
    this.simulation = process.simulation();
    this.isOld = isOld;
    this.preemption = preemption;
    this.requests = mount.apply(this);
  }

  boolean isOld() {
    return isOld;
  }

  KernelRequests requests() {
    return requests;
  }

  KernelInode inode(InodeId file) {
    return inodes.get(file);
  }

  long attributeVersion() {
    return attributeVersion;
  }

  long nextAttributeVersion() {
    return ++attributeVersion;
  }

  void count(String event) {
    simulation.count("kernel." + event);
  }

  void preempt(Delay where) {
    preemption.accept(where);
  }

  /** Lets other threads run, at times for long enough to serve several requests. */
  private static void pauseAtRandom(SimulatedProcess process, Delay where) {
    if (where.longChance > 0) {
      Simulation simulation = process.simulation();
      Duration max =
          simulation.chance(where.longChance) ? Duration.ofMillis(30) : Duration.ofNanos(100_000);
      process.pause(simulation.between(Duration.ofNanos(1), max));
    }
  }

  /** From now on, clean pages are evicted and dirty ones written back at random. */
  void addMemoryPressure() {
    hasMemoryPressure = true;
  }

  void mayReclaim(KernelInode inode) {
    if (hasMemoryPressure && simulation.chance(0.02)) {
      inode.reclaim();
      inode.startWriteBack();
    }
  }

  /**
   * Implements open(2), which is repeated once after ESTALE.
   *
   * @param isNameCached whether the kernel needs no lookup, if it knows the file
   */
  Descriptor open(InodeId file, Flags flags, boolean isNameCached) throws IOException {
    int thread = ++threads;
    try {
      return open(file, flags, isNameCached, thread);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ESTALE) {
        throw e;
      }
      requests.expectRetry(thread);
      return open(file, flags, false, thread);
    }
  }

  private Descriptor open(InodeId file, Flags flags, boolean isNameCached, int thread)
      throws IOException {
    if (!isNameCached || !inodes.containsKey(file)) {
      fetchAttributes(file, () -> requests.getattr(file));
    }
    KernelInode inode = inodes.get(file);
    if (!inode.hasAttributes()) { // for the permission check
      fetchAttributes(file, () -> requests.getattr(file));
    }
    KernelRequests.Opened opened = requests.open(file, flags, thread);
    if (!opened.reply().keepPages()) {
      inode.dropPages(0, Long.MAX_VALUE);
    }
    return new Descriptor(this, inode, flags, opened.handle(), opened.reply().isDirect());
  }

  void fetchAttributes(InodeId file, AttributeRequest request) throws IOException {
    long requestVersion = attributeVersion;
    long length = request.send();
    inodes
        .computeIfAbsent(file, id -> new KernelInode(this, id))
        .applyReply(length, requestVersion);
  }

  @Override
  public boolean queuesMappedPages() {
    return isOld;
  }

  @Override
  public void invalidateAttributes(long node) {
    KernelInode inode = inodes.get(new InodeId(node));
    if (inode != null) {
      inode.invalidateAttributes();
    }
  }

  @Override
  public void dropPages(InodeId file, long from, long to) {
    KernelInode inode = inodes.get(file);
    if (inode != null) {
      preempt(Delay.NOTIFICATION);
      simulation.trace(() -> "KERNEL drops the pages of " + file + " from " + from + " to " + to);
      inode.invalidateAttributes();
      inode.dropPages(from, to - 1);
    }
  }

  @Override
  public void raiseLength(InodeId file, long length) {
    KernelInode inode = inodes.get(file);
    if (inode != null) {
      preempt(Delay.NOTIFICATION);
      simulation.trace(() -> "KERNEL raises " + file + " to " + length);
      inode.raiseLength(length);
    }
  }

  @Override
  public boolean tryRaiseLength(InodeId file, long length) {
    raiseLength(file, length);
    return true;
  }

  /** The mount calls ftruncate(2) through its own mount point, and replies with the length. */
  @Override
  public void resetLength(InodeId file, Runnable then) {
    KernelInode inode = inodes.get(file);
    process.spawn(
        () -> {
          inode.lock.acquireUninterruptibly();
          try {
            inode.truncate(() -> requests.resetLength(file));
            count("length-reset");
          } catch (IOException e) {
            SplitChecker.requireNoWrongGroup(e);
          }
          inode.lock.release();
          then.run();
        });
  }

  /** The mount looks the file up through its own mount point, and calls fsync(2). */
  @Override
  public void syncPages(InodeId file) {
    try {
      fetchAttributes(file, () -> requests.getattr(file));
    } catch (IOException e) {
      SplitChecker.requireNoWrongGroup(e);
      dropPages(file, 0, Long.MAX_VALUE);
      return;
    }
    KernelInode inode = inodes.get(file);
    inode.lock.acquireUninterruptibly();
    inode.startWriteBack();
    inode.awaitWriteBack();
    inode.lock.release();
  }
}
