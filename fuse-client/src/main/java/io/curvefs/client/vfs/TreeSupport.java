package io.curvefs.client.vfs;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.file.SliceUploader;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.bulk.BatchRemover.NamedInode;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.UsageAccounting;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.Inode;
import io.curvefs.proto.NewEntry;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Gives tree jobs access to the state that system calls maintain in this mount: quota usage,
 * uncommitted data and the kernel's caches. Checks no permissions. Thread-safe.
 */
public final class TreeSupport {
  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final QuotaEnforcer quotas;
  private final FileCloner clones;

  /**
   * Held from charging a batch until it is applied. A refresh of the usage cannot see batches in
   * flight, so each of them could otherwise exceed the quota.
   */
  private final Object quotaLock = new Object();

  private volatile BiConsumer<InodeId, ByteString> kernelEntries = (parent, name) -> {};
  private volatile Consumer<InodeId> kernelAttributes = inode -> {};

  TreeSupport(NamespaceClient namespace, OpenFiles files, QuotaEnforcer quotas, FileCloner clones) {
    this.namespace = namespace;
    this.files = files;
    this.quotas = quotas;
    this.clones = clones;
  }

  /** Connects the kernel's caches. */
  public void setKernel(BiConsumer<InodeId, ByteString> entries, Consumer<InodeId> attributes) {
    kernelEntries = entries;
    kernelAttributes = attributes;
  }

  public void invalidateKernelEntry(InodeId parent, ByteString name) {
    kernelEntries.accept(parent, name);
  }

  /** Updates the kernel's caches as unlink(2) and rmdir(2) would have. */
  public void removed(InodeId parent, List<NamedInode> entries) {
    for (NamedInode entry : entries) {
      invalidateKernelEntry(parent, entry.name());

      if (entry.inode().getNlink() > 1 || files.find(entry.id()) != null) {
        invalidateKernelAttributes(entry.id()); // its link count can still be seen
      }
    }
    invalidateKernelAttributes(parent);
  }

  public void invalidateKernelAttributes(InodeId inode) {
    kernelAttributes.accept(inode);
  }

  /**
   * Charges a batch to the quotas and creates it; see {@link BatchClient#create}.
   *
   * @throws ErrorCodeException EDQUOT, or ENOSPC for the quota of the file system
   */
  @CanIgnoreReturnValue
  public @Nullable InodeId create(CreateBatch batch) throws ErrorCodeException {
    return create(namespace.batches(), batch);
  }

  /** Like {@link #create(CreateBatch)}, through another client, such as that of a snapshot job. */
  public @Nullable InodeId create(BatchClient batches, CreateBatch batch)
      throws ErrorCodeException {
    InodeId parent = new InodeId(batch.getParent());
    if (!quotas.covers(parent)) {
      return batches.create(batch);
    }
    long bytes = 0;
    for (NewEntry entry : batch.getEntriesList()) {
      Inode inode = entry.getInode();
      bytes += UsageAccounting.bytes(inode.getType(), inode.getLength(), inode.getExtras());
    }
    synchronized (quotaLock) {
      quotas.chargeCreate(parent, bytes, batch.getEntriesCount());
      return batches.create(batch);
    }
  }

  /**
   * Charges inodes in the trash to the quotas, gives them their former names in a directory, and
   * updates the kernel's caches.
   *
   * @throws ErrorCodeException EDQUOT, or ENOSPC for the quota of the file system
   */
  public void restore(InodeId parent, List<Inode> inodes) throws ErrorCodeException {
    List<InodeId> ids = inodes.stream().map(inode -> new InodeId(inode.getId())).toList();
    if (quotas.covers(parent)) {
      long bytes = inodes.stream().mapToLong(inode -> Attributes.of(inode).quotaBytes()).sum();
      synchronized (quotaLock) {
        quotas.chargeCreate(parent, bytes, inodes.size());
        namespace.mutator().restore(parent, ids);
      }
    } else {
      namespace.mutator().restore(parent, ids);
    }
    inodes.forEach(inode -> invalidateKernelEntry(parent, inode.getTrashed().getName()));
    ids.forEach(this::invalidateKernelAttributes);
    invalidateKernelAttributes(parent);
  }

  /** Charges an empty inode that the caller is about to create to the quotas. */
  public void chargeInode(InodeId parent) throws ErrorCodeException {
    quotas.chargeCreate(parent, 0, 1);
  }

  /**
   * Blocks until all data written to this mount so far is committed.
   *
   * @return the error message of each file that could not be written
   */
  public Map<InodeId, String> drainAll() throws IOException {
    return files.drainAll();
  }

  /** See {@link io.curvefs.client.file.FileIoProvider#sliceUploader}. */
  public @Nullable SliceUploader sliceUploader() {
    return files.sliceUploader();
  }

  /** Blocks until the data that this mount wrote to a file is committed. */
  public void drain(InodeId file) throws IOException {
    files.drain(file);
  }

  /**
   * Clones up to 1 GiB of a file into a copy that ends at the offset. Shares imported data too.
   *
   * @return the number of bytes cloned; 0 at the end of the source
   * @throws ErrorCodeException EOPNOTSUPP if the source changed meanwhile and nothing was cloned
   */
  public long cloneRange(InodeId source, InodeId copy, long offset, long end) throws IOException {
    return files.withContent(
        copy, file -> clones.copy(source, file, offset, end - offset, chunks -> true));
  }
}
