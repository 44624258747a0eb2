package io.curvefs.admin.dump;

import com.google.protobuf.ByteString;
import io.curvefs.cli.parallel.FailFastTasks;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.bulk.BatchWriter;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.DeleterScope;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.FileType;
import io.curvefs.proto.HeldJournal;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.Preallocate;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetSecurityAttributes;
import io.curvefs.proto.SetXattr;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.FormatVersion;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Recreates a dump's tree in an empty file system. The calling thread reads the dump, collects each
 * directory's files in batches, and schedules {@link LoadSteps}. Threads and waits come from the
 * client's scheduler.
 *
 * <p>Invariant: the last request that changes an inode sets its permissions and times, so nothing
 * inherits or overwrites them. For most files that is the batch that creates them. A removed inode
 * is created like any other, and then moved to the trash before its name is used again. The trash
 * of a loading file system does not expire, so the marks hold it whenever they are created.
 */
public final class DumpTreeImporter {
  /** Disables caching, because the load never rereads metadata. */
  private static final MetaOptions UNCACHED =
      new MetaOptions(
          Duration.ZERO,
          Duration.ZERO,
          Duration.ZERO,
          Duration.ZERO,
          MetaOptions.DEFAULTS.operationMax(),
          2048,
          false,
          null);

  /** Of a request with few bytes, and of one with a line of extents or an extended attribute. */
  private static final int SMALL_WEIGHT = 4;

  private static final int LARGE_WEIGHT = 32;

  /** The errors of a batch with an invalid entry. */
  private static final Set<ErrorCode> INVALID_ENTRY =
      Set.of(
          ErrorCode.BAD_REQUEST,
          ErrorCode.EINVAL,
          ErrorCode.EACCES,
          ErrorCode.ENOENT,
          ErrorCode.ENAMETOOLONG,
          ErrorCode.ERANGE,
          ErrorCode.E2BIG,
          ErrorCode.ENOSPC,
          ErrorCode.EOPNOTSUPP);

  /** Marks are this much older than the file system, and so than its trash, despite clock skew. */
  private static final Duration MARK_AGE = Duration.ofSeconds(5);

  private static final CompletableFuture<?> NOTHING = CompletableFuture.completedFuture(null);

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final NamespaceClient snapshots;
  private final DumpObjectReferences objects;
  private final LoadSteps steps;

  /** The current directory, followed by its ancestors up to the root. */
  private final Deque<PendingDirectory> directoryStack = new ArrayDeque<>();

  /** Hard-linked files with links still to be scheduled, by their first path. */
  private final Map<ByteString, PendingFile> linked = new LinkedHashMap<>();

  /** The file whose extents and extended attributes are being read. */
  private @Nullable PendingFile currentFile;

  /** An inode for which more steps may be scheduled. */
  private static class PendingInode {
    final ByteString path;
    final ByteString name;
    final Inode inode;

    /** Null once the entry is in a batch. */
    @Nullable DumpedInodeEntry entry;

    /** Completes when all steps scheduled so far that change the inode have finished. */
    CompletableFuture<?> steps = NOTHING;

    /** Set by the step that creates the inode, for the steps that depend on it. */
    @Nullable InodeId id;

    PendingInode(DumpEntry.InodeEntry node) {
      path = node.path();
      name = node.lastName();
      inode = node.inode();
      entry = new DumpedInodeEntry(node);
    }

    InodeId id() {
      return Objects.requireNonNull(id);
    }
  }

  /** Any inode but a directory. */
  private static final class PendingFile extends PendingInode {
    /** The directory in whose next batch the file is; null once that is scheduled. */
    @Nullable PendingDirectory waitingIn;

    final PendingDirectory parent;
    int linksLeft;

    /** Whether the batch leaves attributes that {@link #finish} must set. */
    boolean needsFinish;

    PendingFile(DumpEntry.InodeEntry node, PendingDirectory parent) {
      super(node);
      this.parent = parent;
      waitingIn = parent;
      linksLeft = inode.getNlink() - 1;
      needsFinish = linksLeft > 0 || inode.getExtras().getPreallocatedCount() > 0;
    }
  }

