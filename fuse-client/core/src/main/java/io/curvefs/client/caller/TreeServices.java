package io.curvefs.client.caller;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.bulk.BatchRemover.NamedInode;
import io.curvefs.client.meta.namespace.ListingFilter;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.quota.BatchQuotaEnforcer;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.Inode;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * What tree jobs need from the process that runs them: its session and quota usage and, in a mount,
 * its uncommitted data and the kernel's caches. It gives no access to the contents of files, so a
 * process can provide it without a cache or a VFS. Checks no permissions. Thread-safe.
 */
public interface TreeServices {
  /** The mode of a directory that a job is still filling. */
  int PRIVATE_DIRECTORY_MODE = 0700;

  NamespaceClient namespace();

  MetaClient meta();

  BatchQuotaEnforcer quotas();

  ListingFilter listingFilter();

  /** Charges and creates a directory that belongs to a caller, and that nobody else can enter. */
  InodeId makePrivateDirectory(JobCaller owner, InodeId parent, ByteString name)
      throws ErrorCodeException;

  /**
   * Clones up to 1 GiB of a file into a copy that ends at the offset. Shares imported data too.
   *
   * @return the number of bytes cloned; 0 at the end of the source
   * @throws ErrorCodeException EOPNOTSUPP if the source changed meanwhile and nothing was cloned
   */
  long cloneRange(InodeId source, InodeId copy, long offset, long end) throws IOException;

  /**
   * Starts uploading an inline block under its own key, as its Raft group would. Can be repeated.
   * Blocks while too many uploads are in flight. Only for a file system in a bucket.
   */
  CompletableFuture<Void> upload(InlineBlock block) throws IOException;

  /** Blocks until the data written to a file through this mount, or its mappings, is committed. */
  void drain(InodeId file) throws IOException;

  /**
   * As {@link #drain}, for all files.
   *
   * @return the error message of each file that could not be written
   */
  Map<InodeId, String> drainAll() throws IOException;

  /** Returns what this process's write-back journal holds of a file, or null if nothing. */
  default @Nullable JournaledData journaledData(Inode file) throws IOException {
    return null;
  }

  void invalidateKernelEntry(InodeId parent, ByteString name);

  void invalidateKernelAttributes(InodeId inode);

  /** Updates the kernel's caches as unlink(2) and rmdir(2) would have. */
  void removed(InodeId parent, List<NamedInode> entries);
}
