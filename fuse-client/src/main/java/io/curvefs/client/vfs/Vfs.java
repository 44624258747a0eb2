package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.cache.LocalCopy;
import io.curvefs.cache.page.PagedRange;
import io.curvefs.client.content.AttributesToCommit;
import io.curvefs.client.content.ContentListener;
import io.curvefs.client.content.Contents;
import io.curvefs.client.content.FileContent;
import io.curvefs.client.lease.LeaseClock;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaClient;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.siblings.SiblingReadAhead;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.Layout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * The file system as POSIX means it, over inode numbers and handles. Refusals carry the errno; any
 * other {@link IOException} is EIO. Who may do what is for the asking side to check. Thread-safe.
 */
public final class Vfs {
  private static final int SYMLINK_MODE = 0777;

  private static final Duration ROOT_MAX = Duration.ofSeconds(2);

  /** A shorter read is cheaper to copy than to look for twice. */
  private static final int BORROWED_BYTES_MIN = 128 << 10;

  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final PathResolver paths;
  private final UnopenedFiles unopened;
  private final OpenDirectories directories;
  private final FileSpace space;
  private final Renames renames;
  private final Clones clones;
  private final FileLocks locks;
  private final Quotas quotas;
  private final SiblingReadAhead siblings;
  private final SeenVersions seen;
  private final Xattrs xattrs;
  private final VfsOptions options;

  /**
   * @param seen the listener that {@code data} reports to
   */
  public Vfs(
      NamespaceClient namespace,
      Contents data,
      Seen seen,
      ControlAttributes control,
      VfsOptions options) {
    this.namespace = namespace;
    this.files = new OpenFiles(namespace, data, seen.versions, options.readAheadBytesMax());
    this.paths = new PathResolver(namespace, this::attributes);
    this.unopened = new UnopenedFiles(files, this::openUnasked);
    this.siblings = data.siblings();
    this.seen = seen.versions;
    this.quotas = new Quotas(namespace, files, System::nanoTime);
    this.renames = new Renames(namespace, files, quotas, options);
    this.locks = new FileLocks(namespace, files, this.seen);
    this.clones = new Clones(namespace, files, quotas, this.seen);
    this.xattrs =
        new Xattrs(namespace, control, new Rights(namespace, files, this::setAttributes), options);
    this.options = options;
    this.directories = new OpenDirectories(namespace, siblings, files, this.seen, options.root());
    this.space = new FileSpace(namespace, files, quotas, this.seen, options);
  }

  /** What the asking side has seen of the files; made before the data path, which reports to it. */
  public static final class Seen {
    private final SeenVersions versions;

    /**
     * @param filesMax of how many files it is known what the asking side has
     */
    public Seen(int filesMax) {
      versions = new SeenVersions(filesMax);
    }

    public ContentListener listener() {
      return versions;
    }
  }

  /** Tells somebody, from now on, who reads what. */
  public void listen(OpenListener listener) {
    files.listen(listener);
  }

  /**
   * Serves an asking side that does not tell of opens and closes ({@link #readUnopened}) and
   * therefore has to be told, from now on, which pages are stale.
   */
  public void tellStalePages(StalePages told) {
    seen.tell(told);
  }

  public InodeId root() {
    return options.root();
  }

  // ---- names and attributes ----

  public InodeId lookup(InodeId parent, ByteString name) throws RefusedException {
    return paths.child(parent, name);
  }

  /**
   * What "." or ".." is in a directory, or "." of any inode: so the asking side finds a file by its
   * handle (open_by_handle_at(2)) that it has forgotten.
   *
   * @throws RefusedException ENOENT when it has no name any more
   */
  public Attributes lookupDots(InodeId inode, boolean above) throws RefusedException {
    Attributes found = namespace.freshAttributes(inode);
    if (found.nlink() == 0) {
      throw new RefusedException(Refusal.ENOENT);
    }
    boolean stays = !above || !found.isDirectory() || inode.equals(options.root());
    return attributes(stays ? inode : new InodeId(found.parent()));
  }

  /** A remembered name turned out to be old: the next {@link #lookup} asks. */
  public void forgetName(InodeId parent, ByteString name) {
    namespace.forgetName(parent, name);
  }