  private record BatchedFile(PendingFile file, NewEntry entry) {}

  private static final class PendingDirectory extends PendingInode {
    /** Completes when entries can be created in the directory. */
    CompletableFuture<?> created = NOTHING;

    List<BatchedFile> batch = new ArrayList<>();
    BatchWriter.Size size = new BatchWriter.Size();

    /** Collected, because each link may need its target's batch to be sent before it is full. */
    final List<DumpEntry.HardLinkEntry> links = new ArrayList<>();

    /** The name of the last removed entry; null if there is none. */
    @Nullable ByteString removedName;

    PendingDirectory(DumpEntry.InodeEntry node) {
      super(node);
    }
  }

  private DumpTreeImporter(MetaClient meta, DumpObjectReferences objects, LoadSteps steps) {
    this.namespace = new NamespaceClient(meta, UNCACHED);
    this.meta = meta;
    this.snapshots = namespace.forSnapshotJob();
    this.objects = objects;
    this.steps = steps;
  }

  /**
   * Loads the tree. After a failure, any part of it may exist.
   *
   * @param progress receives the number of inodes read
   */
  public static void load(CheckedDump dump, MetaClient meta, LongConsumer progress)
      throws IOException {
    if (!dump.unuploaded().isEmpty()) {
      enablePendingMarks(meta);
    }
    try (LoadSteps steps = new LoadSteps(meta.scheduler())) {
      DumpTreeImporter load = new DumpTreeImporter(meta, dump.objects(), steps);
      dump.read(load::add, progress);
      load.end();
    }
  }

  private static void enablePendingMarks(MetaClient meta) throws IOException {
    meta.pendingWrites().hold(() -> HeldJournal.newBuilder().setAcceptsWrites(true).build());
    if (!meta.pendingWrites().isEnabled()) {
      throw new IOException(
          "the dump has files that were not uploaded, and the metaservers have not enabled write-back in time: check 'curvefs cluster', and run the command again");
    }
  }

  private void add(DumpEntry entry) throws IOException {
    if (entry instanceof DumpEntry.ExtentsEntry extents) {
      addExtents(Objects.requireNonNull(currentFile, "only files have extents"), extents);
    } else if (entry instanceof DumpEntry.XattrEntry xattr) {
      addXattr(currentFile != null ? currentFile : directoryStack.element(), xattr);
    } else if (entry instanceof DumpEntry.HardLinkEntry link) {
      PendingDirectory parent = moveTo(link);
      parent.links.add(link);
      if (parent.links.size() == BatchClient.ENTRIES) {
        scheduleLinks(parent);
      }
    } else if (entry instanceof DumpEntry.InodeEntry node) {
      if (node.inode().getType() == FileType.DIRECTORY) {
        addDirectory(node);
      } else {
        addFile(node);
      }
    }
  }

  /** Leaves the inodes that precede an entry, and returns its directory. */
  private PendingDirectory moveTo(DumpEntry entry) throws IOException {
    leaveFile();
    ByteString directory = entry.directory();
    while (!directoryStack.element().path.equals(directory)) {
      leaveDirectory();
    }
    PendingDirectory parent = directoryStack.element();
    if (parent.removedName != null && parent.removedName.equals(entry.lastName())) {
      flushBatch(parent);
      parent.created = parent.steps;
    }
    if (entry.isRemoved()) {
      parent.removedName = entry.lastName();
    }
    return parent;
  }

  /** Makes a file's marks hold the trash from this load on, however old the dump is. */
  private DumpEntry.InodeEntry withNewMarks(DumpEntry.InodeEntry node) {
    if (node.inode().getPendingCount() == 0) {
      return node;
    }
    WallClock created = meta.fileSystem()::getCreated;
    Inode.Builder file = PendingWrites.withLostMark(node.inode()).toBuilder();
    file.getPendingBuilder(0).getAgeBuilder().setTime(created.millis() - MARK_AGE.toMillis());
    return new DumpEntry.InodeEntry(node.path(), file.build());
  }

