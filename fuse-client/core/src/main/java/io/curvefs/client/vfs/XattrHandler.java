package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.ImportedDataReader;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.namespace.SnapshotDirectoryRule;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.paths.DirectoryPathCache;
import io.curvefs.client.vfs.ControlXattrs.CallerCredentials;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetXattr;
import java.io.IOException;
import java.util.List;
import java.util.stream.Stream;

/**
 * Extended attributes (xattr(7)). The user and trusted namespaces are stored, as are those of
 * {@link AclXattrs}. All others are rejected locally, without a request. Thread-safe.
 */
public final class XattrHandler {
  private static final ByteString USER = ByteString.copyFromUtf8("user.");
  private static final ByteString TRUSTED = ByteString.copyFromUtf8("trusted.");

  /** Selects the poolset that supplies the blocks of a file, or of files created in a directory. */
  private static final ByteString POOL_SET = ByteString.copyFromUtf8("curvefs.poolset");

  private static final ByteString LOCATION = ByteString.copyFromUtf8(ControlXattrs.LOCATION);
  private static final ByteString HAS_IMPORTED =
      ByteString.copyFromUtf8(ControlXattrs.HAS_IMPORTED);
  private static final ByteString NO_SOURCES = ByteString.copyFromUtf8(ControlXattrs.NO_SOURCES);
  private static final ByteString SHARE_IMPORTED =
      ByteString.copyFromUtf8(ControlXattrs.SHARE_IMPORTED);

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final OpenFiles files;
  private final ControlXattrs control;
  private final AclXattrs aclXattrs;
  private final DirectoryPathCache paths;
  private final VfsOptions options;

  XattrHandler(
      NamespaceClient namespace,
      MetaClient meta,
      OpenFiles files,
      ControlXattrs control,
      AclXattrs aclXattrs,
      VfsOptions options) {
    this.aclXattrs = aclXattrs;
    this.namespace = namespace;
    this.meta = meta;
    this.files = files;
    this.control = control;
    this.paths = new DirectoryPathCache(namespace);
    this.options = options;
  }

  void removeCapability(InodeId inode) throws IOException {
    aclXattrs.removeCapability(inode);
  }

  private boolean isControl(InodeId inode, ByteString name) {
    String text = name.toStringUtf8();
    boolean isRoot = inode.equals(options.root());
    return text.startsWith(ControlXattrs.TREE_PREFIX)
        || text.startsWith(ControlXattrs.WARMUP_PREFIX)
        || text.startsWith(ControlXattrs.ACTIVITY)
        || text.equals(ControlXattrs.LOCATION)
        || text.equals(ControlXattrs.AUTHENTICATED)
        || text.equals(ControlXattrs.FAILURE)
        || text.equals(ControlXattrs.VERSION)
        || text.equals(ControlXattrs.TREE_ADMIN_TICKET)
        || (isRoot && text.equals(ControlXattrs.METRICS))
        || text.startsWith(ControlXattrs.PREFIX);
  }

  /**
   * Whether each {@link #get} computes the value, so that its size can differ between two calls.
   */
  public boolean isGenerated(InodeId inode, ByteString name) {
    return isControl(inode, name)
        && !name.equals(POOL_SET)
        && !name.equals(HAS_IMPORTED)
        && !name.equals(NO_SOURCES);
  }

  private ByteString location(InodeId inode) throws ErrorCodeException {
    ByteString path = namespace.attributes(inode).isDirectory() ? paths.of(inode) : null;
    if (path == null) {
      throw new ErrorCodeException(ErrorCode.ENODATA);
    }
    return ByteString.copyFromUtf8(meta.fileSystem().getUuid() + (path.isEmpty() ? ":/" : ":"))
        .concat(path);
  }

  private static boolean isStored(ByteString name) {
    return name.startsWith(USER) || name.startsWith(TRUSTED);
  }

