package io.curvefs.client.tree.copy;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.BatchRemover.NamedInode;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.meta.bulk.ImportedDataReader;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CompareTree;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.DirectoryDifferences;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Compares the listing of a source with the destination of a copy, and reports the differences.
 * Pages of the listing are compared in parallel, each with the same range of names from the
 * metaserver. Changes nothing. Single use.
 *
 * <p>Invariant: an entry goes unreported only if a {@link CopyJob} would keep it as it is, without
 * a message. Whatever cannot be compared is reported, so that the copy decides and says why.
 */
public final class TreeComparisonJob {
  private static final int PAGE_ENTRIES_MAX = 1024;
  private static final int LISTED_ENTRIES_MIN = 64;

  /** Listing so many entries costs about as much as the copy's lookup of one. */
  private static final int LISTED_PER_LOOKUP = 64;

  /** Parsed, a page then fits in the heap of a task. */
  private static final int PAGE_BYTES_MAX = 48 << 10;

  private static final int KNOWN_DIRECTORIES_MAX = 128;

  /** Stands for the directory itself among the names of a result. */
  private static final ByteString WHOLE = ByteString.EMPTY;

  /**
   * All entries that a source directory has in a range of names.
   *
   * @param after empty for the first page
   * @param through null for the last page
   */
  private record Page(
      CopyEntry directory,
      ByteString after,
      @Nullable ByteString through,
      Map<ByteString, CopyEntry> entries) {}

  private record Child(InodeId parent, ByteString name) {}

  private final TreeJobContext job;
  private final boolean findsExtras;
  private final CopyContext copy;
  private final CopyOwnership ownership;
  private final Cache<Child, CopyDirectory> known =
      Caffeine.newBuilder().executor(Runnable::run).maximumSize(KNOWN_DIRECTORIES_MAX).build();

  public TreeComparisonJob(TreeJobContext job, Vfs vfs, CompareTree request) {
    this.job = job;
    this.findsExtras = request.getFindExtras();
    this.copy = new CopyContext(job, vfs);
    this.ownership = new CopyOwnership(job, copy.meta.clock(), false);
  }

  public void run() throws IOException {
    CopyDirectory top = open(copy.namespace.attributes(job.directory()));
    CopyStreamReader input = new CopyStreamReader(job.input(), bytes -> {});
    CopyEntry next = input.next();
    while (next != null) {
      CopyEntry directory = next;
      next = input.next();
      for (ByteString after = ByteString.EMPTY; after != null; ) {
        Map<ByteString, CopyEntry> entries = new HashMap<>();
        ByteString last = after;
        int bytes = 0;
        while (next != null
            && !next.getStartsListing()
            && entries.size() < PAGE_ENTRIES_MAX
            && bytes < PAGE_BYTES_MAX) {
          last = next.getPath();
          entries.put(last, next);
          bytes += next.getSerializedSize();
          next = input.next();
        }
        boolean isLast = next == null || next.getStartsListing();
        Page page = new Page(directory, after, isLast ? null : last, entries);
        copy.workers.run(() -> compare(top, page));
        after = page.through();
      }
    }
    copy.workers.join();
  }

  private CopyDirectory open(Attributes directory) {
    return new CopyDirectory(copy.namespace, ByteString.EMPTY, directory, false);
  }

  private void compare(CopyDirectory top, Page page) throws IOException {
    DirectoryDifferences.Builder found =
        DirectoryDifferences.newBuilder().setPath(page.directory().getPath());
    try {
      if (!page.directory().getProblem().isEmpty()) {
        throw new ErrorCodeException(ErrorCode.EINVAL);
      }
      CopyDirectory directory = resolve(top, page.directory().getPath());
      if (directory == null) {
        send(found.addChanged(WHOLE));
        return;
      }
      compareEntries(directory, page, found);
      if (found.getChangedCount() + found.getExtraCount() == 0
          && (!page.after().isEmpty() || isKeptDirectory(page.directory(), directory))) {
        return;
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT && !CopyContext.concernsOneEntry(e)) {
        throw e;
      }
      found.addChanged(WHOLE);
      if (findsExtras) {
        found.addExtra(WHOLE);
      }
    }
    send(found);
  }

  private synchronized void send(DirectoryDifferences.Builder found) throws ErrorCodeException {
    job.sendResult(found.build());
  }

  /**
   * Returns null if the directory does not exist. The caller learns of entries only where it could
   * have listed its way to them.
   */
  private @Nullable CopyDirectory resolve(CopyDirectory top, ByteString path)
      throws ErrorCodeException {
    CopyDirectory at = requireListable(top);
    for (ByteString name : CopyRules.names(path)) {
      Child child = new Child(at.id, name);
      CopyDirectory next = known.getIfPresent(child);
      if (next == null) {
        Attributes existing = copy.find(at, name);
        if (existing == null) {
          return null;
        }
        next = open(existing);
        known.put(child, next);
      }
      at = requireListable(next);
    }
    return at;
  }

