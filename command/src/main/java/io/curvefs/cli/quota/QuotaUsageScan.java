package io.curvefs.cli.quota;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.PagedTreeWalker;
import io.curvefs.client.meta.bulk.PagedTreeWalker.Cursor;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Walks a tree once to compute the expected usage of each quota in it, and to find inodes charged
 * to other quotas than those of their ancestors. A hard-linked file counts once, and may be charged
 * at any of its links. Not thread-safe.
 */
final class QuotaUsageScan {
  private static final ByteString SLASH = ByteString.copyFromUtf8("/");

  private final NamespaceClient namespace;
  private final LongConsumer progress;
  private final Map<InodeId, HardLinkedFile> linked = new HashMap<>();
  private final Map<InodeId, SubtreeUsage> sums = new LinkedHashMap<>();
  private final Map<InodeId, MischargedDirectory> mischarged = new LinkedHashMap<>();

  /** The subdirectories found so far in the directory that is being listed, last first. */
  private final Deque<DirectoryQuotas> found = new ArrayDeque<>();

  private final Map<QuotaOwner, QuotaUse> owners = new HashMap<>();
  private long names;

  /** The usage below a directory that has a quota. */
  record SubtreeUsage(ByteString path, long bytes, long inodes) {}

  /**
   * A directory, and the number of its inodes that are charged to other quotas than those of their
   * ancestors.
   */
  record MischargedDirectory(InodeId directory, ByteString path, long inodes) {}

  /** A directory, and the quotas that its entries should be charged to. */
  private record DirectoryQuotas(InodeId directory, ByteString path, List<Long> trees) {}

  /** A hard-linked file, the directory where it should be charged, and the number of links seen. */
  private record HardLinkedFile(Attributes file, DirectoryQuotas place, int names) {}

  /** {@code progress} receives the number of entries seen. */
  QuotaUsageScan(NamespaceClient namespace, LongConsumer progress) {
    this.namespace = namespace;
    this.progress = progress;
  }

  /**
   * Walks the tree. The quotas above the top directory are taken from its attributes without
   * verification.
   */
  void walk(InodeId top, ByteString path) throws ErrorCodeException {
    Attributes directory = namespace.attributes(top);
    addToOwners(directory);
    List<Long> above = new ArrayList<>(directory.extras().getTreesList());
    above.remove(Long.valueOf(top.value()));
    PagedTreeWalker<DirectoryQuotas> walker =
        new PagedTreeWalker<>(enter(directory, path, above), ByteString.EMPTY);
    while (walker.hasNext()) {
      Cursor<DirectoryQuotas> cursor = walker.next();
      ByteString resumeAfter = list(cursor.directory(), cursor.after());
      if (resumeAfter != null) {
        walker.listed(cursor, resumeAfter, List.of());
      } else {
        walker.listed(cursor, null, List.copyOf(found));
        found.clear();
      }
    }

    for (HardLinkedFile one : linked.values()) {
      List<Long> own = one.file.extras().getTreesList();
      if (one.names < one.file.nlink()) {
        add(one.file, own); // it may be charged at a link outside this tree
      } else {
        count(one.file, one.place, one.place.trees);
      }
    }
  }

  private DirectoryQuotas enter(Attributes directory, ByteString path, List<Long> above) {
    List<Long> trees = new ArrayList<>(above);
    if (directory.extras().hasQuota()) {
      trees.add(directory.id().value());
      sums.put(directory.id(), new SubtreeUsage(path, 0, 0));
    }
    return new DirectoryQuotas(directory.id(), path, trees);
  }

  /** Counts one page. Returns where the next page starts, or null if there is none. */
  private @Nullable ByteString list(DirectoryQuotas place, ByteString after)
      throws ErrorCodeException {
    NamespaceClient.PageWithAttributes page;
    try {
      page = namespace.listWithAttributes(place.directory, after);
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.ENOENT) {
        return null; // removed concurrently
      }
      throw e;
    }
    for (NamespaceClient.EntryWithAttributes entry : page.entries()) {
      Attributes child = entry.attributes();
      if (child != null) {
        visit(place, entry.name(), child);
      }
    }
    names += page.entries().size();
    progress.accept(names);
    return page.resumeAfter();
  }

  private void visit(DirectoryQuotas place, ByteString name, Attributes child) {
    if (child.isDirectory()) {
      DirectoryQuotas below = enter(child, place.path.concat(SLASH).concat(name), place.trees);
      found.push(below);
      count(child, place, below.trees);
    } else if (child.nlink() < 2) {
      count(child, place, place.trees);
    } else {
      boolean countsHere = child.extras().getTreesList().equals(place.trees);
      linked.merge(
          child.id(),
          new HardLinkedFile(child, place, 1),
          (seen, again) ->
              new HardLinkedFile(child, countsHere ? place : seen.place, seen.names + 1));
    }
  }

  private void count(Attributes inode, DirectoryQuotas place, List<Long> rightTrees) {
    add(inode, place.trees);
    if (!inode.extras().getTreesList().equals(rightTrees)) {
      mischarged.merge(
          place.directory,
          new MischargedDirectory(place.directory, place.path, 1),
          (some, one) -> new MischargedDirectory(some.directory, some.path, some.inodes + 1));
    }
  }

  private void addToOwners(Attributes inode) {
    for (QuotaOwner owner : QuotaOwners.of(inode.uid(), inode.gid(), inode.extras())) {
      QuotaUse sum = owners.getOrDefault(owner, QuotaUse.getDefaultInstance());
      owners.put(
          owner,
          sum.toBuilder()
              .setBytes(sum.getBytes() + inode.quotaBytes())
              .setInodes(sum.getInodes() + 1)
              .build());
    }
  }

  /** Returns the usage of each owner in the tree, including its top directory. */
  Map<QuotaOwner, QuotaUse> owners() {
    return owners;
  }

  private void add(Attributes inode, List<Long> trees) {
    addToOwners(inode);
    for (long tree : trees) {
      sums.computeIfPresent(
          new InodeId(tree),
          (id, sum) -> new SubtreeUsage(sum.path, sum.bytes + inode.quotaBytes(), sum.inodes + 1));
    }
  }

  Map<InodeId, SubtreeUsage> sums() {
    return sums;
  }

  List<MischargedDirectory> mischarged() {
    return List.copyOf(mischarged.values());
  }

  long names() {
    return names;
  }
}
