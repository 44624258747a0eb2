package io.curvefs.client.tree.clone;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.bulk.BatchWriter;
import io.curvefs.client.meta.bulk.ImportedDataReader;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ImportedExtents;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Clones some entries of one directory, other than subdirectories. It reads the sources, marks
 * their chunks as shared, creates the copies, and reads the sources again. The objects are known
 * not to have been deleted in between only if the source still references them; any other copy is
 * removed and retried. A snapshot needs no second read, because its hold protects the objects.
 * Single use.
 */
final class CloneBatch {
  private static final int ATTEMPTS_MAX = 10;

  /** A file that has grown before this many retries in a row is taken for a log. */
  private static final int GROWTHS_MIN = 3;

  private static final String KEEPS_CHANGING = "it is being overwritten: clone it again later";

  private final CloneMode mode;
  private final TreeJobContext job;
  private final HardLinkTable hardLinks;
  private final CloneDirectory directory;
  private final List<BatchEntry> entries = new ArrayList<>();

  /** Additional names of files that this or another batch clones. */
  private final List<BatchEntry> links = new ArrayList<>();

  /** Whether the last change to the directory set its attributes. */
  private boolean directoryIsFinal;

  private static final class BatchEntry {
    final ByteString name;
    final InodeId source;

    /** The inode that has this name in the destination. */
    @Nullable InodeId copy;

    HardLinkTable.@Nullable LinkClaim claim;

    /** The source's lengths in the latest attempts, for as long as they have increased. */
    final List<Long> lengths = new ArrayList<>();

    BatchEntry(ByteString name, InodeId source, @Nullable InodeId copy) {
      this.name = name;
      this.source = source;
      this.copy = copy;
    }
  }

  private record PlannedCopy(BatchEntry entry, CloneTemplate template) {}

  CloneBatch(
      CloneMode mode, TreeJobContext job, HardLinkTable hardLinks, CloneDirectory directory) {
    this.mode = mode;
    this.job = job;
    this.hardLinks = hardLinks;
    this.directory = directory;
  }

  /**
   * Adds an entry.
   *
   * @param earlierCopy what an earlier run left under this name; kept if it is still a true copy
   */
  void add(ByteString name, InodeId source, @Nullable InodeId earlierCopy) {
    entries.add(new BatchEntry(name, source, earlierCopy));
  }

  /**
   * Clones the entries.
   *
   * @param attributes if not null, the directory gets these attributes afterwards
   */
  void run(@Nullable NewEntry attributes) throws IOException {
    try {
      List<BatchEntry> pending = entries;
      for (int attempt = 0; attempt < ATTEMPTS_MAX && !pending.isEmpty(); attempt++) {
        job.checkCancelled();
        List<PlannedCopy> copies = plan(pending);
        mode.share(copies.stream().map(copy -> copy.template.source()).toList());
        pending = verify(create(keepEarlierCopies(copies), attributes));
      }
      pending.forEach(entry -> skip(entry, ErrorCode.EAGAIN, KEEPS_CHANGING));
    } finally {
      entries.forEach(entry -> publish(entry, null));
    }
    // Only now: another batch may be waiting for a file of this one.
    for (BatchEntry link : links) {
      link(link);
    }
    if (attributes != null && !directoryIsFinal) {
      writer().setAttributes(attributes);
    }
  }

  private BatchWriter writer() {
    return new BatchWriter(
        directory.id(), batch -> mode.mount().quotas().create(mode.destination().batches(), batch));
  }

  private Map<Long, InodeContents> read(List<InodeId> ids, boolean xattrs)
      throws ErrorCodeException {
    return byId(mode.source().contents(ids, xattrs));
  }

  private static Map<Long, InodeContents> byId(List<InodeContents> inodes) {
    Map<Long, InodeContents> byId = new HashMap<>(2 * inodes.size());
    inodes.forEach(found -> byId.put(found.getInode().getId(), found));
    return byId;
  }

