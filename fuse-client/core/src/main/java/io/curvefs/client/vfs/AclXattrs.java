package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.Acl;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetSecurityAttributes;
import java.io.IOException;
import java.util.List;

/**
 * Exposes ACLs and capabilities as extended attributes. They are fetched with an inode's other
 * attributes, so the frequent queries of the kernel, which enforces them, cost no request.
 * Thread-safe.
 */
final class AclXattrs {
  private static final ByteString ACL = ByteString.copyFromUtf8("system.posix_acl_access");
  private static final ByteString DEFAULT_ACL = ByteString.copyFromUtf8("system.posix_acl_default");
  private static final ByteString CAPABILITY = ByteString.copyFromUtf8("security.capability");
  private static final List<ByteString> NAMES = List.of(ACL, DEFAULT_ACL, CAPABILITY);
  private static final int SETGID = 02000;
  private static final int SPECIAL_BITS = 07000;

  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final Chmod chmod;

  /** Sets a file's mode, ordered after earlier writes. */
  @FunctionalInterface
  interface Chmod {
    Attributes set(SetAttributes.Builder mode) throws IOException;
  }

  AclXattrs(NamespaceClient namespace, OpenFiles files, Chmod chmod) {
    this.namespace = namespace;
    this.files = files;
    this.chmod = chmod;
  }

  static boolean handles(ByteString name) {
    return NAMES.contains(name);
  }

  /**
   * Returns cached attributes, which are as fresh as the kernel's mode: the kernel drops its cached
   * ACLs whenever it refreshes the mode.
   */
  private Attributes cachedAttributes(InodeId inode) throws ErrorCodeException {
    FileIo open = files.find(inode);
    return open == null
        ? namespace.lastKnown(inode)
        : open.withUncommitted(() -> namespace.lastKnown(inode));
  }

  ByteString get(InodeId inode, ByteString name) throws ErrorCodeException {
    ByteString value = stored(namespace.lastKnown(inode), name);
    if (value.isEmpty()) {
      throw new ErrorCodeException(ErrorCode.ENODATA);
    }
    return name.equals(ACL)
        ? new Acl(value).withMode(cachedAttributes(inode).mode()).bytes()
        : value;
  }

  List<ByteString> names(InodeId inode) throws ErrorCodeException {
    Attributes file = namespace.lastKnown(inode);
    return NAMES.stream().filter(name -> !stored(file, name).isEmpty()).toList();
  }

  private static ByteString stored(Attributes file, ByteString name) {
    if (name.equals(CAPABILITY)) {
      return file.extras().getCapability();
    }
    return name.equals(ACL) ? file.extras().getAcl() : file.extras().getDefaultAcl();
  }

  void removeCapability(InodeId inode) throws IOException {
    if (!stored(namespace.lastKnown(inode), CAPABILITY).isEmpty()) {
      change(change(inode, CAPABILITY, ByteString.EMPTY));
    }
  }

  void remove(InodeId inode, ByteString name) throws IOException {
    if (!stored(namespace.lastKnown(inode), name).isEmpty()) {
      change(change(inode, name, ByteString.EMPTY));
    } else if (name.equals(CAPABILITY) && !namespace.isAlreadyApplied()) {
      throw new ErrorCodeException(ErrorCode.ENODATA);
    }
  }

  void set(ControlXattrs.CallerCredentials caller, InodeId inode, ByteString name, ByteString value)
      throws IOException {
    SetSecurityAttributes.Builder set = change(inode, name, value);
    if (name.equals(ACL)) {
      Acl acl = Acl.checked(value);
      Attributes file = cachedAttributes(inode);
      set.setDropsSetgid(
          (file.mode() & SETGID) != 0 && caller.uid() != 0 && !caller.isInGroup(file.gid()));
      // this is how cp -p and other tools set a mode
      if (acl.isMinimal() && stored(file, ACL).isEmpty()) {
        int special = file.mode() & SPECIAL_BITS & ~(set.getDropsSetgid() ? SETGID : 0);
        chmod.set(
            SetAttributes.newBuilder()
                .setInode(inode.value())
                .setMode(special | acl.permissions()));
        return;
      }
    }
    change(set);
  }

  private static SetSecurityAttributes.Builder change(
      InodeId inode, ByteString name, ByteString value) {
    SetSecurityAttributes.Builder set = SetSecurityAttributes.newBuilder().setInode(inode.value());
    if (name.equals(CAPABILITY)) {
      return set.setCapability(value);
    }
    return name.equals(ACL) ? set.setAcl(value) : set.setDefaultAcl(value);
  }

  private void change(SetSecurityAttributes.Builder set) throws IOException {
    // pending writes and mode changes would undo this change
    files.flush(new InodeId(set.getInode()));
    namespace.setAcl(set);
  }
}
