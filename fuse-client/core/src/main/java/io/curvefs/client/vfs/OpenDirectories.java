package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.prefetch.SiblingReadAhead;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.LeasedEntry;
import io.curvefs.client.meta.namespace.ListingFilter;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.pagecache.StaleReadGuard;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.time.Scheduler;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/** Open directories and their handles, including those of earlier workers. Thread-safe. */
public final class OpenDirectories {
  /**
   * Number of entries returned with attributes after a seek. Usually only one is needed, and each
   * costs the kernel an inode.
   */
  private static final int ENTRIES_AFTER_SEEK = 4;

  private final HandleTable<DirectoryStream> streams;
  private final DirectoryOffsetIndex index;
  private final NamespaceClient namespace;
  private final MountState state;
  private final Scheduler scheduler;
  private final SiblingReadAhead siblings;
  private final OpenFiles files;
  private final PendingDataGate pending;
  private final StaleReadGuard staleReads;
  private final ListingFilter filter;
  private final DirectoryFlockGuard flocks;
  private final InodeId root;

  /** By handle, the attributes at the open. Handles of earlier workers are absent. */
  private final Map<Long, Attributes> opened = new ConcurrentHashMap<>();

  OpenDirectories(
      NamespaceClient namespace,
      MountState state,
      Scheduler scheduler,
      SiblingReadAhead siblings,
      OpenFiles files,
      StaleReadGuard staleReads,
      ListingFilter filter,
      DirectoryFlockGuard flocks,
      InodeId root) {
    this.namespace = namespace;
    this.state = state;
    this.scheduler = scheduler;
    this.siblings = siblings;
    this.files = files;
    this.pending = files.pending();
    this.staleReads = staleReads;
    this.filter = filter;
    this.flocks = flocks;
    this.root = root;
    this.streams = new HandleTable<>(state);
    this.index = new DirectoryOffsetIndex(state, DirectoryOffsetIndex.BYTES_MAX);
    for (DirectoryStreamRecords saved : DirectoryStreamRecords.inherit(state)) {
      streams.inherit(
          saved.handle(),
          new DirectoryStream(namespace, scheduler, siblings, filter, index, saved));
      flocks.onOpened(saved.directory(), saved.handle());
    }
  }

  /**
   * Opens a directory and returns its handle.
   *
   * @throws ErrorCodeException ESTALE if another mount has removed the directory, whether or not
   *     its attributes are still cached
   */
  public long open(InodeId directory) throws ErrorCodeException {
    Attributes attributes;
    try {
      attributes = namespace.attributes(directory);
    } catch (ErrorCodeException e) {
      throw e.errorCode() == ErrorCode.ENOENT ? new ErrorCodeException(ErrorCode.ESTALE) : e;
    }
    if (!attributes.isDirectory()) {
      throw new ErrorCodeException(ErrorCode.ENOTDIR);
    }
    boolean top = directory.equals(root) || attributes.parent() == 0;
    InodeId parent = top ? directory : new InodeId(attributes.parent());
    long handle = streams.nextForReply();
    DirectoryStream stream =
        new DirectoryStream(
            namespace,
            scheduler,
            siblings,
            filter,
            index,
            DirectoryStreamRecords.add(state, handle, directory, parent));
    try {
      stream.begin(attributes); // at this point the kernel can still retry the lookup
    } catch (ErrorCodeException | RuntimeException e) {
      stream.close();
      throw e;
    }
    streams.put(handle, stream);
    opened.put(handle, attributes);
    flocks.onOpened(directory, handle);
    return handle;
  }

  /**
   * Returns the attributes of a directory that another host has removed while it is open here,
   * because Linux does not retry fstat(2) after ESTALE. Returns null if it is not open.
   */
  public @Nullable Attributes removedWhileOpen(InodeId directory) {
    return opened.values().stream()
        .filter(attributes -> attributes.id().equals(directory))
        .findAny()
        .map(Attributes::unlinked)
        .orElse(null);
  }

  public boolean isOpen(long handle) {
    return streams.contains(handle);
  }

  /** Receives directory entries until its buffer is full. */
  @FunctionalInterface
  public interface NameVisitor {
    /**
     * Receives one entry.
     *
     * @param next the offset at which to resume after this entry
     * @return false if the entry did not fit
     */
    boolean visit(ByteString name, InodeId inode, FileType type, long next);
  }

  /**
   * Reads the next entries of a directory.
   *
   * @param offset 0 to start from the beginning, otherwise the {@code next} value of an earlier
   *     entry, from any open of the directory
   */
  public void read(long handle, long offset, NameVisitor visitor) throws ErrorCodeException {
    toRead(handle)
        .read(
            offset,
            Integer.MAX_VALUE,
            (name, inode, type, next, leased) -> visitor.visit(name, inode, type, next));
  }

  private DirectoryStream toRead(long handle) throws ErrorCodeException {
    DirectoryStream stream = streams.get(handle);
    flocks.onListed(stream.directory(), handle);
    return stream;
  }

  /** Receives directory entries with their attributes until its buffer is full. */
  @FunctionalInterface
  public interface EntryVisitor {
    /**
     * Like {@link NameVisitor#visit}, with attributes.
     *
     * @param attributes what {@link AttributeOperations#get} would return, or null if the caller
     *     must request them separately
     * @param leased for {@link NameResolver.EntryTimeouts#grant}
     */
    boolean visit(
        ByteString name,
        InodeId inode,
        FileType type,
        long next,
        @Nullable Attributes attributes,
        @Nullable LeasedEntry leased);
  }

  /** Like {@link #read}, but also returns attributes (readdirplus). */
  public void readWithAttributes(long handle, long offset, EntryVisitor visitor)
      throws ErrorCodeException {
    DirectoryStream stream = toRead(handle);
    List<Attributes> recorded = new ArrayList<>();
    stream.read(
        offset,
        ENTRIES_AFTER_SEEK,
        (name, inode, type, next, listed) -> {
          // first, or the file could be closed with a new length in between
          FileIo open = files.find(inode);
          LeasedEntry leased = listed != null && listed.staysLeased(0) ? listed : null;
          Attributes cached = leased != null ? leased.attributes() : stream.attributes(name, inode);
          Attributes attributes =
              cached == null ? null : shown(stream.directory(), name, cached, open);
          boolean taken =
              visitor.visit(
                  name,
                  inode,
                  type,
                  next,
                  attributes == null ? null : files.accessTimes.show(attributes),
                  leased);
          if (taken && attributes != null) {
            staleReads.recordAttributes(attributes);
            recorded.add(attributes);
          }
          return taken;
        });
    if (files.pageCache.kernel().skipsOpens()) {
      recorded.forEach(files.pageCache::beforeReply);
    }
  }

  /** Like {@link AttributeOperations#get}, for an entry returned by a listing. */
  private @Nullable Attributes shown(
      InodeId directory, ByteString name, Attributes listed, @Nullable FileIo open) {
    pending.log().onName(directory, name, listed);
    if (open == null) {
      return pending.show(listed);
    }
    try {
      Attributes current =
          files.pageCache.reported(
              open.withUncommitted(() -> pending.show(namespace.attributes(listed.id()))));
      return files.pageCache.exposesPadding(current) ? null : current; // left to a lookup
    } catch (ErrorCodeException e) {
      return null; // a later lookup reports the error
    }
  }

  public void release(long handle) throws ErrorCodeException {
    opened.remove(handle);
    DirectoryStream stream = streams.remove(handle);
    InodeId directory = stream.directory();
    stream.close();
    flocks.onReleased(directory, handle);
  }

  int count() {
    return streams.size();
  }
}
