package io.curvefs.cli.dump;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaClient;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.Promise;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetRights;
import io.curvefs.proto.SetXattr;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongConsumer;

/**
 * Recreates a dump's tree in an empty file system, using the same requests as a mount. One thread
 * reads the dump and schedules steps. Each step runs once its dependencies have finished, and is
 * limited by the timeouts of its requests. An inode's permissions and times are set last, so that
 * nothing inherits or overwrites them.
 */
public final class DumpTreeImporter {
  /** The number of requests in flight. A Raft group batches those that arrive together. */
  private static final int THREADS = 96;

  /** The maximum number of steps that are scheduled but not finished. */
  private static final int STEPS_MAX = 2048;

  /** Disables caching, because the load never rereads metadata. */
  private static final MetaOptions UNCACHED =
      new MetaOptions(
          Duration.ZERO,
          Duration.ZERO,
          Duration.ZERO,
          Duration.ZERO,
          MetaOptions.DEFAULTS.operationMax(),
          STEPS_MAX,
          false,
          null);

  private static final CompletableFuture<?> NOTHING = CompletableFuture.completedFuture(null);

  private final NamespaceClient namespace;
  private final NamespaceClient snapshots;
  private final DumpObjectReferences objects;
  private final ExecutorService threads;
  private final Semaphore stepPermits = new Semaphore(STEPS_MAX);
  private final AtomicReference<Throwable> failure = new AtomicReference<>();

  /** The current inode, followed by its ancestors up to the root. */
  private final Deque<PendingInode> inodeStack = new ArrayDeque<>();

  /** Hard-linked inodes with links still to come, by their first path. */
  private final Map<ByteString, PendingInode> linked = new HashMap<>();

  /** An inode for which more steps may be scheduled. */
  private static final class PendingInode {
    final DumpEntry.InodeEntry node;
    final CompletableFuture<InodeId> id = new CompletableFuture<>();

    /** Completes when all steps scheduled so far that change the inode have finished. */
    CompletableFuture<?> steps = NOTHING;

    int namesLeft;
    boolean hasExtents;

    /** Whether the last scheduled step leaves the final length and times in place. */
    boolean hasFinalAttributes;

    PendingInode(DumpEntry.InodeEntry node) {
      this.node = node;
      this.namesLeft =
          node.inode().getType() == FileType.DIRECTORY ? 0 : node.inode().getNlink() - 1;
    }

    /** Returns the inode number. Only for steps that run after the creation. */
    long inode() {
      return id.join().value();
    }
  }

  @FunctionalInterface
  private interface LoadStep {
    void run() throws ErrorCodeException;
  }

  private DumpTreeImporter(MetaClient meta, DumpObjectReferences objects, ExecutorService threads) {
    this.namespace = new NamespaceClient(meta, UNCACHED);
    this.snapshots = namespace.forSnapshotJob();
    this.objects = objects;
    this.threads = threads;
  }

  /**
   * Loads the tree. After a failure, any part of it may exist.
   *
   * @param progress receives the number of lines read
   */
  public static void load(DumpFile dump, MetaClient meta, LongConsumer progress)
      throws IOException {
    ExecutorService threads = Executors.newFixedThreadPool(THREADS);
    try {
      DumpTreeImporter load = new DumpTreeImporter(meta, dump.objects(), threads);
      dump.read(load::add, progress);
      load.end();
    } finally {
      threads.shutdownNow();
    }
  }

  private void add(DumpEntry entry) throws IOException {
    if (entry instanceof DumpEntry.InodeEntry node) {
      addNode(node);
    } else if (entry instanceof DumpEntry.HardLinkEntry link) {
      addLink(link);
    } else if (entry instanceof DumpEntry.ExtentsEntry extents) {
      PendingInode file = inodeStack.element();
      file.hasExtents = true;
      schedule(file, () -> commit(file, extents));
      file.hasFinalAttributes = true;
    } else if (entry instanceof DumpEntry.XattrEntry xattr) {
      PendingInode node = inodeStack.element();
      SetXattr.Builder set = SetXattr.newBuilder().setName(xattr.name()).setValue(xattr.value());
      schedule(node, () -> clientFor(node.node).setXattr(set.setInode(node.inode())));
    }
  }

