package io.curvefs.client.tree.importing;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.BatchRemover.NamedInode;
import io.curvefs.client.meta.bulk.BatchWriter;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.tree.copy.CopyDirectory;
import io.curvefs.client.tree.copy.CopyPermissions;
import io.curvefs.client.tree.copy.CopyRules;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.posix.Acl;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportEntry;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.Inode;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.TreeProblem;
import io.curvefs.slice.ImportedFiles;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Imports some objects of one directory: compares them with the files that have their names, and
 * creates or replaces files in batches. If a name changes meanwhile, the metaserver rejects the
 * batch, and its objects are compared again. Used by one thread.
 */
final class ImportBatch {
  private static final int ATTEMPTS_MAX = 16;
  private static final int LIST_ENTRIES_MAX = 1024;

  /** S3's limit for keys. The metaserver would reject the whole batch for a longer one. */
  private static final int TEXT_BYTES_MAX = 1024;

  /** Decides whether an object waits for the end of the job. */
  @FunctionalInterface
  interface Postponer {
    /**
     * Returns whether it has taken the object.
     *
     * @param isDirectory whether a directory has the object's name; otherwise the name is free
     */
    boolean postpone(ImportEntry entry, boolean isDirectory);
  }

  /** A file to create, and the file that it replaces, if any. */
  private record Change(ImportEntry entry, NewEntry file, @Nullable Inode replaced) {}

  private final ImportContext context;
  private final TreeJobContext job;
  private final ImportDirectories directories;
  private final String path;
  private final @Nullable Postponer postponer;

  /**
   * Creates the batch.
   *
   * @param path that of the directory
   * @param postponer null for the objects that were postponed
   */
  ImportBatch(
      ImportContext context,
      ImportDirectories directories,
      String path,
      @Nullable Postponer postponer) {
    this.context = context;
    this.job = context.job;
    this.directories = directories;
    this.path = path;
    this.postponer = postponer;
  }

  void run(List<ImportEntry> entries) throws IOException {
    CopyDirectory directory;
    try {
      directory = directories.open(path);
      if (directory != null && !job.caller().may(directory.attributes(), JobCaller.SEARCH)) {
        throw new ErrorCodeException(ErrorCode.EACCES);
      }
    } catch (ErrorCodeException e) {
      for (ImportEntry entry : entries) {
        context.skipOrFail(entry.getPath(), e);
      }
      return;
    }
    NavigableMap<ByteString, ImportEntry> files = byName(entries);
    ImportEntry marker = files.remove(ByteString.EMPTY);
    if (marker != null && marker.getSize() > 1) { // s3fs also accepts markers of one byte
      context.skip(marker.getPath(), "the key ends in '/', so only a directory is created for it");
    }
    try {
      importFiles(directory, files);
    } catch (ErrorCodeException e) {
      throw e.errorCode() == ErrorCode.ENOENT || e.errorCode() == ErrorCode.ESTALE
          ? new TreeJobException(
              ByteString.copyFromUtf8(path), e.errorCode(), "was removed during the import")
          : new TreeJobException(ByteString.copyFromUtf8(path), e);
    }
  }

  private static NavigableMap<ByteString, ImportEntry> byName(List<ImportEntry> entries) {
    NavigableMap<ByteString, ImportEntry> sorted =
        new TreeMap<>(ByteString.unsignedLexicographicalComparator());
    entries.forEach(entry -> sorted.put(ImportDirectories.nameOf(entry.getPath()), entry));
    return sorted;
  }

  private void importFiles(
      @Nullable CopyDirectory directory, NavigableMap<ByteString, ImportEntry> files)
      throws IOException {
    NavigableMap<ByteString, ImportEntry> left = files;
    for (int attempt = 1; !left.isEmpty(); attempt++) {
      if (attempt > ATTEMPTS_MAX) {
        throw new ErrorCodeException(
            ErrorCode.EBUSY, "another process keeps changing the same files");
      }
      Map<ByteString, Inode> existing =
          directory == null || (directory.isNew && attempt == 1)
              ? Map.of()
              : lookUp(directory, left);
      List<Change> changes = new ArrayList<>();
      for (Map.Entry<ByteString, ImportEntry> file : left.entrySet()) {
        compare(directory, file.getKey(), file.getValue(), existing.get(file.getKey()), changes);
      }
      if (directory == null || context.request.getDryRun()) {
        preview(changes);
        return;
      }
      left = byName(apply(directory, changes));
    }
  }