  public ByteString get(CallerCredentials caller, InodeId inode, ByteString name)
      throws IOException {
    if (name.equals(POOL_SET)) {
      String poolSet = namespace.attributes(inode).poolSet();
      if (poolSet.isEmpty()) {
        throw new ErrorCodeException(ErrorCode.ENODATA);
      }
      return ByteString.copyFromUtf8(poolSet);
    }
    if (name.equals(LOCATION)) {
      return location(inode);
    }
    if (name.equals(HAS_IMPORTED)) {
      if (namespace.attributes(inode).type() != FileType.REGULAR
          || !new ImportedDataReader(meta).hasImportedData(inode)) {
        throw new ErrorCodeException(ErrorCode.ENODATA);
      }
      return ByteString.EMPTY;
    }
    if (name.equals(NO_SOURCES)) {
      if (new ImportedDataReader(meta).hasSources()) {
        throw new ErrorCodeException(ErrorCode.ENODATA);
      }
      return ByteString.EMPTY;
    }
    if (isControl(inode, name)) {
      ByteString value = control.get(caller, inode, name.toStringUtf8());
      if (value == null) {
        throw new ErrorCodeException(ErrorCode.ENODATA);
      }
      return value;
    }
    if (AclXattrs.handles(name)) {
      return aclXattrs.get(inode, name);
    }
    if (!isStored(name)) {
      throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
    }
    return namespace.xattrs().value(inode, name);
  }

  /**
   * Lists attribute names. Trusted names are listed only for root, as xattr(7) requires; the kernel
   * does not filter them.
   */
  public List<ByteString> list(CallerCredentials caller, InodeId inode) throws ErrorCodeException {
    return Stream.concat(namespace.xattrs().names(inode).stream(), aclXattrs.names(inode).stream())
        .filter(name -> !name.startsWith(TRUSTED) || caller.uid() == 0)
        .filter(name -> !name.equals(SnapshotDirectoryRule.MARKER))
        .toList();
  }

  public void set(CallerCredentials caller, SetXattr.Builder set) throws IOException {
    InodeId inode = new InodeId(set.getInode());
    if (set.getName().equals(POOL_SET)) {
      setPoolSet(caller, inode, set.getValue());
      return;
    }
    if (set.getName().equals(SHARE_IMPORTED)) {
      files.shareImportedData(inode);
      return;
    }
    if (isControl(inode, set.getName())) {
      if (!control.set(caller, inode, set.getName().toStringUtf8(), set.getValue())) {
        throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
      }
      return;
    }
    options.requireWritable();
    if (AclXattrs.handles(set.getName())) {
      aclXattrs.set(caller, inode, set.getName(), set.getValue());
      return;
    }
    if (!isStored(set.getName())) {
      throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
    }
    namespace.setXattr(set);
  }

  /**
   * Sets the poolset. The kernel has checked only write permission, which every user has in a
   * sticky directory, so ownership is checked there.
   */
  private void setPoolSet(CallerCredentials caller, InodeId inode, ByteString name)
      throws ErrorCodeException {
    options.requireWritable();
    Attributes directory = namespace.attributes(inode);
    if (directory.isSticky() && caller.uid() != 0 && caller.uid() != directory.uid()) {
      throw new ErrorCodeException(ErrorCode.EPERM);
    }
    namespace.setAttributesOnce(
        SetAttributes.newBuilder().setInode(inode.value()).setPoolSet(name.toStringUtf8()));
  }

  public void remove(CallerCredentials caller, InodeId inode, ByteString name) throws IOException {
    options.requireWritable();
    if (AclXattrs.handles(name)) {
      aclXattrs.remove(inode, name);
      return;
    }
    if (name.equals(POOL_SET)) {
      setPoolSet(caller, inode, ByteString.EMPTY);
      return;
    }
    if (!isStored(name)) {
      throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
    }
    namespace.removeXattr(inode, name);
  }
}