  private void addNode(DumpEntry.InodeEntry node) throws IOException {
    PendingInode made = new PendingInode(node);
    if (inodeStack.isEmpty()) {
      schedule(made, () -> created(made, InodeId.ROOT));
    } else {
      PendingInode parent = directoryOf(node);
      made.steps = parent.id;
      schedule(made, () -> created(made, create(parent.inode(), node)));
      parent.steps = CompletableFuture.allOf(parent.steps, made.steps);
    }
    // If the creation failed, cancel the steps that depend on it.
    made.steps.whenCompleteAsync((done, failed) -> made.id.cancel(false), threads);
    inodeStack.push(made);
  }

  private void addLink(DumpEntry.HardLinkEntry link) throws IOException {
    PendingInode parent = directoryOf(link);
    PendingInode file =
        Objects.requireNonNull(linked.remove(link.target()), "checked by the reader");
    file.steps = CompletableFuture.allOf(file.steps, parent.id);
    schedule(
        file,
        () ->
            clientFor(file.node).mutator().link(file.id.join(), parent.id.join(), link.lastName()));
    parent.steps = CompletableFuture.allOf(parent.steps, file.steps);
    file.namesLeft--;
    leave(file);
  }

  /** Returns the entry's parent directory, and finishes the inodes that the walk has left. */
  private PendingInode directoryOf(DumpEntry entry) throws IOException {
    ByteString directory = entry.directory();
    while (!inodeStack.element().node.path().equals(directory)) {
      leave(inodeStack.pop());
    }
    return inodeStack.element();
  }

  private void leave(PendingInode node) throws IOException {
    if (node.namesLeft > 0) {
      linked.put(node.node.path(), node);
    } else if (!node.hasFinalAttributes || hasExtrasToSet(node.node.inode())) {
      schedule(node, () -> finish(node));
    }
  }

  /** Ignores the import record and the snapshot mark, which commits and creates carry. */
  private static boolean hasExtrasToSet(Inode inode) {
    return inode.getExtras().toBuilder().clearImported().clearSnapshot().build().getSerializedSize()
        > 0;
  }

  private void end() throws IOException {
    while (!inodeStack.isEmpty()) {
      leave(inodeStack.pop());
    }
    for (PendingInode file : linked.values()) { // the dump has fewer links than its link count says
      schedule(file, () -> finish(file));
    }
    acquirePermits(STEPS_MAX);
  }

  /** Schedules a step after the inode's earlier steps. */
  private void schedule(PendingInode node, LoadStep step) throws IOException {
    acquirePermits(1);
    node.hasFinalAttributes = false;
    node.steps =
        node.steps
            .thenRunAsync(() -> run(node, step), threads)
            .whenComplete(
                (done, failed) -> {
                  if (failed != null) {
                    failure.compareAndSet(null, failed);
                  }
                  stepPermits.release();
                });
  }

  private void run(PendingInode node, LoadStep step) {
    try {
      if (failure.get() == null) {
        step.run();
      }
    } catch (ErrorCodeException e) {
      throw new CompletionException(
          new IOException(
              DumpTextCodec.of(node.node.path()) + " cannot be created: " + e.getMessage(), e));
    }
  }

  private void acquirePermits(int steps) throws IOException {
    try {
      stepPermits.acquire(steps);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw (IOException) new InterruptedIOException("interrupted").initCause(e);
    }
    Throwable failed = failure.get();
    if (failed != null) {
      throw failed.getCause() instanceof IOException known
          ? new IOException(known.getMessage(), known)
          : new IOException("a step has failed: " + failed, failed);
    }
  }