  /** Lists the parts of the directory in which the names are, and returns their inodes. */
  private Map<ByteString, Inode> lookUp(
      CopyDirectory directory, NavigableMap<ByteString, ImportEntry> names) throws IOException {
    List<DirectoryEntry> found = new ArrayList<>();
    int limit = names.size();
    ByteString last = ByteString.EMPTY;
    for (ByteString next = names.firstKey(); next != null; next = names.higherKey(last)) {
      job.checkCancelled();
      ReadReply page =
          context
              .namespace
              .batches()
              .list(directory.id, predecessor(next), Math.min(limit, LIST_ENTRIES_MAX));
      int before = found.size();
      for (DirectoryEntry entry : page.getEntriesList()) {
        last = entry.getName();
        if (names.containsKey(last)) {
          found.add(entry);
        }
      }
      if (page.getEnd() || page.getEntriesCount() == 0) {
        break;
      }
      limit = 2 * (found.size() - before) + 16; // small if the names are far apart
    }
    Map<ByteString, Inode> inodes = new HashMap<>();
    for (NamedInode entry : context.namespace.remover().withInodes(found)) {
      if (!context.wouldRemove.contains(entry.inode().getId())) {
        inodes.put(entry.name(), entry.inode());
      }
    }
    return inodes;
  }

  /** Returns the greatest possible name that sorts before a name. */
  private static ByteString predecessor(ByteString name) {
    byte[] bytes = new byte[CopyRules.NAME_BYTES_MAX];
    Arrays.fill(bytes, (byte) 0xFF);
    name.copyTo(bytes, 0);
    bytes[name.size() - 1]--;
    return ByteString.copyFrom(bytes);
  }

  /** Adds the change that an object needs, or reports why there is none. */
  private void compare(
      @Nullable CopyDirectory directory,
      ByteString name,
      ImportEntry entry,
      @Nullable Inode existing,
      List<Change> changes)
      throws IOException {
    String file = entry.getPath();
    boolean isFirst =
        existing == null
            || !context.isImportOf(existing, file)
            || context.listed.add(existing.getId());
    String problem = problem(entry);
    if (!problem.isEmpty()) {
      context.skip(file, problem);
      return;
    }
    boolean isDirectory =
        existing != null
            ? existing.getType() == FileType.DIRECTORY
            : context.request.getDryRun() && directories.wouldCreate(file);
    if (directory != null
        && job.caller()
            .mountPoints()
            .denies(directory.id, name, isDirectory ? Access.WRITE : Access.ALL)) {
      context.skip(file, MountPoints.REASON);
      return;
    }
    if ((existing == null || isDirectory)
        && postponer != null
        && postponer.postpone(entry, isDirectory)) {
      return;
    }
    if (isDirectory) {
      if (entry.getSize() > 0) { // an empty object only marks the directory
        context.skip(file, "a directory has the same name");
      }
      return;
    }
    ImportedObject object =
        ImportedFiles.object(
            context.source,
            context.request.getPrefix() + file,
            entry.getSize(),
            entry.getEtag(),
            entry.getVersionId());
    if (existing != null && !isOutdated(file, existing, object, isFirst)) {
      return;
    }
    Attributes parent = directory == null ? null : directory.attributes();
    if (parent != null
        && !job.caller()
            .mayUnlink(parent, existing == null ? job.caller().uid() : existing.getUid())) {
      context.skip(
          file, "no permission to " + (existing == null ? "create" : "replace") + " the file");
      return;
    }
    Inode.Builder attributes = parent == null ? Inode.newBuilder() : permissions(parent, existing);
    attributes.setAtime(context.meta.clock().now()).setMtime(entry.getModified());
    NewEntry.Builder created =
        ImportedFiles.entry(name, attributes, context.source, object, firstSlice(entry));
    if (existing != null) {
      created.setReplaces(ImportedFiles.replaces(existing));
    }
    changes.add(new Change(entry, created.build(), existing));
  }

  private String problem(ImportEntry entry) {
    int keyBytes = context.request.getPrefixBytes().size() + entry.getPathBytes().size();
    if (keyBytes > TEXT_BYTES_MAX
        || entry.getEtagBytes().size() > TEXT_BYTES_MAX
        || entry.getVersionIdBytes().size() > TEXT_BYTES_MAX) {
      return "the key, ETag or version id is longer than " + TEXT_BYTES_MAX + " bytes";
    }
    if (entry.getSize() < 0 || entry.getSize() > ImportedFiles.SIZE_MAX) {
      return "the object is larger than " + (ImportedFiles.SIZE_MAX >> 40) + " TiB";
    }
    return ObjectVersion.isUsableEtag(entry.getEtag())
        ? entry.getProblem()
        : "the store lists no valid ETag, so a change of the object could not be detected";
  }

