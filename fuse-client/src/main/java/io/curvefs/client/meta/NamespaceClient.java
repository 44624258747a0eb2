package io.curvefs.client.meta;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Promise;
import io.curvefs.proto.PunchHole;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.RemoveXattr;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetRights;
import io.curvefs.proto.SetXattr;
import io.curvefs.proto.ShareChunks;
import io.curvefs.proto.Timestamp;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Names and attributes of the mounted file system, from memory where that is allowed. What this
 * mount changes, it sees at once. Thread-safe.
 */
public final class NamespaceClient {
  private static final int REMOVED_KEPT = 10_000;

  private final MetaClient meta;
  private final MetaOptions options;
  private final MetaChanges changes;
  private final MetadataCache cache;
  private final DirectoryReads directories;
  private final DirectoryNames directoryNames;
  private final FileOpens files;
  private final NameChanges names;
  private final LockClient locks;

  /**
   * Pipes, devices, links and directories that were removed here. A program may hold one open, or
   * work in it, of which the metaservers know nothing: they keep regular files only.
   */
  private final Cache<InodeId, Attributes> removed =
      Caffeine.newBuilder().maximumSize(REMOVED_KEPT).build();

  public NamespaceClient(MetaClient meta, MetaOptions options) {
    this.meta = meta;
    this.options = options;
    this.changes = meta.changes();
    this.cache =
        new MetadataCache(
            options.attributeTimeout(),
            options.entryTimeout(),
            options.negativeTimeout(),
            options.knownFiles(),
            System::nanoTime);
    this.directories =
        new DirectoryReads(meta, options, cache, inode -> removed.getIfPresent(inode) != null);
    this.directoryNames = directories.names();
    this.files = new FileOpens(meta, options, cache);
    this.locks = new LockClient(meta, cache);
    this.names = new NameChanges(meta, cache, directoryNames, files, removed);
  }

  public MetaClient meta() {
    return meta;
  }

  public MetaOptions options() {
    return options;
  }

  // ---- names ----

  /**
   * The inode behind a name.
   *
   * @throws RefusedException ENOENT when there is none; ESTALE when the directory is gone
   */
  public InodeId child(InodeId parent, ByteString name) throws RefusedException {
    return directories.child(parent, name);
  }

  /** {@link #child} as it is now. */
  public InodeId ask(InodeId parent, ByteString name) throws RefusedException {
    return directories.ask(parent, name);
  }

  /** Whether a lease guarantees that the cached result of {@link #child} is current. */
  public boolean isLeased(InodeId parent, ByteString name) {
    return directories.leased(parent, name) != null;
  }

  /** A version of an inode at which it had this name, or 0 if none is known. Sends no request. */
  public long versionWithName(InodeId parent, ByteString name, Attributes child) {
    return directories.versionWithName(parent, name, child);
  }

  /**
   * Whether a name leads to an inode now. Sends a request only if both the directory and the inode
   * may have changed.
   *
   * @param version see {@link #versionWithName}
   */
  public boolean leadsTo(InodeId parent, ByteString name, InodeId child, long version)
      throws RefusedException {
    return directories.leadsTo(parent, name, child, version);
  }

  /** What is remembered of a name counts no more. */
  public void forgetName(InodeId parent, ByteString name) {
    cache.forgetName(parent, name);
    directoryNames.forget(parent);
  }

  /** One page of a directory. */
  public record Page(List<DirectoryEntry> entries, boolean last) {
    /** The name after which the next page starts, or null if there is no next page. */
    public @Nullable ByteString resumeAfter() {
      return last || entries.isEmpty() ? null : entries.get(entries.size() - 1).getName();
    }
  }

  /** Another number as soon as this mount has changed the names in a directory. */
  public long changesOf(InodeId directory) {
    return directoryNames.changesOf(directory);
  }

  /** Marks the beginning of a walk through a directory. */
  public MetadataCache.Listing beginListing() {
    return cache.newListing();
  }

  /**
   * The names behind {@code after}; what comes with them is remembered for the stats that follow.
   *
   * @throws RefusedException ESTALE when another mount has removed the directory: its name may lead
   *     to another by now
   */
  public Page list(InodeId directory, ByteString after, MetadataCache.Listing listing)
      throws RefusedException {
    return directories.list(directory, after, MetaClient.LIST_PAGE, listing);
  }

  /**
   * What a listing has brought of a name, to be shown beside it; null: it is old by now, or has
   * changed here. Whoever looks the name up may use it all the same.
   */
  public @Nullable Attributes listed(
      InodeId parent, ByteString name, InodeId child, MetadataCache.Listing listing) {
    return directories.listed(parent, name, child, listing);
  }

  /**
   * A name with its attributes.
   *
   * @param attributes null: gone since
   */
  public record WholeEntry(ByteString name, @Nullable Attributes attributes) {}

