package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetXattr;
import java.io.IOException;
import java.util.List;

/**
 * Extended attributes (xattr(7)). The user and trusted classes are stored. Others are answered
 * here: the kernel asks for security.capability before every write, and {@code ls} for ACLs of
 * every file, which must not cost a request each. Thread-safe.
 */
public final class Xattrs {
  private static final ByteString USER = ByteString.copyFromUtf8("user.");
  private static final ByteString TRUSTED = ByteString.copyFromUtf8("trusted.");
  private static final ByteString CONTROL = ByteString.copyFromUtf8(ControlAttributes.PREFIX);
  private static final ByteString ANYWHERE = ByteString.copyFromUtf8(ControlAttributes.ANYWHERE);

  /** Where blocks of a file, or of what is created in a directory, come from. */
  private static final ByteString POOL_SET = ByteString.copyFromUtf8("curvefs.poolset");

  private static final ByteString CAPABILITY = ByteString.copyFromUtf8("security.capability");

  private final NamespaceClient namespace;
  private final ControlAttributes control;
  private final VfsOptions options;

  Xattrs(NamespaceClient namespace, ControlAttributes control, VfsOptions options) {
    this.namespace = namespace;
    this.control = control;
    this.options = options;
  }

  private boolean isControl(InodeId inode, ByteString name) {
    return name.startsWith(CONTROL) && (inode.equals(options.root()) || name.startsWith(ANYWHERE));
  }

  private static boolean isStored(ByteString name) {
    return name.startsWith(USER) || name.startsWith(TRUSTED);
  }

  public ByteString get(ControlAttributes.Asker asker, InodeId inode, ByteString name)
      throws IOException {
    if (name.equals(POOL_SET)) {
      String poolSet = namespace.attributes(inode).poolSet();
      if (poolSet.isEmpty()) {
        throw new RefusedException(Refusal.ENODATA);
      }
      return ByteString.copyFromUtf8(poolSet);
    }
    if (isControl(inode, name)) {
      ByteString value = control.get(asker, inode, name.toStringUtf8());
      if (value == null) {
        throw new RefusedException(Refusal.ENODATA);
      }
      return value;
    }
    if (name.equals(CAPABILITY)) {
      throw new RefusedException(Refusal.ENODATA);
    }
    if (!isStored(name)) {
      throw new RefusedException(Refusal.EOPNOTSUPP);
    }
    return namespace.meta().xattr(inode, name);
  }

  /**
   * Names that only root may read are for root, as xattr(7) wants it: the kernel leaves them in.
   */
  public List<ByteString> list(ControlAttributes.Asker asker, InodeId inode)
      throws RefusedException {
    return namespace.meta().xattrNames(inode).stream()
        .filter(name -> asker.uid() == 0 || !name.startsWith(TRUSTED))
        .toList();
  }

  public void set(ControlAttributes.Asker asker, SetXattr.Builder set) throws IOException {
    InodeId inode = new InodeId(set.getInode());
    if (set.getName().equals(POOL_SET)) {
      setPoolSet(asker, inode, set.getValue());
      return;
    }
    if (isControl(inode, set.getName())) {
      if (!control.set(asker, inode, set.getName().toStringUtf8(), set.getValue())) {
        throw new RefusedException(Refusal.EOPNOTSUPP);
      }
      return;
    }
    options.requireWritable();
    if (!isStored(set.getName())) {
      throw new RefusedException(Refusal.EOPNOTSUPP);
    }
    namespace.setXattr(set);
  }

  /** The kernel has seen that the asker may write; in a sticky directory that is anybody. */
  private void setPoolSet(ControlAttributes.Asker asker, InodeId inode, ByteString name)
      throws RefusedException {
    options.requireWritable();
    Attributes directory = namespace.attributes(inode);
    if (directory.isSticky() && asker.uid() != 0 && asker.uid() != directory.uid()) {
      throw new RefusedException(Refusal.EPERM);
    }
    namespace.setAttributes(
        SetAttributes.newBuilder().setInode(inode.value()).setPoolSet(name.toStringUtf8()));
  }

  public void remove(ControlAttributes.Asker asker, InodeId inode, ByteString name)
      throws RefusedException {
    options.requireWritable();
    if (name.equals(POOL_SET)) {
      setPoolSet(asker, inode, ByteString.EMPTY);
      return;
    }
    if (!isStored(name)) {
      throw new RefusedException(Refusal.EOPNOTSUPP);
    }
    namespace.removeXattr(inode, name);
  }
}