  /**
   * Whether a file is to be replaced. Otherwise counts or reports it.
   *
   * @param isFirst false if the file was seen before, because the listing repeats its object
   */
  private boolean isOutdated(String file, Inode existing, ImportedObject object, boolean isFirst)
      throws IOException {
    switch (context.comparison.compare(existing, object)) {
      case UNCHANGED -> job.count(ImportJob.UNCHANGED, isFirst ? 1 : 0);
      case CHANGED_LOCALLY -> context.keep(file, ImportContext.CHANGED_LOCALLY);
      case OTHER_FILE -> context.keep(file, "the file was not imported from this object");
      case CHANGED_AT_SOURCE -> {
        // If this commits any data, the replacement is rejected.
        context.trees.drain(new InodeId(existing.getId()));
        return true;
      }
    }
    return false;
  }

  /** Returns the permissions of the replaced file, or those that open(2) would give a new one. */
  private Inode.Builder permissions(Attributes parent, @Nullable Inode replaced) {
    JobCaller caller = job.caller();
    Inode.Builder inode = Inode.newBuilder().setType(FileType.REGULAR);
    if (replaced != null) {
      inode.setMode(replaced.getMode() & 0777).setUid(replaced.getUid()).setGid(replaced.getGid());
      inode.getExtrasBuilder().setAcl(replaced.getExtras().getAcl());
      caller.restrict(inode, caller.groupIn(parent));
      return inode.getGid() == replaced.getGid()
          ? inode
          : CopyPermissions.forAnotherGroup(inode.build()).toBuilder();
    }
    inode.setUid(caller.uid()).setGid(caller.groupIn(parent));
    if (parent.extras().getDefaultAcl().isEmpty()) {
      return inode.setMode(0666 & ~context.request.getUmask());
    }
    Acl inherited = new Acl(parent.extras().getDefaultAcl());
    if (!inherited.isMinimal()) {
      inode.getExtrasBuilder().setAcl(inherited.bytes());
    }
    return inode.setMode(0666 & inherited.permissions());
  }

  private long firstSlice(ImportEntry entry) throws IOException {
    return entry.getSize() == 0 || context.request.getDryRun()
        ? 0
        : Objects.requireNonNull(context.trees.sliceUploader())
            .reserveSliceIds(ImportedFiles.sliceCount(entry.getSize()));
  }

  private void preview(List<Change> changes) throws ErrorCodeException {
    for (Change change : changes) {
      context.report(
          change.replaced == null ? TreeProblem.Kind.WOULD_ADD : TreeProblem.Kind.WOULD_UPDATE,
          change.entry.getPath(),
          "");
      count(change);
    }
  }

  private void count(Change change) {
    job.count(change.replaced == null ? ImportJob.ADDED : ImportJob.UPDATED, 1);
    job.count(ImportJob.BYTES, change.entry.getSize());
  }

  /** Returns the objects whose batch was rejected. */
  private List<ImportEntry> apply(CopyDirectory directory, List<Change> changes)
      throws IOException {
    List<ImportEntry> rejected = new ArrayList<>();
    for (List<Change> batch : BatchWriter.split(changes, Change::file)) {
      if (!create(directory, batch)) {
        batch.forEach(change -> rejected.add(change.entry));
      }
    }
    return rejected;
  }

  /** Returns false if nothing was created, and the objects must be compared again. */
  private boolean create(CopyDirectory directory, List<Change> batch) throws IOException {
    job.checkCancelled();
    List<Change> request = new ArrayList<>();
    List<NamedInode> replaced = new ArrayList<>();
    List<NamedInode> moved = new ArrayList<>();
    MetaClient meta = context.meta;
    for (Change change : batch) {
      NewEntry file = change.file;
      if (change.replaced != null) {
        NamedInode old = new NamedInode(file.getName(), change.replaced);
        replaced.add(old);
        if (!meta.groupOf(old.id()).equals(meta.groupOf(directory.id))) {
          moved.add(old); // a batch cannot replace a file that another Raft group has
          file = file.toBuilder().clearReplaces().build();
        }
      }
      request.add(new Change(change.entry, file, change.replaced));
    }
    try {
      if (!moved.isEmpty()) {
        context.namespace.remover().removeImported(directory.id, moved);
      }
      new BatchWriter(directory.id, context.trees.quotas()::create)
          .write(
              request,
              Change::file,
              null,
              (change, id) -> {
                context.listed.add(id.value());
                count(change);
              });
      return true;
    } catch (ErrorCodeException e) {
      // EXDEV: a split has just separated a replaced file from its directory.
      if (!Set.of(ErrorCode.EEXIST, ErrorCode.CHANGED, ErrorCode.EXDEV).contains(e.errorCode())) {
        throw e;
      }
      return false;
    } finally {
      context.trees.removed(directory.id, replaced);
      context.destination.added(
          directory, batch.stream().map(change -> change.file.getName()).toList());
    }
  }
}