  /** One page of a directory with all attributes. */
  public record WholePage(List<WholeEntry> entries, boolean last) {
    /** The name after which the next page starts, or null if there is no next page. */
    public @Nullable ByteString resumeAfter() {
      return last || entries.isEmpty() ? null : entries.get(entries.size() - 1).name();
    }
  }

  /**
   * The names behind {@code after} with all their attributes: one request, and one more for each
   * other group that children live in. Names, attributes and the page itself are then known for the
   * mount's timeouts, so that listing the directory asks nothing.
   */
  public WholePage listWhole(InodeId directory, ByteString after) throws RefusedException {
    return directories.listWhole(directory, after);
  }

  // ---- attributes ----

  /**
   * @throws RefusedException ENOENT when the inode is gone
   */
  public Attributes attributes(InodeId inode) throws RefusedException {
    Attributes known = cache.attributes(inode);
    return known != null ? known : freshAttributes(inode);
  }

  /** The same; those that were last seen while no metaserver answers. */
  public Attributes attributesOrLast(InodeId inode) throws RefusedException {
    return attributesOrLast(inode, meta.operationMax());
  }

  /**
   * @param max how long metaservers are waited for
   */
  public Attributes attributesOrLast(InodeId inode, Duration max) throws RefusedException {
    Attributes last = cache.lastAttributes(inode);
    if (last != null && !meta.hasSession()) {
      return last;
    }
    try {
      Attributes known = cache.attributes(inode);
      return known != null
          ? known
          : freshAttributes(inode, last == null ? meta.operationMax() : max);
    } catch (RefusedException e) {
      if (last == null || !Unanswered.isNoAnswer(e)) {
        throw e;
      }
      return last;
    }
  }

  public Attributes freshAttributes(InodeId inode) throws RefusedException {
    return freshAttributes(inode, meta.operationMax());
  }

  private Attributes freshAttributes(InodeId inode, Duration max) throws RefusedException {
    long asked = cache.asking();
    List<MetaClient.Heard> found = meta.inodes(List.of(inode), max);
    if (found.isEmpty()) {
      cache.forget(inode);
      Attributes last = removed.getIfPresent(inode);
      if (last != null) {
        return last;
      }
      throw new RefusedException(Refusal.ENOENT);
    }
    MetaClient.Heard heard = found.get(0);
    cache.answered(heard.attributes(), heard.leased(), asked);
    return heard.attributes();
  }

  /**
   * The attributes that were last seen, however old; asks if there are none. A file that is open
   * keeps the length of its last open: that is close-to-open.
   */
  public Attributes lastKnown(InodeId inode) throws RefusedException {
    Attributes last = lastSeen(inode);
    return last != null ? last : attributes(inode);
  }

  /** The attributes that were last seen, however old; null: never seen. */
  public @Nullable Attributes lastSeen(InodeId inode) {
    return cache.lastAttributes(inode);
  }

  /**
   * The pool set that blocks of a file come from, or of what is created in a directory; on volumes.
   */
  public String poolSetOf(InodeId inode) throws RefusedException {
    String own = lastKnown(inode).poolSet();
    return own.isEmpty() ? meta.fileSystem().getVolumeStorage().getPoolSet() : own;
  }

  /** How full the file system is; on volumes, the pool set of an inode. */
  public MetaClient.Usage usage(InodeId inode) throws RefusedException {
    return meta.usage(meta.fileSystem().hasVolumeStorage() ? poolSetOf(inode) : "");
  }

  // ---- files ----

  /**
   * An inode that is held open until {@link #close}, with what reading it needs first.
   *
   * @param chunks the first ones
   * @param asked when they were asked for, or before, on the monotonic clock
   */
  public record Opened(Attributes attributes, FileChunks chunks, long asked) {}

  /**
   * Opens for reading what is known of the file, if it is leased or was heard within {@code
   * open_cache}; asks where nothing is.
   */
  public Opened openKnown(InodeId inode) throws RefusedException {
    return files.openKnown(inode);
  }

  /** Opens a file as it is now, most likely to write to it: one request. */
  public Opened open(InodeId inode) throws RefusedException {
    return files.open(inode, true);
  }

  public void close(InodeId inode) {
    meta.closed(inode);
  }

  /** As {@link MetaClient#chunks}; the attributes that come with them are news. */
  public ReadReply chunks(InodeId inode, int first, int count) throws RefusedException {
    long asked = cache.asking();
    MetaClient.Answer answer = meta.askChunks(inode, first, count);
    cache.put(Attributes.of(answer.reply().getInodes(0)), answer.leased(inode), asked);
    return answer.reply();
  }

  /**
   * Those of the inodes that exist, with their first chunks, in as few requests as may be; their
   * attributes are news. Nothing is held open, so the extents may be gone by the time they are
   * used.
   *
   * @param chunks of each file, 1 to 64
   */
  public List<FileChunks> files(Collection<InodeId> inodes, int chunks) throws RefusedException {
    List<FileChunks> found = new ArrayList<>();
    files.ask(inodes, chunks, found);
    return found;
  }