  private InodeId create(long parent, DumpEntry.InodeEntry node) throws ErrorCodeException {
    Inode inode = node.inode();
    Create.Builder create =
        Create.newBuilder()
            .setParent(parent)
            .setName(node.lastName())
            .setType(inode.getType())
            // Entries created in a set-group-ID directory would inherit its group.
            .setMode(inode.getType() == FileType.DIRECTORY ? 0 : inode.getMode())
            .setUid(inode.getUid())
            .setGid(inode.getGid())
            .setRdev(inode.getRdev())
            .setSymlinkTarget(inode.getSymlinkTarget());
    if (inode.getExtras().hasSnapshot()) {
      create.setSnapshot(inode.getExtras().getSnapshot());
    }
    return clientFor(node).mutator().create(create).id();
  }

  private NamespaceClient clientFor(DumpEntry.InodeEntry node) {
    return node.inode().getExtras().hasSnapshot() ? snapshots : namespace;
  }

  /** Publishes the inode's ID, after setting its quota so that its children are charged to it. */
  private void created(PendingInode node, InodeId id) throws ErrorCodeException {
    InodeExtras extras = node.node.inode().getExtras();
    if (extras.hasQuota()) {
      namespace.meta().quotas().set(id, extras.getQuota());
    }
    node.id.complete(id);
  }

  private void commit(PendingInode file, DumpEntry.ExtentsEntry extents) throws ErrorCodeException {
    CommitExtents.Builder commit = commit(file).setShared(objects.areShared(extents));
    ChunkExtents.Builder chunk = null;
    for (DumpEntry.ChunkExtent piece : extents.pieces()) {
      if (chunk == null || chunk.getIndex() != piece.chunk()) {
        chunk = commit.addChunksBuilder().setIndex(piece.chunk());
      }
      chunk.addExtents(piece.extent());
    }
    clientFor(file.node).commit(commit, attributes(file).clearMtime().build());
  }

  private CommitExtents.Builder commit(PendingInode file) {
    Inode inode = file.node.inode();
    CommitExtents.Builder commit =
        CommitExtents.newBuilder()
            .setInode(file.inode())
            .setLength(inode.getLength())
            .setMtime(inode.getMtime())
            .setChanged(inode.getCtime());
    return keepsImportRecord(inode)
        ? commit.setImportRecord(inode.getExtras().getImported())
        : commit;
  }

  /** A dump without sources loads into older clusters too, which cannot store the record. */
  private boolean keepsImportRecord(Inode inode) {
    return inode.getExtras().hasImported() && namespace.meta().supportsImports();
  }

  private static SetAttributes.Builder attributes(PendingInode node) {
    Inode inode = node.node.inode();
    return SetAttributes.newBuilder()
        .setInode(node.inode())
        .setMode(inode.getMode())
        .setAtime(inode.getAtime())
        .setMtime(inode.getMtime());
  }

  /**
   * Sets the remaining attributes. The order matters: writing or preallocating clears file
   * capabilities.
   */
  private void finish(PendingInode node) throws ErrorCodeException {
    Inode inode = node.node.inode();
    InodeExtras extras = inode.getExtras();
    NamespaceClient client = clientFor(node.node);
    if (!node.hasExtents && (inode.getLength() > 0 || keepsImportRecord(inode))) {
      client.commit(commit(node));
    }
    for (FileSpan span : extras.getPromisedList()) {
      client.preallocate(
          Promise.newBuilder()
              .setInode(node.inode())
              .setSpan(span)
              .setKind(Promise.Kind.KEEP_LENGTH));
    }
    if (extras.getAcl().size() + extras.getDefaultAcl().size() + extras.getCapability().size()
        > 0) {
      client.setAcl(
          SetRights.newBuilder()
              .setInode(node.inode())
              .setAcl(extras.getAcl())
              .setDefaultAcl(extras.getDefaultAcl())
              .setCapability(extras.getCapability()));
    }
    SetAttributes.Builder last = attributes(node);
    if (node.node.path().equals(DumpEntry.ROOT)) {
      last.setUid(inode.getUid()).setGid(inode.getGid());
    }
    client.setAttributes(last.build(), inode.getCtime());
  }
}
