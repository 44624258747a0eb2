package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.id.InodeId;
import java.io.IOException;

/**
 * Implements rename and link. Both first commit the file's written data so that other mounts see
 * it, because many programs replace a file with one that they have not closed yet. Thread-safe.
 */
public final class VfsRenameAndLink {
  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final QuotaEnforcer quotas;
  private final VfsOptions options;

  VfsRenameAndLink(
      NamespaceClient namespace, OpenFiles files, QuotaEnforcer quotas, VfsOptions options) {
    this.namespace = namespace;
    this.files = files;
    this.quotas = quotas;
    this.options = options;
  }

  public void rename(InodeId parent, ByteString name, InodeId newParent, ByteString newName)
      throws IOException {
    prepare(parent, name, newParent);
    namespace.mutator().rename(parent, name, newParent, newName);
  }

  /** Renames unless the new name exists: renameat2(2) with RENAME_NOREPLACE. */
  public void renameNoReplace(
      InodeId parent, ByteString name, InodeId newParent, ByteString newName) throws IOException {
    prepare(parent, name, newParent);
    namespace.mutator().renameNoReplace(parent, name, newParent, newName);
  }

  /** renameat2(2) with RENAME_EXCHANGE. */
  public void exchange(InodeId parent, ByteString name, InodeId otherParent, ByteString otherName)
      throws IOException {
    prepare(parent, name, otherParent);
    prepare(otherParent, otherName, parent);
    namespace.mutator().exchange(parent, name, otherParent, otherName);
  }

  public Attributes link(InodeId inode, InodeId parent, ByteString name) throws IOException {
    options.requireWritable();
    if (!namespace.isAlreadyApplied()) {
      files.publish(inode);
    }
    return namespace.mutator().link(inode, parent, name);
  }

  private void prepare(InodeId parent, ByteString name, InodeId newParent) throws IOException {
    options.requireWritable();
    if (namespace.isAlreadyApplied()) {
      return;
    }
    if (files.mayHaveUncommitted()) {
      files.publish(namespace.child(parent, name));
    }
    if (!parent.equals(newParent)) {
      quotas.chargeMove(parent, name, newParent);
    }
  }
}