  private void addDirectory(DumpEntry.InodeEntry node) throws IOException {
    PendingDirectory directory = new PendingDirectory(node);
    if (directoryStack.isEmpty()) {
      schedule(directory, SMALL_WEIGHT, () -> created(directory, InodeId.ROOT));
    } else {
      PendingDirectory parent = moveTo(node);
      directory.steps = parent.created;
      schedule(directory, SMALL_WEIGHT, () -> created(directory, makeDirectory(parent.id(), node)));
      parent.steps = CompletableFuture.allOf(parent.steps, directory.steps);
    }
    directory.created = directory.steps;
    directoryStack.push(directory);
  }

  private void addFile(DumpEntry.InodeEntry node) throws IOException {
    PendingDirectory parent = moveTo(node);
    if (parent.size.isFull()) {
      scheduleBatch(parent, null);
    }
    PendingFile file = new PendingFile(withNewMarks(node), parent);
    if (file.linksLeft > 0) {
      linked.put(file.path, file);
    }
    currentFile = file;
  }

  private void addExtents(PendingFile file, DumpEntry.ExtentsEntry extents) throws IOException {
    boolean shared = objects.areShared(extents);
    DumpedInodeEntry entry = entryWithRoom(file);
    if (entry != null) {
      entry.add(extents, shared);
    } else {
      schedule(file, LARGE_WEIGHT, () -> commit(file, extents, shared));
    }
  }

  private void addXattr(PendingInode node, DumpEntry.XattrEntry xattr) throws IOException {
    DumpedInodeEntry entry = entryWithRoom(node);
    if (entry != null) {
      entry.add(xattr);
    } else {
      SetXattr.Builder set = SetXattr.newBuilder().setName(xattr.name()).setValue(xattr.value());
      schedule(node, LARGE_WEIGHT, () -> clientFor(node).setXattr(set.setInode(node.id().value())));
    }
  }

  /** Returns null if the inode's entry is full, after scheduling the creation of the inode. */
  private @Nullable DumpedInodeEntry entryWithRoom(PendingInode node) throws IOException {
    if (node.entry != null && !node.entry.isFull()) {
      return node.entry;
    }
    if (node instanceof PendingFile file && file.waitingIn != null) {
      file.needsFinish = true;
      addToBatch(file);
      scheduleBatch(file.waitingIn, null);
    }
    return null;
  }

  private void addToBatch(PendingFile file) {
    PendingDirectory parent = Objects.requireNonNull(file.waitingIn);
    NewEntry entry = Objects.requireNonNull(file.entry).build();
    file.entry = null;
    parent.batch.add(new BatchedFile(file, entry));
    parent.size.add(entry);
  }

  private void leaveFile() throws IOException {
    PendingFile file = currentFile;
    currentFile = null;
    if (file != null && file.entry != null) {
      addToBatch(file);
    } else if (file != null) {
      finishIfComplete(file);
    }
  }

  private void leaveDirectory() throws IOException {
    PendingDirectory directory = directoryStack.pop();
    scheduleLinks(directory);
    if (directory.removedName != null) {
      flushBatch(directory); // removals change the directory's times
    }
    scheduleBatch(directory, Objects.requireNonNull(directory.entry).build());
    if (directory.inode.hasTrashed()) {
      scheduleRemoval(directory, directoryStack.element());
    }
  }

  private void flushBatch(PendingDirectory directory) throws IOException {
    if (!directory.batch.isEmpty()) {
      scheduleBatch(directory, null);
    }
  }

  private void scheduleRemoval(PendingInode node, PendingDirectory parent) throws IOException {
    schedule(
        node,
        SMALL_WEIGHT,
        () -> DeleterScope.run(node.inode.getTrashed().getDeleter(), () -> remove(node, parent)));
    parent.steps = CompletableFuture.allOf(parent.steps, node.steps);
  }