  /** Attributes as they look from this mount, its own uncommitted writes included. */
  public Attributes attributes(InodeId inode) throws RefusedException {
    FileContent open = files.find(inode);
    return open == null ? shown(inode) : open.withUncommitted(() -> shown(inode));
  }

  /**
   * Before any question to the mount, such as what it counts, and to unmount, the root is looked
   * at: an outage of the metaservers must not hold that up.
   */
  private Attributes shown(InodeId inode) throws RefusedException {
    Attributes attributes =
        inode.equals(options.root())
            ? namespace.attributesOrLast(inode, ROOT_MAX)
            : namespace.attributes(inode);
    seen.shown(attributes);
    return attributes;
  }

  public ByteString readLink(InodeId inode) throws RefusedException {
    Attributes attributes = paths.link(inode);
    if (attributes.type() != FileType.SYMLINK) {
      throw new RefusedException(Refusal.EINVAL);
    }
    return attributes.symlinkTarget();
  }

  /** mknod(2) and mkdir(2): an inode of any type but a symlink. */
  public Attributes make(
      Caller caller, InodeId parent, ByteString name, FileType type, int mode, int rdev)
      throws RefusedException {
    return namespace.names().create(create(caller, parent, name, type, mode).setRdev(rdev));
  }

  public Attributes symlink(Caller caller, InodeId parent, ByteString name, ByteString target)
      throws RefusedException {
    Caller unmasked = new Caller(caller.uid(), caller.gid());
    return namespace
        .names()
        .create(
            create(unmasked, parent, name, FileType.SYMLINK, SYMLINK_MODE)
                .setSymlinkTarget(target));
  }

  private Create.Builder create(
      Caller caller, InodeId parent, ByteString name, FileType type, int mode)
      throws RefusedException {
    options.requireWritable();
    quotas.create(parent);
    return Create.newBuilder()
        .setParent(parent.value())
        .setName(name)
        .setType(type)
        .setMode(mode & ~caller.umask())
        .setMasked(mode & caller.umask())
        .setUid(caller.uid())
        .setGid(caller.gid());
  }

  public void unlink(InodeId parent, ByteString name) throws RefusedException {
    options.requireWritable();
    namespace.names().unlink(parent, name);
  }

  public void removeDirectory(InodeId parent, ByteString name) throws RefusedException {
    options.requireWritable();
    namespace.names().removeDirectory(parent, name);
  }

  /**
   * Changes attributes, in order with what was written before. Those of a new file that is being
   * written reach the metaserver together with its bytes, if they do.
   *
   * @return as they are at the metaserver, or will be
   */
  public Attributes setAttributes(SetAttributes.Builder set) throws IOException {
    options.requireWritable();
    InodeId inode = new InodeId(set.getInode());
    if (!set.hasLength()) {
      FileContent open = files.find(inode);
      if (open == null) {
        return namespace.setAttributes(set);
      }
      return mayWait(set, inode) && open.takeAlong(set)
          ? attributes(inode)
          : open.setAttributes(set, () -> namespace.setAttributes(set));
    }
    return files.withContent(
        inode,
        file -> {
          quotas.lengthen(file, set.getLength());
          Attributes after = file.setAttributes(set, () -> namespace.setAttributes(set));
          seen.changedHere(inode, after.dataVersion());
          file.changed();
          return after;
        });
  }

  /**
   * Lets a change of attributes take setuid and setgid from the file, unless it sets the mode.
   *
   * @param asker who makes the change, without the right to leave them
   */
  public void endPrivileges(SetAttributes.Builder set, ControlAttributes.Asker asker)
      throws RefusedException {
    if (!set.hasMode()) {
      Attributes now = attributes(new InodeId(set.getInode()));
      int mode = Privileges.without(now, asker);
      if (mode != now.mode()) {
        set.setMode(mode);
      }
    }
  }

  /**
   * Takes setuid and setgid from a file that somebody writes to without the right to leave them.
   *
   * @return whether it had them
   */
  public boolean endPrivileges(InodeId inode, ControlAttributes.Asker asker) throws IOException {
    Attributes last = namespace.lastKnown(inode);
    int mode = Privileges.without(last, asker);
    if (mode == last.mode()) {
      return false;
    }
    setAttributes(SetAttributes.newBuilder().setInode(inode.value()).setMode(mode));
    return true;
  }

