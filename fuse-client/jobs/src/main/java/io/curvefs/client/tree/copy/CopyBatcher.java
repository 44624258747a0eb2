package io.curvefs.client.tree.copy;

import com.google.protobuf.ByteString;
import io.curvefs.client.file.DirtyDataRetryPolicy;
import io.curvefs.client.file.SliceUploader;
import io.curvefs.client.file.SliceUploader.SliceUpload;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.BatchWriter;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.posix.Acl;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.FileType;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.NewEntry;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * Collects new entries into one batch per directory. Each file's upload starts at once. A worker
 * creates the batch when all its uploads are durable, so a file appears complete or not at all.
 * Used by the job's own thread.
 */
final class CopyBatcher {
  /** Limits the work that an interruption loses. */
  private static final long AGE_NANOS_MAX = TimeUnit.SECONDS.toNanos(5);

  /** Limits the memory for a source that alternates between many directories. */
  private static final int UNSUBMITTED_MAX = 8192;

  private static final int ENTRY_BYTES = 1024;

  /** Errors after which a batch has certainly not been applied. */
  private static final Set<ErrorCode> REJECTIONS =
      Set.of(ErrorCode.EEXIST, ErrorCode.EDQUOT, ErrorCode.ENOSPC, ErrorCode.ENOENT);

  private static final int ATTEMPTS_MAX = 4;

  private final CopyContext copy;
  private final @Nullable SliceUploader uploader;

  /** Oldest first. */
  private final Map<CopyDirectory, Batch> unsubmitted = new LinkedHashMap<>();

  private int unsubmittedEntries;
  private long unsubmittedBytes;
  private final MemoryAllowance memory;

  private record PendingEntry(NewEntry entry, @Nullable SliceUpload upload) {}

  private static final class Batch {
    final CopyDirectory parent;
    final long begun = System.nanoTime();
    final Map<ByteString, PendingEntry> entries = new LinkedHashMap<>();
    final CompletableFuture<Void> ended = new CompletableFuture<>();
    final BatchWriter.Size size = new BatchWriter.Size();

    long heapBytes;

    /** Whether a request that references the uploads may have been applied. */
    boolean mayBeApplied;

    Batch(CopyDirectory parent) {
      this.parent = parent;
    }
  }

  /**
   * Creates the batcher.
   *
   * @param uploader null on volumes, where only entries without data can be batched
   */
  CopyBatcher(CopyContext copy, @Nullable SliceUploader uploader) {
    this.copy = copy;
    this.uploader = uploader;
    this.memory = copy.job.reservation().allowance(TreeJobContext.TASK_BYTES / 2);
  }

  /**
   * Adds an entry, which replaces any that has its name.
   *
   * @param data the content of a regular file: at most one chunk
   */
  void add(CopyDirectory parent, ByteString name, Inode inode, CopyStreamReader data)
      throws IOException {
    NewEntry.Builder entry =
        NewEntry.newBuilder().setName(name).setInode(inode).addAllXattrs(data.xattrs());
    ByteString inherited = parent.attributes().extras().getDefaultAcl();
    if (!inherited.isEmpty()
        && !inode.hasExtras()
        && inode.getType() != FileType.SYMLINK
        && !new Acl(inherited).isMinimal()) {
      entry.getInodeBuilder().getExtrasBuilder().setAcl(inherited);
    }
    Batch batch = unsubmitted.get(parent);
    if (batch == null) {
      batch = new Batch(parent);
      unsubmitted.put(parent, batch);
    }
    SliceUpload upload = null;
    if (inode.getType() == FileType.REGULAR && inode.getLength() > 0) {
      upload = Objects.requireNonNull(uploader).upload(data, Math.toIntExact(inode.getLength()));
      entry.addChunks(
          IndexedChunk.newBuilder().setChunk(Chunk.newBuilder().addExtents(upload.extent())));
    }
    PendingEntry pending = new PendingEntry(entry.build(), upload);
    batch.entries.put(name, pending);
    batch.size.add(pending.entry());
    parent.inFlight.put(name, batch.ended);
    unsubmittedEntries++;
    int heapBytes = ENTRY_BYTES + pending.entry().getSerializedSize();
    batch.heapBytes += heapBytes;
    unsubmittedBytes += heapBytes;
    if (batch.size.isFull()) {
      submit(parent);
    }
  }

