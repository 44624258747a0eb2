package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.BatchRemover.NamedInode;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.meta.namespace.ListingFilter;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handles the removal of a directory that appears empty but contains hidden snapshot directories.
 * Empty ones are removed with it, if the caller could remove them. Any other blocks the removal,
 * and is named in the log, because ENOTEMPTY cannot explain it. Thread-safe.
 */
final class HiddenEntryRemover {
  private static final Logger log = LoggerFactory.getLogger(HiddenEntryRemover.class);
  private static final int PAGE = 64;
  private static final int REPORTED_MAX = 10_000;

  private final NamespaceClient namespace;
  private final ListingFilter filter;

  /** Limits the log to one line a minute for each directory. */
  private final Cache<InodeId, Boolean> reported =
      Caffeine.newBuilder()
          .maximumSize(REPORTED_MAX)
          .expireAfterWrite(Duration.ofMinutes(1))
          .build();

  /** A mutation that removes or replaces an entry. */
  @FunctionalInterface
  interface Removal {
    void run() throws IOException;
  }

  HiddenEntryRemover(NamespaceClient namespace, ListingFilter filter) {
    this.namespace = namespace;
    this.filter = filter;
  }

  /** Runs the removal of an entry, and repeats it if only empty hidden directories prevented it. */
  void run(Supplier<JobCaller> caller, InodeId parent, ByteString name, Removal removal)
      throws IOException {
    try {
      removal.run();
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOTEMPTY || !tryClear(caller, parent, name)) {
        throw e;
      }
      removal.run();
    }
  }

  private boolean tryClear(Supplier<JobCaller> caller, InodeId parent, ByteString name) {
    try {
      return clear(caller, name, namespace.fetchChild(parent, name));
    } catch (ErrorCodeException e) {
      return false; // for example after a concurrent change; ENOTEMPTY was still the right result
    }
  }

  /** Removes the entries of a directory if all are hidden and empty, and returns whether it did. */
  private boolean clear(Supplier<JobCaller> caller, ByteString name, InodeId directory)
      throws ErrorCodeException {
    List<NamedInode> hidden = entriesIfAllHidden(directory);
    if (hidden.isEmpty()) {
      return false;
    }
    JobCaller user = caller.get();
    Attributes attributes = namespace.freshAttributes(directory);
    for (NamedInode entry : hidden) {
      if (entry.inode().getEntries() > 0 || !user.mayUnlink(attributes, entry.inode().getUid())) {
        report(name, directory, entry.name());
        return false;
      }
    }
    for (NamedInode entry : hidden) {
      namespace.remover().remove(directory, List.of(entry));
    }
    return true;
  }

  /** Returns no entries if a listing shows any. */
  private List<NamedInode> entriesIfAllHidden(InodeId directory) throws ErrorCodeException {
    List<NamedInode> hidden = new ArrayList<>();
    DirectoryPager pager = namespace.batches().namePages(directory, PAGE);
    while (pager.hasNext()) {
      ReadReply page = pager.next();
      List<InodeId> children = new ArrayList<>();
      for (DirectoryEntry entry : page.getEntriesList()) {
        InodeId child = new InodeId(entry.getDentry().getChild());
        if (entry.getDentry().getType() != FileType.DIRECTORY
            || !filter.hides(entry.getName(), child)) {
          return List.of();
        }
        children.add(child);
      }
      Map<Long, Inode> inodes = namespace.remover().inodes(children);
      for (DirectoryEntry entry : page.getEntriesList()) {
        Inode inode = inodes.get(entry.getDentry().getChild());
        if (inode != null) {
          hidden.add(new NamedInode(entry.getName(), inode));
        }
      }
    }
    return hidden;
  }

  private void report(ByteString name, InodeId directory, ByteString blocker) {
    if (reported.asMap().putIfAbsent(directory, true) == null) {
      log.warn(
          "cannot remove the directory '{}' (inode {}): it contains the hidden snapshot directory"
              + " '{}'; find its snapshots with 'curvefs snapshot list --recursive', delete them,"
              + " and remove that directory",
          FileNameCodec.of(name),
          directory.value(),
          FileNameCodec.of(blocker));
    }
  }
}
