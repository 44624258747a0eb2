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
import java.util.stream.Stream;

/**
 * Extended attributes (xattr(7)). The user and trusted namespaces are stored, as are those of
 * {@link Rights}. All others are rejected locally, without a request. Thread-safe.
 */
public final class Xattrs {
  private static final ByteString USER = ByteString.copyFromUtf8("user.");
  private static final ByteString TRUSTED = ByteString.copyFromUtf8("trusted.");
  private static final ByteString CONTROL = ByteString.copyFromUtf8(ControlAttributes.PREFIX);
  private static final ByteString ANYWHERE = ByteString.copyFromUtf8(ControlAttributes.ANYWHERE);

  /** Selects the poolset that supplies the blocks of a file, or of files created in a directory. */
  private static final ByteString POOL_SET = ByteString.copyFromUtf8("curvefs.poolset");

  private final NamespaceClient namespace;
  private final ControlAttributes control;
  private final Rights rights;
  private final VfsOptions options;

  Xattrs(NamespaceClient namespace, ControlAttributes control, Rights rights, VfsOptions options) {
    this.rights = rights;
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
    if (Rights.isOne(name)) {
      return rights.get(inode, name);
    }
    if (!isStored(name)) {
      throw new RefusedException(Refusal.EOPNOTSUPP);
    }
    return namespace.meta().xattr(inode, name);
  }

  /**
   * Lists attribute names. Trusted names are listed only for root, as xattr(7) requires; the kernel
   * does not filter them.
   */
  public List<ByteString> list(ControlAttributes.Asker asker, InodeId inode)
      throws RefusedException {
    return Stream.concat(namespace.meta().xattrNames(inode).stream(), rights.names(inode).stream())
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
    if (Rights.isOne(set.getName())) {
      rights.set(asker, inode, set.getName(), set.getValue());
      return;
    }
    if (!isStored(set.getName())) {
      throw new RefusedException(Refusal.EOPNOTSUPP);
    }
    namespace.setXattr(set);
  }

  /**
   * Sets the poolset. The kernel has checked only write permission, which every user has in a
   * sticky directory, so ownership is checked there.
   */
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
      throws IOException {
    options.requireWritable();
    if (Rights.isOne(name)) {
      rights.remove(inode, name);
      return;
    }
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
