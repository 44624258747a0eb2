package io.curvefs.client.tree.clone;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Inode;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetSecurityAttributes;
import io.curvefs.proto.SetXattr;
import java.io.IOException;

/** Copies the chunks and extended attributes that are too many for a batch. Thread-safe. */
record LargeInodeCloner(CloneMode mode) {
  private static final int OWNER_ONLY = 0600;

  /** Returns the entry with which a file starts: empty and private if its data follows later. */
  static NewEntry initialEntry(CloneTemplate template) {
    if (!template.source().getChunksOmitted()) {
      return template.entry();
    }
    NewEntry.Builder empty = template.entry().toBuilder();
    empty.getInodeBuilder().setLength(0).setMode(OWNER_ONLY);
    return empty.build();
  }

  /**
   * Clones the data into an empty copy, then sets the attributes that writing would clear.
   *
   * @return the length of the copy
   * @throws ErrorCodeException ENOENT if the source was deleted; EOPNOTSUPP if it keeps changing
   */
  long cloneData(CloneTemplate template, InodeId copy) throws IOException {
    long length = mode.cloneData(template.source().getInode(), copy);
    Inode inode = template.entry().getInode();
    if (inode.getExtras().hasImported()) { // cloning the data has marked the record as modified
      mode.destination()
          .content()
          .commit(
              CommitExtents.newBuilder()
                  .setInode(copy.value())
                  .setImportRecord(inode.getExtras().getImported()));
    }
    ByteString capability = inode.getExtras().getCapability();
    if (!capability.isEmpty()) {
      mode.destination()
          .setAcl(
              SetSecurityAttributes.newBuilder().setInode(copy.value()).setCapability(capability));
    }
    mode.destination()
        .setAttributes(
            SetAttributes.newBuilder()
                .setInode(copy.value())
                .setMode(inode.getMode())
                .setMtime(inode.getMtime()));
    return length;
  }

  /** Copies the extended attributes one at a time, if the template omits them. */
  void copyXattrs(CloneTemplate template, InodeId copy) throws ErrorCodeException {
    if (!template.source().getXattrsOmitted()) {
      return;
    }
    Inode original = template.source().getInode();
    InodeId source = new InodeId(original.getId());
    for (ByteString name : mode.source().xattrNames(source)) {
      try {
        if (mode.copiesXattr(original, name)) {
          SetXattr.Builder set = SetXattr.newBuilder().setInode(copy.value()).setName(name);
          mode.destination().setXattr(set.setValue(mode.source().xattr(source, name)));
        }
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.ENODATA) { // otherwise it was just removed
          throw e;
        }
      }
    }
  }
}