  // ---- changing ----

  public LockClient locks() {
    return locks;
  }

  public NameChanges names() {
    return names;
  }

  private static MutateRequest.Builder mutation() {
    return MutateRequest.newBuilder();
  }

  public Attributes setAttributes(SetAttributes.Builder set) throws RefusedException {
    return cache.made(
        changes.change(new InodeId(set.getInode()), mutation().setSetAttributes(set)));
  }

  /**
   * Sets attributes that this mount has shown already.
   *
   * @param changed since when
   */
  public void setAttributes(SetAttributes attributes, Timestamp changed) throws RefusedException {
    InodeId inode = new InodeId(attributes.getInode());
    cache.made(changes.change(inode, mutation().setTime(changed).setSetAttributes(attributes)));
  }

  /** Only where {@link MetaClient#actsAsOneHost}, as the next two. */
  public void setRights(SetRights.Builder set) throws RefusedException {
    cache.made(changes.change(new InodeId(set.getInode()), mutation().setSetRights(set)));
  }

  public Attributes promise(Promise.Builder promise) throws RefusedException {
    return cache.made(
        changes.change(new InodeId(promise.getInode()), mutation().setPromise(promise)));
  }

  public void share(ShareChunks.Builder share) throws RefusedException {
    changes.change(new InodeId(share.getInode()), mutation().setShareChunks(share));
  }

  /**
   * Gives a chunk the same bytes in other objects.
   *
   * @param session that has written them: with its end they may be taken for leaked
   * @throws RefusedException CHANGED when the chunk begins with other extents by now
   */
  public void compact(ReplaceExtents.Builder replace, SessionId session) throws RefusedException {
    changes.changeIn(session, new InodeId(replace.getInode()), mutation().setCompact(replace));
  }

  /** Frees whole blocks of a file on volumes. */
  public Attributes punchHole(PunchHole.Builder punch) throws RefusedException {
    return cache.made(
        changes.change(new InodeId(punch.getInode()), mutation().setPunchHole(punch)));
  }

  /** {@link #commit(CommitExtents.Builder, SetAttributes)} without attributes. */
  public Attributes commit(CommitExtents.Builder commit) throws RefusedException {
    return commit(commit, SetAttributes.getDefaultInstance());
  }

  /**
   * Makes slices part of a file.
   *
   * @param attributes that change in the same moment: mode, owner and access time at most
   * @throws RefusedException CHANGED when the session was lost meanwhile, and the file has changed
   *     so that nobody can tell whether this was committed; for staged slices, when it was
   */
  public Attributes commit(CommitExtents.Builder commit, SetAttributes attributes)
      throws RefusedException {
    if (!commit.getRepeated()) { // a retry keeps the version that its first attempt knew
      Attributes last = cache.lastAttributes(new InodeId(commit.getInode()));
      commit.setKnownVersion(last == null ? 0 : last.dataVersion());
    }
    return cache.made(
        changes.change(
            new InodeId(commit.getInode()),
            with(attributes, commit.getChanged()).setCommit(commit)));
  }

  /**
   * A request that brings attributes beside what else it is for. Metaservers that do not understand
   * that are told of them before.
   *
   * @param changed when they were set, or later
   */
  private MutateRequest.Builder with(SetAttributes attributes, Timestamp changed)
      throws RefusedException {
    if (attributes.equals(SetAttributes.getDefaultInstance())) {
      return mutation();
    }
    if (!meta.takesAttributesWithCommits()) {
      setAttributes(attributes, changed);
      return mutation();
    }
    return mutation().setAttributes(attributes).setTime(changed);
  }

  /**
   * Makes blocks part of a file.
   *
   * @param attributes as above
   * @param session that has reserved them; null: none are needed
   */
  public Attributes commit(
      CommitBlocks.Builder commit, SetAttributes attributes, @Nullable SessionId session)
      throws RefusedException {
    InodeId inode = new InodeId(commit.getInode());
    MutateRequest.Builder request = with(attributes, commit.getChanged()).setCommitBlocks(commit);
    return cache.made(
        session == null
            ? changes.change(inode, request)
            : changes.changeIn(session, inode, request));
  }

  public void setXattr(SetXattr.Builder set) throws RefusedException {
    cache.made(changes.change(new InodeId(set.getInode()), mutation().setSetXattr(set)));
  }

  public void removeXattr(InodeId inode, ByteString name) throws RefusedException {
    cache.made(
        changes.change(
            inode,
            mutation()
                .setRemoveXattr(RemoveXattr.newBuilder().setInode(inode.value()).setName(name))));
  }

  /** Forgets everything that could be asked again. */
  public void forgetAll() {
    cache.forgetAll();
    files.forgetAll();
    directoryNames.forgetAll();
  }
}
