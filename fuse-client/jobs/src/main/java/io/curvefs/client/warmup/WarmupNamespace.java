package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.file.object.FileBlockLister.FilePart;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient.PageWithAttributes;
import io.curvefs.client.meta.namespace.UploadWaiter;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.util.Collection;
import java.util.List;

/**
 * A warmup job's view of the mounted file system. Metadata that it reads stays in the mount's cache
 * for the usual timeouts. Thread-safe; unless stated, every call is bounded by the metadata
 * operation timeout.
 */
public interface WarmupNamespace {
  /** Returns the mount's root directory. */
  Attributes root() throws ErrorCodeException;

  /** Returns the attributes of an inode; fails if it no longer exists. */
  Attributes attributes(InodeId inode) throws ErrorCodeException;

  /** Looks up a name; fails with ENOENT if it does not exist. */
  Attributes child(InodeId parent, ByteString name) throws ErrorCodeException;

  /** Lists a page of entries following {@code after}, or from the start if that is empty. */
  PageWithAttributes list(InodeId directory, ByteString after) throws ErrorCodeException;

  /** Whether a walk leaves out a subdirectory that {@link #list} returns. */
  default boolean hides(ByteString name, InodeId directory) throws ErrorCodeException {
    return false;
  }

  /** Says which hosts cannot use this mount's blocks in memcached; empty if all can. */
  String memcachedNote();

  /**
   * Returns the first part of each file that still exists and has no pending marks, restricted to
   * the chunks in the share.
   */
  List<FilePart> firstParts(Collection<InodeId> files, WarmupShare share) throws ErrorCodeException;

  /**
   * Waits for a file's pending marks, without a time limit.
   *
   * @throws ErrorCodeException ENOENT if the file is gone; EHOSTDOWN if its data is lost
   */
  void awaitUpload(InodeId file, UploadWaiter.Listener listener) throws ErrorCodeException;

  /**
   * Returns the part of a large file that starts at a chunk; fails with ENOENT if the file is gone.
   */
  FilePart partFrom(InodeId file, int chunk, WarmupShare share) throws ErrorCodeException;
}