  /**
   * Whether a change may reach others late, and be lost with bytes that cannot be written: others
   * see the file empty, and the change takes no right from anybody.
   */
  private boolean mayWait(SetAttributes.Builder set, InodeId inode) throws RefusedException {
    Attributes last = namespace.lastSeen(inode);
    return last != null
        && last.length() == 0
        && !AttributesToCommit.takesRights(set, attributes(inode));
  }

  // ---- files ----

  /**
   * An open file.
   *
   * @param keepPages pages of it that the asking side holds are still good
   * @param lengthChanged the asking side may hold an old length: it has to ask again
   */
  public record Opened(long handle, boolean keepPages, boolean lengthChanged) {}

  /** What a file is opened for. */
  public enum Access {
    READ,
    WRITE,
    /** The asking side places what is written behind the length that it knows. */
    APPEND
  }

  /** {@link #open(InodeId, Access, int)} for a caller whose thread id is unknown. */
  public Opened open(InodeId inode, Access access) throws RefusedException {
    return open(inode, access, 0);
  }

  /**
   * Opens a file; what other mounts have closed before is seen from now on (close-to-open).
   *
   * @param thread the caller's thread id, or 0 if unknown
   * @throws RefusedException ESTALE if the path is stale, or the kernel would append at a stale
   *     length; it then looks the path up again and retries
   */
  public Opened open(InodeId inode, Access access, int thread) throws RefusedException {
    if (access != Access.READ) {
      options.requireWritable();
    }
    NamespaceClient.Opened opened =
        access == Access.READ ? namespace.openKnown(inode) : namespace.open(inode);
    try {
      paths.validate(inode, thread);
      if (access == Access.APPEND && !seen.hasLength(opened.attributes())) {
        throw new RefusedException(Refusal.ESTALE);
      }
    } catch (RefusedException e) {
      namespace.close(inode);
      throw e;
    }
    long handle = files.add(opened);
    SeenVersions.Caches caches = seen.opened(opened.attributes());
    return new Opened(handle, caches.pagesAreCurrent(), !caches.lengthIsCurrent());
  }

  /** Creates a file and opens it: one request. */
  public Opened createOpen(Caller caller, InodeId parent, ByteString name, int mode)
      throws RefusedException {
    Attributes attributes =
        namespace.names().createOpen(create(caller, parent, name, FileType.REGULAR, mode));
    FileChunks empty = FileChunks.newBuilder().setChunksKnown(1).build();
    long handle = files.add(new NamespaceClient.Opened(attributes, empty, LeaseClock.nanos()));
    seen.shown(attributes);
    seen.opened(attributes);
    return new Opened(handle, true, false);
  }

  public InodeId inodeOf(long handle) throws RefusedException {
    return files.get(handle).data.inode();
  }

  /**
   * @return bytes read into dst; fewer than fit only at the end of the file
   */
  public int read(long handle, long offset, ByteBuffer dst) throws IOException {
    OpenFiles.FileHandle open = files.use(handle);
    if (options.readAheadBytesMax() > 0 && open.beginsToRead()) {
      siblings.begun(open.data.inode());
    }
    Attributes attributes = open.data.withUncommitted(() -> namespace.lastKnown(open.data.inode()));
    return open.data.read(open.stream, offset, dst, attributes);
  }

  /**
   * Like {@link #read}, but without a copy, for a handle that is reading a large file.
   *
   * @return null unless the whole range is cached in memory; the caller then reads it
   */
  public @Nullable PagedRange borrow(long handle, long offset, int length) throws IOException {
    OpenFiles.FileHandle open = files.use(handle);
    if (offset == 0 || length < BORROWED_BYTES_MIN) {
      return null;
    }
    return open.data.borrow(open.stream, offset, length, namespace.lastKnown(open.data.inode()));
  }

  /**
   * The local file that has just the content of a file that is open for reading, for who can read
   * it there; null: there is none. What was read of it stays right although it may be removed at
   * any moment.
   */
  public @Nullable LocalCopy localCopy(long handle) {
    try {
      FileContent file = files.get(handle).data;
      return file.localCopy(namespace.lastKnown(file.inode()));
    } catch (RefusedException e) {
      return null; // the reads will say why
    }
  }

  private long openUnasked(InodeId inode) throws RefusedException {
    NamespaceClient.Opened opened;
    try {
      opened = namespace.openKnown(inode);
    } catch (RefusedException e) {
      // To its reader the file is open, so that "no such file" would make no sense.
      throw e.refusal() == Refusal.ENOENT ? new RefusedException(Refusal.ESTALE) : e;
    }
    seen.shown(opened.attributes());
    return files.add(opened);
  }