  private void remove(PendingInode node, PendingDirectory parent) throws ErrorCodeException {
    if (node instanceof PendingDirectory) {
      namespace.mutator().removeDirectory(parent.id(), node.name);
    } else {
      namespace.mutator().unlink(parent.id(), node.name);
    }
  }

  /**
   * Schedules the creation of the files that a directory has collected.
   *
   * @param attributes those of the directory, if this is its last change
   */
  private void scheduleBatch(PendingDirectory directory, @Nullable NewEntry attributes)
      throws IOException {
    List<BatchedFile> batch = directory.batch;
    if (attributes != null) {
      directory.size.add(attributes);
    }
    CompletableFuture<?> written =
        steps.after(
            attributes == null ? directory.created : directory.steps,
            Math.max(SMALL_WEIGHT, directory.size.weight()),
            directory.path,
            () -> write(directory, batch, attributes));
    directory.steps = CompletableFuture.allOf(directory.steps, written);
    directory.batch = new ArrayList<>();
    directory.size = new BatchWriter.Size();
    for (BatchedFile one : batch) {
      one.file.waitingIn = null;
      one.file.steps = written;
      if (one.file != currentFile) {
        finishIfComplete(one.file);
      }
    }
  }

  private void scheduleLinks(PendingDirectory parent) throws IOException {
    for (DumpEntry.HardLinkEntry link : parent.links) {
      PendingFile file = Objects.requireNonNull(linked.get(link.target()), "checked by the reader");
      if (file.waitingIn != null) {
        scheduleBatch(file.waitingIn, null);
      }
      file.steps = CompletableFuture.allOf(file.steps, parent.created);
      schedule(
          file,
          SMALL_WEIGHT,
          () -> clientFor(file).mutator().link(file.id(), parent.id(), link.lastName()));
      parent.steps = CompletableFuture.allOf(parent.steps, file.steps);
      if (--file.linksLeft == 0) {
        linked.remove(link.target());
        finishIfComplete(file);
      }
    }
    parent.links.clear();
  }

  private void finishIfComplete(PendingFile file) throws IOException {
    if (file.needsFinish && file.linksLeft <= 0) {
      schedule(file, SMALL_WEIGHT, () -> finish(file));
    }
    if (file.inode.hasTrashed()) {
      scheduleRemoval(file, file.parent);
    }
  }

  private void end() throws IOException {
    leaveFile();
    while (!directoryStack.isEmpty()) {
      leaveDirectory();
    }
    for (PendingFile file : linked.values()) { // the dump has fewer links than its link count says
      schedule(file, SMALL_WEIGHT, () -> finish(file));
    }
    steps.awaitAll();
  }

  /** Schedules a step after the inode's earlier steps. */
  private void schedule(PendingInode node, int weight, FailFastTasks.Task step) throws IOException {
    node.steps = steps.after(node.steps, weight, node.path, step);
  }

  private NamespaceClient clientFor(PendingInode node) {
    return clientFor(node.inode);
  }

  private NamespaceClient clientFor(Inode inode) {
    return inode.getExtras().hasSnapshot() ? snapshots : namespace;
  }

  /** Leaves the mode at 0, because subdirectories would inherit a set-group-ID bit. */
  private InodeId makeDirectory(InodeId parent, DumpEntry.InodeEntry node)
      throws ErrorCodeException {
    Inode inode = node.inode();
    Create.Builder create =
        Create.newBuilder()
            .setParent(parent.value())
            .setName(node.lastName())
            .setType(FileType.DIRECTORY)
            .setUid(inode.getUid())
            .setGid(inode.getGid())
            .setBirthNanos(inode.getBirthNanos());
    if (inode.getExtras().hasSnapshot()) {
      create.setSnapshot(DumpedInodeEntry.snapshotMark(inode));
    }
    return clientFor(inode).mutator().create(create).id();
  }