  /** Waits until an earlier entry with this name is created, whether in a batch or not. */
  void await(CopyDirectory parent, ByteString name) throws IOException {
    CompletableFuture<Void> ended = parent.inFlight.get(name);
    if (ended != null) {
      Batch batch = unsubmitted.get(parent);
      if (batch != null && batch.entries.containsKey(name)) {
        submit(parent);
      }
      ended.join();
      copy.job.checkCancelled();
    }
  }

  /** Submits the batches that have waited long enough, or that the budget has no room for. */
  void submitDue() throws IOException {
    while (!unsubmitted.isEmpty()) {
      Batch oldest = unsubmitted.values().iterator().next();
      if (unsubmittedEntries < UNSUBMITTED_MAX
          && memory.tryResize(unsubmittedBytes)
          && System.nanoTime() - oldest.begun < AGE_NANOS_MAX) {
        return;
      }
      submit(oldest.parent);
    }
  }

  void submitAll() throws IOException {
    for (CopyDirectory parent : List.copyOf(unsubmitted.keySet())) {
      submit(parent);
    }
  }

  /** Hands a directory's batch, if it has one, to a worker. */
  void submit(CopyDirectory parent) throws IOException {
    Batch batch = unsubmitted.remove(parent);
    if (batch != null) {
      unsubmittedEntries -= batch.entries.size();
      unsubmittedBytes -= batch.heapBytes;
      copy.start(() -> commit(batch), () -> end(batch));
    }
  }

  /** Deletes what was uploaded for a job that ends early. */
  void discardUnsubmitted() {
    unsubmitted.values().forEach(this::end);
    unsubmitted.clear();
  }

  private void end(Batch batch) {
    if (!batch.mayBeApplied) {
      discard(List.copyOf(batch.entries.values()));
    }
    batch.entries.keySet().forEach(batch.parent.inFlight::remove);
    batch.ended.complete(null);
  }

  private void discard(List<PendingEntry> entries) {
    if (uploader != null) {
      uploader.discard(
          entries.stream().map(PendingEntry::upload).filter(Objects::nonNull).toList());
    }
  }

  private void commit(Batch batch) throws IOException {
    try {
      for (PendingEntry entry : batch.entries.values()) {
        awaitUpload(entry.upload());
      }
      for (int attempt = 1; !batch.entries.isEmpty() && !create(batch); attempt++) {
        if (attempt == ATTEMPTS_MAX) {
          throw new ErrorCodeException(
              ErrorCode.EEXIST, "another process keeps creating the same files");
        }
        removeExisting(batch);
      }
    } catch (ErrorCodeException e) {
      throw new TreeJobException(batch.parent.path(), e);
    } finally {
      copy.added(batch.parent, batch.entries.keySet());
    }
  }

  private void awaitUpload(@Nullable SliceUpload upload) throws ErrorCodeException {
    while (upload != null) {
      try {
        upload.stored().get(1, TimeUnit.SECONDS);
        return;
      } catch (TimeoutException e) {
        copy.job.checkCancelled();
      } catch (ExecutionException e) {
        throw new ErrorCodeException(
            DirtyDataRetryPolicy.errorCodeOf(e),
            "an upload failed: " + Objects.requireNonNullElse(e.getCause(), e).getMessage());
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new ErrorCodeException(ErrorCode.EINTR);
      }
    }
  }

  /** Returns false if a name is taken. */
  private boolean create(Batch batch) throws ErrorCodeException {
    batch.mayBeApplied = true;
    try {
      // One request, because no entry is large and the batch was submitted as soon as it was full.
      new BatchWriter(batch.parent.id, copy.vfs.trees().quotas()::create)
          .write(
              List.copyOf(batch.entries.values()),
              PendingEntry::entry,
              null,
              (pending, id) -> copy.created(id, pending.entry().getInode()));
      return true;
    } catch (ErrorCodeException e) {
      batch.mayBeApplied = !REJECTIONS.contains(e.errorCode());
      if (e.errorCode() != ErrorCode.EEXIST) {
        throw e;
      }
      return false;
    }
  }

  /** Unlinks the files that the batch replaces, and drops the entries that may not replace any. */
  private void removeExisting(Batch batch) throws IOException {
    CopyDirectory parent = batch.parent;
    for (PendingEntry pending : new ArrayList<>(batch.entries.values())) {
      ByteString name = pending.entry().getName();
      try {
        Attributes existing = copy.vfs.attributes().get(copy.namespace.fetchChild(parent.id, name));
        copy.unlink(parent, name, existing);
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.ENOENT) {
          copy.skipOrFail(parent.pathOf(name), e);
          batch.entries.remove(name);
          parent.inFlight.remove(name);
          discard(List.of(pending));
        }
      }
    }
  }
}