  /** Reads the sources, and sets aside those that are skipped or linked. */
  private List<PlannedCopy> plan(List<BatchEntry> pending) throws IOException {
    List<InodeId> ids = new ArrayList<>(pending.size());
    for (BatchEntry entry : pending) {
      try {
        mode.requireFlushed(entry.source); // only committed data can be shared
      } catch (ErrorCodeException e) {
        throw new TreeJobException(directory.pathOf(entry.name), e);
      }
      ids.add(entry.source);
    }
    Map<Long, InodeContents> sources = byId(mode.originals(ids));
    List<PlannedCopy> copies = new ArrayList<>(pending.size());
    for (BatchEntry entry : pending) {
      InodeContents source = sources.get(entry.source.value());
      if (source != null
          && directory.path() != null
          && PendingWrites.isDiscarded(source.getInode())) {
        continue; // or no clone of the tree would succeed until the file is removed
      }
      if (source != null
          && source.getInode().getPendingCount() > 0
          && mayClone(source.getInode())) {
        try {
          source = mode.afterUpload(source, awaitUpload(entry, source));
        } catch (ErrorCodeException e) {
          if (e.errorCode() != ErrorCode.EHOSTDOWN) {
            throw e;
          }
          skip(entry, ErrorCode.EHOSTDOWN, String.valueOf(e.getMessage()));
          continue;
        }
      }
      if (source == null || source.getInode().getNlink() == 0) {
        skip(entry, ErrorCode.ENOENT, "");
      } else if (!mayClone(source.getInode())) {
        skip(entry, ErrorCode.EACCES, "");
      } else if (isAdditionalName(entry, source.getInode())) {
        links.add(entry);
      } else {
        copies.add(
            new PlannedCopy(entry, mode.template(entry.name, withoutAppends(entry, source))));
      }
    }
    return copies;
  }

  /**
   * Returns the live file once its marked data is committed, or null if it was deleted. It waits
   * twice, because a file that was rewritten meanwhile has new marks, and no more, because a log
   * always has.
   */
  private @Nullable InodeContents awaitUpload(BatchEntry entry, InodeContents marked)
      throws ErrorCodeException {
    NamespaceClient namespace = mode.mount().namespace();
    InodeContents file = marked;
    try {
      for (int round = 0;
          round < 2 && file != null && file.getInode().getPendingCount() > 0;
          round++) {
        namespace
            .uploads()
            .await(
                entry.source,
                file.getInode().getPendingList(),
                job.uploadListener(directory.pathOf(entry.name)));
        List<InodeContents> live = namespace.batches().contents(List.of(entry.source), true);
        file = live.isEmpty() ? null : live.get(0);
      }
      return file;
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      return null;
    } finally {
      job.setWaiting("");
    }
  }

  /**
   * Cuts a log off at the length that it had in an earlier attempt. Its tail may be merged during
   * every attempt, but older data only when its extent doubles.
   */
  private static InodeContents withoutAppends(BatchEntry entry, InodeContents source) {
    List<Long> lengths = entry.lengths;
    long length = source.getInode().getLength();
    if (!lengths.isEmpty() && length <= lengths.get(lengths.size() - 1)) {
      lengths.clear();
    }
    lengths.add(length);
    if (lengths.size() <= GROWTHS_MIN) {
      return source;
    }
    InodeContents.Builder start = source.toBuilder().clearChunks();
    start.getInodeBuilder().setLength(lengths.get(0));
    source.getChunksList().stream()
        .filter(chunk -> chunk.getIndex() < ChunkLayout.chunkCount(lengths.get(0)))
        .forEach(start::addChunks);
    return start.build();
  }

  private boolean mayClone(Inode source) {
    return switch (source.getType()) {
      case REGULAR -> job.caller().may(source, JobCaller.READ);
      case CHARACTER_DEVICE, BLOCK_DEVICE -> !mode.isLive() || job.caller().mayMakeDevices();
      case SYMLINK, FIFO, SOCKET -> true;
      case DIRECTORY, FILE_TYPE_UNKNOWN, UNRECOGNIZED -> false;
    };
  }

  private boolean isAdditionalName(BatchEntry entry, Inode source) {
    if (entry.claim == null && source.getNlink() > 1) {
      entry.claim = hardLinks.claim(source, job);
    }
    return entry.claim != null && !entry.claim.isFirst();
  }

  /**
   * Keeps the copies of an earlier run that match their sources, and removes the others. That run
   * may have ended before it could verify or complete them.
   *
   * @return the copies to create
   */
  private List<PlannedCopy> keepEarlierCopies(List<PlannedCopy> copies) throws ErrorCodeException {
    if (!directory.resumed()) {
      return copies;
    }
    Map<Long, InodeContents> earlier =
        read(copies.stream().flatMap(copy -> Stream.ofNullable(copy.entry.copy)).toList(), true);
    List<PlannedCopy> missing = new ArrayList<>();
    for (PlannedCopy copy : copies) {
      InodeContents found = copy.entry.copy == null ? null : earlier.get(copy.entry.copy.value());
      if (found != null && copy.template.matches(found)) {
        done(copy, found.getInode().getLength());
      } else {
        removeCopy(copy.entry);
        missing.add(copy);
      }
    }
    return missing;
  }

  /** Creates the copies in as few requests as their size allows, and returns them. */
  private List<PlannedCopy> create(List<PlannedCopy> copies, @Nullable NewEntry attributes)
      throws ErrorCodeException {
    if (!copies.isEmpty()) {
      NewEntry last = links.isEmpty() ? attributes : null;
      writer()
          .write(
              copies,
              copy -> LargeInodeCloner.initialEntry(copy.template),
              last,
              (copy, id) -> copy.entry.copy = id);
      directoryIsFinal = last != null;
    }
    return copies;
  }

