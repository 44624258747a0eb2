package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.content.FileContent;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.siblings.SiblingReadAhead;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import org.jspecify.annotations.Nullable;

/** Open directories and their handles. Thread-safe. */
public final class OpenDirectories {
  /**
   * Names with attributes behind a seek: mostly one is wanted, and each costs the kernel an inode.
   */
  private static final int SOUGHT_NAMES = 4;

  private final Handles<DirectoryStream> streams = new Handles<>();
  private final NamespaceClient namespace;
  private final SiblingReadAhead siblings;
  private final OpenFiles files;
  private final SeenVersions seen;
  private final InodeId root;

  OpenDirectories(
      NamespaceClient namespace,
      SiblingReadAhead siblings,
      OpenFiles files,
      SeenVersions seen,
      InodeId root) {
    this.namespace = namespace;
    this.siblings = siblings;
    this.files = files;
    this.seen = seen;
    this.root = root;
  }

  public long open(InodeId directory) throws RefusedException {
    Attributes attributes = namespace.attributes(directory);
    if (!attributes.isDirectory()) {
      throw new RefusedException(Refusal.ENOTDIR);
    }
    boolean top = directory.equals(root) || attributes.parent() == 0;
    InodeId parent = top ? directory : new InodeId(attributes.parent());
    DirectoryStream stream = new DirectoryStream(namespace, siblings, directory, parent);
    stream.begin(); // here the asking side can still look the name up again
    return streams.add(stream);
  }

  /** Takes names until it is full. */
  @FunctionalInterface
  public interface NameVisitor {
    /**
     * @param next offset to go on from behind this name
     * @return false when there was no room for this one
     */
    boolean visit(ByteString name, InodeId inode, FileType type, long next);
  }

  /**
   * Walks on through a directory.
   *
   * @param offset 0 to begin (anew), else what a name brought as {@code next}
   */
  public void read(long handle, long offset, NameVisitor visitor) throws RefusedException {
    streams.get(handle).read(offset, Integer.MAX_VALUE, visitor);
  }

  /** Takes names with their attributes until it is full. */
  @FunctionalInterface
  public interface EntryVisitor {
    /**
     * As {@link NameVisitor#visit}.
     *
     * @param attributes as {@link Vfs#attributes} would answer; null: it is to be asked
     */
    boolean visit(
        ByteString name, InodeId inode, FileType type, long next, @Nullable Attributes attributes);
  }

  /** As {@link #read}, for who will want the attributes too. */
  public void readWithAttributes(long handle, long offset, EntryVisitor visitor)
      throws RefusedException {
    DirectoryStream stream = streams.get(handle);
    stream.read(
        offset,
        SOUGHT_NAMES,
        (name, inode, type, next) -> {
          Attributes attributes = attributes(stream, name, inode);
          boolean taken = visitor.visit(name, inode, type, next, attributes);
          if (taken && attributes != null) {
            seen.shown(attributes);
          }
          return taken;
        });
  }

  /** As {@link Vfs#attributes}, beside a name that a listing has brought. */
  private @Nullable Attributes attributes(DirectoryStream stream, ByteString name, InodeId inode) {
    FileContent open = files.find(inode); // before: else it may be closed with another length since
    Attributes listed = stream.attributes(name, inode);
    if (listed == null || open == null) {
      return listed;
    }
    try {
      return open.withUncommitted(() -> namespace.attributes(inode));
    } catch (RefusedException e) {
      return null; // whoever looks closer is told why
    }
  }

  public void release(long handle) throws RefusedException {
    streams.remove(handle);
  }

  int count() {
    return streams.size();
  }
}