  /**
   * Reads from a file that the asking side has not opened, see {@link #tellStalePages}. That others
   * have removed it is noticed only when they did so before the first read.
   *
   * @return as {@link #read}
   */
  public int readUnopened(InodeId inode, long offset, ByteBuffer dst) throws IOException {
    int room = dst.remaining();
    boolean reachedEnd = true;
    UnopenedFiles.Use use = unopened.begin(inode);
    try {
      seen.read(namespace.lastKnown(inode));
      int count = read(use.handle(), offset, dst);
      reachedEnd = count < room || offset + count >= namespace.lastKnown(inode).length();
      return count;
    } finally {
      unopened.end(use, reachedEnd);
    }
  }

  /** Closes what {@link #readUnopened} has left open. */
  public void closeUnopened() throws IOException {
    unopened.closeIdle();
  }

  /**
   * Writes, and says how much: on a full volume, as much as there is room for, as write(2)
   * promises. Otherwise a file would have bytes of a write that failed.
   */
  public int write(long handle, long offset, ByteBuffer src) throws IOException {
    int wanted = src.remaining();
    try {
      writeWhole(handle, offset, src);
    } catch (RefusedException e) {
      if (e.refusal() != Refusal.ENOSPC || src.remaining() == wanted) {
        throw e;
      }
    }
    return wanted - src.remaining();
  }

  /**
   * Writes all, or fails when only a part of it has room. So the kernel must be answered for pages
   * of a mapped file: it takes any count for success, and msync(2) would hide the loss.
   */
  public void writeWhole(long handle, long offset, ByteBuffer src) throws IOException {
    OpenFiles.FileHandle open = files.use(handle);
    open.reportFailure();
    if (offset + src.remaining() > Layout.FILE_BYTES_MAX) {
      throw new RefusedException(Refusal.EFBIG);
    }
    namespace.locks().requireKept(open.data.inode());
    quotas.lengthen(open.data, offset + src.remaining());
    open.write(offset, src);
  }

  /**
   * Where bytes go that are to be appended: another mount may have made the file longer or shorter
   * than the asking side knows.
   *
   * @param offset the end of the file as the asking side knows it
   */
  public long endToAppendTo(long handle, long offset) throws RefusedException {
    FileContent file = files.get(handle).data;
    InodeId inode = file.inode();
    long end = file.withUncommitted(() -> namespace.attributesOrLast(inode)).length();
    return end >= offset
        ? end // to find it shorter by mistake would overwrite what is there
        : file.withUncommitted(() -> namespace.freshAttributes(inode)).length();
  }

  /** fsync(2). What is written under a lock is for other hosts, and must not come after them. */
  public void flush(long handle) throws IOException {
    OpenFiles.FileHandle open = files.use(handle);
    open.flush();
    if (locks.areHeldOn(open.data.inode())) {
      open.data.drain();
    }
  }

  /** What close(2) waits for. */
  public void closing(long handle) throws IOException {
    files.use(handle).closing();
  }

  public void release(long handle) throws IOException {
    try {
      locks.released(files.use(handle).data.inode(), handle);
    } finally {
      files.release(handle);
    }
  }

  // ---- the rest ----

  public PathResolver paths() {
    return paths;
  }

  public OpenDirectories directories() {
    return directories;
  }

  public Xattrs xattrs() {
    return xattrs;
  }

  public FileLocks locks() {
    return locks;
  }

  public Clones clones() {
    return clones;
  }

  public Renames renames() {
    return renames;
  }

  public FileSpace space() {
    return space;
  }

  /** How full the file system is where a file, or what is created in a directory, goes. */
  public MetaClient.Usage usage(InodeId inode) throws RefusedException {
    return quotas.within(inode, namespace.usage(inode));
  }

  /** Forgets everything cached here, and that the asking side may keep anything. */
  public void forgetCached() {
    namespace.forgetAll();
    seen.forgetAll();
  }

  /** Files that are open here and have bytes that nobody else can see yet. */
  public int dirtyFiles() {
    return files.dirty();
  }

  /** Open files and directories. */
  public int openHandles() {
    return files.count() + directories.count();
  }
}