  /**
   * Removes the copies whose objects may have been deleted, and completes the others.
   *
   * @return the entries to retry
   */
  private List<BatchEntry> verify(List<PlannedCopy> copies) throws IOException {
    List<InodeId> withData = new ArrayList<>(copies.size());
    for (PlannedCopy copy : copies) {
      if (mode.isLive() && copy.template.entry().getChunksCount() > 0) {
        withData.add(copy.entry.source);
      }
    }
    Map<Long, InodeContents> sources = read(withData, false);
    List<BatchEntry> retry = new ArrayList<>();
    List<PlannedCopy> incomplete = new ArrayList<>();
    for (PlannedCopy copy : copies) {
      InodeContents source =
          sources.getOrDefault(copy.entry.source.value(), InodeContents.getDefaultInstance());
      if (mode.isLive() && !copy.template.isBackedBy(source)) {
        // The trash must not keep references to deleted objects.
        long id = Objects.requireNonNull(copy.entry.copy).value();
        mode.destination().setAttributes(SetAttributes.newBuilder().setInode(id).setLength(0));
        removeCopy(copy.entry);
        retry.add(copy.entry);
      } else if (copy.template.isComplete()) {
        done(copy, copy.template.entry().getInode().getLength());
      } else {
        incomplete.add(copy);
      }
    }
    TaskGroup tasks = job.newGroup();
    for (PlannedCopy copy : incomplete) {
      tasks.run(() -> complete(copy));
    }
    if (!incomplete.isEmpty()) {
      tasks.join();
    }
    return retry;
  }

  /** Adds what did not fit in the batch. Removes the copy if that fails. */
  private void complete(PlannedCopy copy) throws IOException {
    LargeInodeCloner cloner = new LargeInodeCloner(mode);
    InodeId id = Objects.requireNonNull(copy.entry.copy);
    try {
      cloner.copyXattrs(copy.template, id);
      done(
          copy,
          copy.template.source().getChunksOmitted()
              ? cloner.cloneData(copy.template, id)
              : copy.template.entry().getInode().getLength());
    } catch (ErrorCodeException e) {
      removeCopy(copy.entry);
      if (e.errorCode() == ErrorCode.ENOENT) {
        skip(copy.entry, ErrorCode.ENOENT, "");
      } else if (e.errorCode() == ErrorCode.EOPNOTSUPP) {
        skip(copy.entry, ErrorCode.EAGAIN, KEEPS_CHANGING);
      } else {
        throw e;
      }
    }
  }

  private void link(BatchEntry entry) throws ErrorCodeException {
    InodeId target = job.newGroup().await(Objects.requireNonNull(entry.claim).file().copy);
    job.checkCancelled();
    removeCopy(entry);
    if (target == null) {
      skip(entry, ErrorCode.EAGAIN, "another name of this file was skipped");
      return;
    }
    directoryIsFinal = false;
    mode.destination().mutator().link(target, directory.id(), entry.name);
    job.count(CloneCounts.OTHERS, 1);
  }

  private void removeCopy(BatchEntry entry) throws ErrorCodeException {
    if (entry.copy != null) {
      directoryIsFinal = false;
      mode.destination().mutator().unlink(directory.id(), entry.name);
      mode.mount().invalidateKernelEntry(directory.id(), entry.name);
      entry.copy = null;
    }
  }

  private void done(PlannedCopy copy, long length) throws ErrorCodeException {
    if (copy.template.entry().getInode().getType() == FileType.REGULAR) {
      job.count(CloneCounts.FILES, 1);
      job.count(CloneCounts.BYTES, length);
      if (mode.isLive() && hasImportedData(copy)) {
        job.count(CloneCounts.IMPORTED_FILES, 1);
      }
    } else {
      job.count(CloneCounts.OTHERS, 1);
    }
    copy.template.countLosses(job);
    publish(copy.entry, copy.entry.copy);
  }

  private boolean hasImportedData(PlannedCopy copy) throws ErrorCodeException {
    return copy.template.source().getChunksOmitted()
        ? new ImportedDataReader(mode.mount().meta())
            .hasImportedData(Objects.requireNonNull(copy.entry.copy))
        : ImportedExtents.areVisibleIn(copy.template.entry().getChunksList());
  }

  /** Tells the other names of a file its copy. Only the first call has an effect. */
  private static void publish(BatchEntry entry, @Nullable InodeId copy) {
    if (entry.claim != null && entry.claim.isFirst()) {
      entry.claim.file().copy.complete(copy);
    }
  }

  private void skip(BatchEntry entry, ErrorCode code, String detail) {
    job.skip(directory.pathOf(entry.name), code, detail);
  }
}