  /** Sets the quota before any entry is created, so that all entries are charged to it. */
  private void created(PendingDirectory directory, InodeId id) throws ErrorCodeException {
    InodeExtras extras = directory.inode.getExtras();
    if (extras.hasQuota()) {
      new QuotaClient(meta).set(id, extras.getQuota());
    }
    if (extras.hasWriteback()) {
      clientFor(directory)
          .setAttributes(
              SetAttributes.newBuilder()
                  .setInode(id.value())
                  .setWriteback(InodeExtras.newBuilder().setWriteback(extras.getWriteback())));
    }
    // A cluster that is held at an older format keeps deleted files for the whole retention.
    if (extras.hasTrashSeconds() && meta.routing().getFormatVersion() > FormatVersion.PREVIOUS) {
      clientFor(directory)
          .setAttributes(
              SetAttributes.newBuilder()
                  .setInode(id.value())
                  .setTrashRetention(
                      InodeExtras.newBuilder().setTrashSeconds(extras.getTrashSeconds())));
    }
    directory.id = id;
  }

  private void write(
      PendingDirectory directory, List<BatchedFile> batch, @Nullable NewEntry attributes)
      throws IOException {
    BatchWriter writer = new BatchWriter(directory.id(), clientFor(directory).batches()::create);
    try {
      writer.write(batch, BatchedFile::entry, attributes, (one, id) -> one.file.id = id);
    } catch (ErrorCodeException e) {
      if (INVALID_ENTRY.contains(e.errorCode())) {
        findInvalidEntry(writer, batch);
      }
      throw e;
    }
  }

  /** Sends the entries of a rejected batch one by one, to fail with the path of the invalid one. */
  private static void findInvalidEntry(BatchWriter writer, List<BatchedFile> batch)
      throws IOException {
    for (BatchedFile one : batch) {
      try {
        if (one.file.id == null) {
          writer.write(List.of(one), BatchedFile::entry, null, (same, id) -> one.file.id = id);
        }
      } catch (ErrorCodeException e) {
        throw LoadSteps.cannotCreate(one.file.path, e);
      }
    }
  }

  /** Adds extents that did not fit in the file's batch. */
  private void commit(PendingFile file, DumpEntry.ExtentsEntry extents, boolean shared)
      throws ErrorCodeException {
    CommitExtents.Builder commit =
        CommitExtents.newBuilder()
            .setInode(file.id().value())
            .setLength(file.inode.getLength())
            .setShared(shared);
    if (file.inode.getExtras().hasImported()) { // a commit would mark the record as modified
      commit.setImportRecord(file.inode.getExtras().getImported());
    }
    ChunkExtents.Builder chunk = null;
    for (DumpEntry.ChunkExtent piece : extents.pieces()) {
      if (chunk == null || chunk.getIndex() != piece.chunk()) {
        chunk = commit.addChunksBuilder().setIndex(piece.chunk());
      }
      chunk.addExtents(piece.extent());
    }
    clientFor(file).content().commit(commit);
  }

  /**
   * Sets the remaining attributes. The order matters: writing or preallocating clears file
   * capabilities.
   */
  private void finish(PendingFile file) throws ErrorCodeException {
    Inode inode = file.inode;
    long id = file.id().value();
    NamespaceClient client = clientFor(file);
    for (FileSpan span : inode.getExtras().getPreallocatedList()) {
      client
          .content()
          .preallocate(
              Preallocate.newBuilder()
                  .setInode(id)
                  .setSpan(span)
                  .setKind(Preallocate.Kind.KEEP_LENGTH));
    }
    ByteString capability = inode.getExtras().getCapability();
    if (!capability.isEmpty()) {
      client.setAcl(SetSecurityAttributes.newBuilder().setInode(id).setCapability(capability));
    }
    client
        .content()
        .setAttributes(
            SetAttributes.newBuilder()
                .setInode(id)
                .setMode(inode.getMode())
                .setAtime(inode.getAtime())
                .setMtime(inode.getMtime())
                .build(),
            inode.getCtime());
  }
}
