package io.curvefs.client.tree.clone;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.bulk.TreeReader;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The steps in which cloning the live tree differs from building a snapshot. Thread-safe. A failed
 * call may leave chunks marked as shared, which is harmless.
 */
public interface CloneMode {
  TreeReader source();

  /** The client that creates and changes the copies. */
  NamespaceClient destination();

  TreeServices mount();

  /** Whether sources can change meanwhile, so that each copy must be verified. */
  boolean isLive();

  /** Ensures that the source includes what this mount has written to a file, or fails. */
  void requireFlushed(InodeId file) throws IOException;

  /** Reads files from the source with their xattrs, and with other hosts' mapped data. */
  List<InodeContents> originals(List<InodeId> files) throws ErrorCodeException;

  /**
   * Returns what to clone of a file that had pending marks.
   *
   * @param live the file after their upload; null if it was deleted
   * @return null if the file is gone
   */
  @Nullable InodeContents afterUpload(InodeContents marked, @Nullable InodeContents live)
      throws ErrorCodeException;

  CloneTemplate template(ByteString name, InodeContents original) throws ErrorCodeException;

  boolean copiesXattr(Inode original, ByteString name);

  /** Whether a subdirectory is left out without a report. */
  boolean omits(ByteString name, Inode directory) throws ErrorCodeException;

  /** Receives an entry that is left out because another mount covers it. */
  void covered(ByteString path, Dentry entry) throws ErrorCodeException;

  /** Creates an empty directory that only the caller can enter. */
  InodeId makeDirectory(InodeId parent, ByteString name, Inode original) throws ErrorCodeException;

  /**
   * Marks the chunks of files as shared, once their inline blocks are in the bucket: an inline
   * block can be read only through its own inode.
   */
  void share(List<InodeContents> originals) throws IOException;

  /**
   * Clones chunks that are too many for a batch into an empty file.
   *
   * @return the length of the copy
   * @throws ErrorCodeException ENOENT if the source was deleted; EOPNOTSUPP if it keeps changing
   */
  long cloneData(Inode original, InodeId copy) throws IOException;
}
