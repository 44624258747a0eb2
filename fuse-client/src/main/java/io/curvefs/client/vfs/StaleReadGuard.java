package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.util.List;

/**
 * Keeps the reader of an open that was not revalidated from combining two versions of a file.
 *
 * <p>Invariant: such a reader gets data and lengths only of the data version that the kernel had at
 * the open, and ESTALE otherwise. The error repeats until the file is opened again, because the
 * kernel hides a failed read-ahead and retries it. The next open sees the current file.
 * Thread-safe.
 */
public final class StaleReadGuard {
  private static final int UNREADABLE_MAX = 10_000;

  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final PendingDataGate pending;
  private final KernelCacheTracker kernelCache;

  /** Files whose data is gone, and whose cached names may therefore belong to other files now. */
  private final Cache<InodeId, Boolean> unreadable =
      Caffeine.newBuilder().maximumSize(UNREADABLE_MAX).executor(Runnable::run).build();

  StaleReadGuard(NamespaceClient namespace, OpenFiles files, KernelCacheTracker kernelCache) {
    this.namespace = namespace;
    this.files = files;
    this.pending = files.pending();
    this.kernelCache = kernelCache;
  }

  /** Fails if a handle must not read the file at the version of these attributes. */
  void check(OpenFiles.FileHandle open, Attributes now) throws ErrorCodeException {
    if (open.isOutdatedBy(now)) {
      throw changed(now.id());
    }
  }

  /**
   * Like {@link #check}, for a kernel that sends no opens. With its attributes invalidated, the
   * next open requests them, which drops the pages and ends the error.
   */
  void checkUnopened(Attributes now) throws ErrorCodeException {
    if (kernelCache.hasOtherVersion(now) && !continuesUpload(now)) {
      kernelCache.invalidateAttributes(now.id());
      throw changed(now.id());
    }
  }

  /** Whether the kernel has no pages, and only the pending length that the file still has. */
  private boolean continuesUpload(Attributes now) {
    if (!pending.wasShownAt(kernelCache.versionWithoutPages(now.id()), now)) {
      return false;
    }
    if (!pending.isPending(now)) {
      kernelCache.recordInvalidation(now);
    }
    return true;
  }

  /**
   * Like {@link NamespaceClient#attributes}. If that takes a request, the response verifies the
   * earlier opens of the same version, so that their readers can follow a file that grows later.
   */
  Attributes attributesOfOpenFile(InodeId inode) throws ErrorCodeException {
    List<OpenFiles.FileHandle> earlier =
        !namespace.cachePolicy().cachesUnleasedOpens() || namespace.hasValidAttributes(inode)
            ? List.of()
            : files.unverifiedHandles(inode);
    if (earlier.isEmpty()) {
      return namespace.attributes(inode);
    }
    Attributes fetched = namespace.freshAttributes(inode);
    earlier.forEach(open -> open.onRevalidated(fetched));
    return fetched;
  }

  private static ErrorCodeException changed(InodeId inode) {
    return new ErrorCodeException(
        ErrorCode.ESTALE, "another host has changed inode " + inode + ": open it again");
  }

  /**
   * Call it before the reply to a GETATTR. A read that reaches the cached length sends one with its
   * handle, and would end at the length in the reply.
   */
  public void beforeAttributes(long handle) throws ErrorCodeException {
    OpenFiles.FileHandle open = files.get(handle);
    if (open.isUnverified()) {
      check(open, kernelCache.passthrough().apply(attributesOfOpenFile(open.data.inode())));
    }
  }

  /**
   * Like {@link #beforeAttributes}, for a kernel that sends no opens.
   *
   * @param isForRead false if the request may come from an open
   */
  public void beforeUnopenedAttributes(InodeId inode, boolean isForRead) throws ErrorCodeException {
    if (isForRead) {
      checkUnopened(namespace.attributes(inode));
    } else {
      beforeOpen(inode);
    }
  }

  /**
   * Makes a kernel that sends no opens look up the path of a removed file again. Unless this mount
   * has the file open, it could be deleted under a new reader.
   */
  public void rejectIfRemoved(Attributes found) throws ErrorCodeException {
    if (found.isRegular() && found.nlink() == 0 && files.find(found.id()) == null) {
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
  }

  /** Fails once after a file was unreadable, so that the kernel looks its path up again. */
  void beforeOpen(InodeId inode) throws ErrorCodeException {
    if (unreadable.asMap().remove(inode) != null) {
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
  }

  /**
   * Returns the error for a failed read. If the file was removed, or is an import whose object has
   * changed, that is ESTALE, and the next open does not use the caches that led to it.
   */
  ErrorCodeException onReadFailed(InodeId inode, ErrorCodeException failure) {
    boolean isRemoved = failure.errorCode() == ErrorCode.ENOENT;
    if (!isRemoved && failure.errorCode() != ErrorCode.ESTALE) {
      return failure;
    }
    if (kernelCache.skipsOpens() || namespace.cachePolicy().cachesUnleasedOpens()) {
      namespace.expire(inode);
      unreadable.put(inode, true);
      kernelCache.invalidateAttributes(inode);
    }
    return isRemoved
        ? new ErrorCodeException(ErrorCode.ESTALE, "another host has removed inode " + inode)
        : failure;
  }
}