  private CopyDirectory requireListable(CopyDirectory directory) throws ErrorCodeException {
    Attributes attributes = directory.attributes();
    CopyDirectory.requireDirectory(ByteString.EMPTY, attributes);
    if (!job.caller().may(attributes, JobCaller.READ | JobCaller.SEARCH)) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    return directory;
  }

  private void compareEntries(
      CopyDirectory directory, Page page, DirectoryDifferences.Builder found) throws IOException {
    int expected = Math.max(LISTED_ENTRIES_MIN, page.entries().size());
    DirectoryPager pages =
        new DirectoryPager(
            page.after(),
            after -> {
              int limit = after.equals(page.after()) ? expected : PAGE_ENTRIES_MAX;
              return copy.namespace.batches().list(directory.id, after, limit);
            });
    long listedLeft =
        findsExtras ? Long.MAX_VALUE : LISTED_PER_LOOKUP * (long) page.entries().size();
    byte[] through = page.through() == null ? null : page.through().toByteArray();
    while (pages.hasNext() && (through == null || compare(pages.position(), through) < 0)) {
      job.checkCancelled();
      if (listedLeft <= 0) { // the destination has far more entries; directories have own listings
        page.entries().values().removeIf(left -> left.getInode().getType() == FileType.DIRECTORY);
        break;
      }
      if (found.getExtraCount() >= PAGE_ENTRIES_MAX) {
        send(found);
        found.clearChanged().clearExtra();
      }
      List<DirectoryEntry> files = new ArrayList<>();
      for (DirectoryEntry listed : pages.next().getEntriesList()) {
        listedLeft--;
        ByteString name = listed.getName();
        CopyEntry source = page.entries().get(name);
        FileType type = listed.getDentry().getType();
        if (source == null || source.getInode().getType() != type) {
          if (findsExtras && (through == null || compare(name, through) <= 0)) {
            found.addExtra(name);
          }
        } else if (type == FileType.DIRECTORY) {
          page.entries().remove(name); // its own listing follows
        } else if (!job.caller().mountPoints().denies(directory.id, name, Access.ALL)) {
          files.add(listed);
        }
      }
      dropKeptFiles(files, directory.attributes(), page.entries());
    }
    found.addAllChanged(page.entries().keySet());
  }

  private static int compare(ByteString name, byte[] other) {
    return Arrays.compareUnsigned(name.toByteArray(), other);
  }

  private void dropKeptFiles(
      List<DirectoryEntry> files, Attributes parent, Map<ByteString, CopyEntry> sources)
      throws IOException {
    int before = sources.size();
    for (NamedInode file : copy.namespace.remover().withInodes(files)) {
      CopyEntry source = sources.get(file.name());
      if (source != null && isKeptFile(source, file, parent)) {
        sources.remove(file.name());
      }
    }
    job.count(CopyJob.UNCHANGED, before - sources.size());
  }

  /** Only a copy that has seen all names of a hard-linked file can tell whether they are right. */
  private boolean isKeptFile(CopyEntry entry, NamedInode file, Attributes parent)
      throws ErrorCodeException {
    Inode source = copy.resolveAcls(entry.getInode());
    Inode present = file.inode();
    boolean hasData = present.getType() == FileType.REGULAR && present.getLength() > 0;
    return source.getNlink() == 1
        && present.getNlink() == 1
        && present.getPendingCount() == 0
        && !copy.vfs.attributes().mayHaveUncommitted(file.id())
        && (!hasData || CopyRules.hasRealTime(source))
        && CopyRules.isUnchanged(source, present)
        && (CopyRules.hasSamePermissions(source, present)
            || CopyRules.hasSamePermissions(ownership.of(source, parent), present))
        && hasAttributes(entry, present)
        && !(hasData && new ImportedDataReader(copy.meta).hasImportedData(file.id()));
  }

  private boolean isKeptDirectory(CopyEntry entry, CopyDirectory directory)
      throws ErrorCodeException {
    Attributes existing = directory.attributes();
    Inode source = copy.resolveAcls(entry.getInode());
    Inode present = CopyContext.inode(existing);
    return source.getMtime().equals(present.getMtime())
        && CopyRules.hasSamePermissions(ownership.ofExistingDirectory(source, existing), present)
        && hasAttributes(entry, present.toBuilder().setId(directory.id.value()).build());
  }

  private boolean hasAttributes(CopyEntry entry, Inode present) throws ErrorCodeException {
    CopyRules.requireValidXattrs(entry);
    return (job.caller().acls() || !CopyPermissions.hasAcls(entry.getInode()))
        && (entry.getXattrsCount() == 0
            || copy.hasXattrs(Attributes.of(present), entry.getXattrsList()));
  }
}
