package io.curvefs.client.quota;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.usage.FileSystemUsage;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.CreateOrBuilder;
import io.curvefs.proto.Inode;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.QuotaOwner;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Charges the changes of tree jobs to the quotas, and applies them. Thread-safe. */
public final class BatchQuotaEnforcer {
  private final NamespaceClient namespace;
  private final QuotaEnforcer quotas;

  /**
   * Held from charging a batch until it is applied. A refresh of the usage cannot see batches in
   * flight, so each of them could otherwise exceed the quota.
   */
  private final Object quotaLock = new Object();

  public BatchQuotaEnforcer(NamespaceClient namespace, QuotaEnforcer quotas) {
    this.namespace = namespace;
    this.quotas = quotas;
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
    List<Inode> inodes = batch.getEntriesList().stream().map(NewEntry::getInode).toList();
    if (batch.hasDirectory()) {
      quotas.chargeOwnerChange(parent, batch.getDirectory().getInode());
    }
    if (inodes.isEmpty() || !quotas.covers(parent, inodes)) {
      return batches.create(batch);
    }
    synchronized (quotaLock) {
      quotas.chargeAll(parent, inodes);
      return batches.create(batch);
    }
  }

  /**
   * Charges inodes in the trash to the quotas, and gives them their former names in a directory.
   *
   * @throws ErrorCodeException EDQUOT, or ENOSPC for the quota of the file system
   */
  public void restore(InodeId parent, List<Inode> inodes) throws ErrorCodeException {
    List<InodeId> ids = inodes.stream().map(inode -> new InodeId(inode.getId())).toList();
    if (quotas.covers(parent, inodes)) {
      synchronized (quotaLock) {
        quotas.chargeAll(parent, inodes);
        namespace.mutator().restore(parent, ids);
      }
    } else {
      namespace.mutator().restore(parent, ids);
    }
  }

  /**
   * Returns how many more bytes the quotas of a directory allow; no limit if a Raft group is slow
   * to answer.
   */
  public long freeBytes(InodeId directory) {
    try {
      FileSystemUsage usage = quotas.effectiveUsage(directory, new FileSystemUsage(0, 0, 0, 0));
      return usage.totalBytes() - usage.bytes();
    } catch (ErrorCodeException e) {
      return Long.MAX_VALUE; // each charge is still checked
    }
  }

  /** Like {@link #freeBytes(InodeId)}, for the quota of a user or group. */
  public long freeBytes(QuotaOwner owner) {
    try {
      return quotas.freeBytes(owner);
    } catch (ErrorCodeException e) {
      return Long.MAX_VALUE;
    }
  }

  /** Charges an empty inode that the caller is about to create to the quotas. */
  public void chargeInode(CreateOrBuilder create) throws ErrorCodeException {
    quotas.chargeCreate(create);
  }
}
