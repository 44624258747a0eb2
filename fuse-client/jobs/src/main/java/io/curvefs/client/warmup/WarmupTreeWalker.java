package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.PagedTreeWalker;
import io.curvefs.client.meta.bulk.PagedTreeWalker.Cursor;
import io.curvefs.client.meta.namespace.NamespaceClient.EntryWithAttributes;
import io.curvefs.client.meta.namespace.NamespaceClient.PageWithAttributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Walks directory trees page by page, holding one page per level in memory regardless of directory
 * size, and a few that workers have listed ahead. Each entry is handled once: as a file, a
 * directory to descend into, a skip or a failure. Not thread-safe.
 */
final class WarmupTreeWalker {
  /** Maximum directory depth; more than a path of PATH_MAX can have. */
  private static final int DEPTH_MAX = 2048;

  /** The heap for a directory that was entered through a symbolic link. */
  private static final int LINKED_BYTES = 80;

  /** The upcoming pages that are listed ahead. */
  private static final int LOOKAHEAD_PAGES = 8;

  /** More, because the pages of upper levels wait while the walk descends. */
  private static final int PREFETCHED_PAGES_MAX = 16;

  /** All hosts of a distributed warmup list the same pages, so they share this many. */
  private static final int PREFETCHED_PAGES_OF_ALL_HOSTS_MAX = 256;

  private final WarmupNamespace tree;
  private final int prefetchedPagesMax;
  private final WarmupPathResolver paths;
  private final WalkVisitor visitor;
  private final Set<InodeId> linked = new HashSet<>();
  private final MemoryAllowance linkedMemory;
  private final JobReservation reservation;
  private final Map<Cursor<InodeId>, MetadataPrefetch<PageWithAttributes>> prefetched =
      new HashMap<>();

  /** Receives the entries of a walk. By default, everything except files is ignored. */
  @FunctionalInterface
  interface WalkVisitor {
    /** Receives a regular file, possibly reached through a symbolic link. */
    void file(ByteString path, Attributes attributes) throws InterruptedException;

    default void skipped(ByteString path, String reason) {}

    /** The path could not be examined. */
    default void failed(ByteString path, String reason) {}

    /** The entries of a directory following {@code after} could not be listed. */
    default void unlisted(ByteString path, ByteString after, String reason) {}
  }

  /** A directory and the chain of directories through which the walk reached it. */
  private record Directory(ByteString path, InodeId id, @Nullable Directory parent, int depth) {
    Directory child(ByteString childPath, InodeId childId) {
      return new Directory(childPath, childId, this, depth + 1);
    }

    boolean isWithin(InodeId other) {
      Directory at = this;
      while (at != null && !at.id.equals(other)) {
        at = at.parent;
      }
      return at != null;
    }
  }

  WarmupTreeWalker(
      WarmupNamespace tree,
      WarmupPathResolver paths,
      JobReservation reservation,
      WarmupShare share,
      WalkVisitor visitor) {
    this.prefetchedPagesMax =
        Math.min(PREFETCHED_PAGES_MAX, PREFETCHED_PAGES_OF_ALL_HOSTS_MAX / share.hosts());
    this.linkedMemory = reservation.allowance(WarmupJob.SET_BYTES);
    this.reservation = reservation;
    this.tree = tree;
    this.paths = paths;
    this.visitor = visitor;
  }

  /**
   * Walks a path that has already been resolved; a directory from the entry after {@code after}.
   */
  void walk(ByteString path, Attributes attributes, ByteString after) throws InterruptedException {
    if (!attributes.isDirectory()) {
      leaf(path, attributes);
    } else if (isPermitted(path, attributes)) {
      walkDirectory(path, attributes.id(), after);
    }
  }

  /** Reports a path that the job's user may not use as failed. */
  private boolean isPermitted(ByteString path, Attributes attributes) {
    boolean permitted = paths.mayUse(attributes);
    if (!permitted) {
      visitor.failed(path, WarmupFailureReasons.DENIED);
    }
    return permitted;
  }

  /** Walks a directory that the user may use, starting with the entries following {@code after}. */
  void walkDirectory(ByteString path, InodeId directory, ByteString after)
      throws InterruptedException {
    PagedTreeWalker<Directory> walker =
        new PagedTreeWalker<>(new Directory(path, directory, null, 1), after);
    while (walker.hasNext()) {
      list(walker, walker.next());
      for (Cursor<Directory> next : walker.upcoming(LOOKAHEAD_PAGES)) {
        prefetch(next.directory(), next.after());
      }
    }
  }

  /** Invariant: {@link #list} later takes each prefetched page. */
  private void prefetch(Directory directory, ByteString after) {
    Cursor<InodeId> page = new Cursor<>(directory.id, after);
    if (prefetched.size() < prefetchedPagesMax
        && directory.depth <= DEPTH_MAX
        && !prefetched.containsKey(page)) {
      MetadataPrefetch<PageWithAttributes> request =
          new MetadataPrefetch<>(reservation, () -> tree.list(page.directory(), after));
      if (request.tryStart()) {
        prefetched.put(page, request);
      }
    }
  }

  private void list(PagedTreeWalker<Directory> walker, Cursor<Directory> cursor)
      throws InterruptedException {
    Directory directory = cursor.directory();
    if (directory.depth > DEPTH_MAX) {
      visitor.failed(
          directory.path, "more than " + DEPTH_MAX + " directories, one within the other");
      return;
    }
    PageWithAttributes page;
    try {
      MetadataPrefetch<PageWithAttributes> early =
          prefetched.remove(new Cursor<>(directory.id, cursor.after()));
      page = early != null ? early.get() : tree.list(directory.id, cursor.after());
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.ENOENT) {
        visitor.skipped(directory.path, WarmupFailureReasons.VANISHED);
      } else {
        visitor.unlisted(directory.path, cursor.after(), WarmupFailureReasons.of(e));
      }
      return;
    }
    ByteString resumeAfter = page.resumeAfter();
    if (resumeAfter != null) {
      prefetch(directory, resumeAfter);
    }
    List<Directory> subdirectories = new ArrayList<>();
    for (EntryWithAttributes child : page.entries()) {
      Attributes attributes = child.attributes();
      ByteString path = WarmupPathResolver.join(directory.path, child.name());
      if (paths.isCovered(directory.id, child.name())) {
        visitor.skipped(path, MountPoints.REASON);
      } else if (attributes == null) {
        visitor.skipped(path, WarmupFailureReasons.VANISHED);
      } else if (attributes.isDirectory()) {
        if (isWalked(path, child.name(), attributes.id()) && isPermitted(path, attributes)) {
          subdirectories.add(directory.child(path, attributes.id()));
        }
      } else if (attributes.type() == FileType.SYMLINK) {
        follow(directory, path, subdirectories);
      } else {
        leaf(path, attributes);
      }
    }
    walker.listed(cursor, resumeAfter, subdirectories);
  }

  private boolean isWalked(ByteString path, ByteString name, InodeId subdirectory) {
    try {
      return !tree.hides(name, subdirectory);
    } catch (ErrorCodeException e) {
      visitor.failed(path, WarmupFailureReasons.of(e));
      return false;
    }
  }

  private void follow(Directory directory, ByteString path, List<Directory> subdirectories)
      throws InterruptedException {
    try {
      Attributes target = paths.resolve(path);
      if (!target.isDirectory()) {
        leaf(path, target);
      } else if (directory.isWithin(target.id())) {
        visitor.skipped(path, "a symbolic link to a directory that is being walked");
      } else if (!paths.mayUse(target)) {
        visitor.failed(path, WarmupFailureReasons.DENIED);
      } else if (linked.contains(target.id())) {
        visitor.skipped(path, "a symbolic link to a directory that has been walked");
      } else if (!linkedMemory.tryRequire(LINKED_BYTES)) {
        visitor.skipped(path, WarmupFailureReasons.TOO_MANY_LINKED);
      } else {
        linked.add(target.id());
        subdirectories.add(directory.child(path, target.id()));
      }
    } catch (WarmupPathResolver.UnresolvablePathException e) {
      visitor.skipped(path, String.valueOf(e.getMessage()));
    } catch (IOException e) {
      if (WarmupFailureReasons.isNotFound(e)) {
        visitor.skipped(path, "a symbolic link to nothing");
      } else {
        visitor.failed(path, WarmupFailureReasons.of(e));
      }
    }
  }

  private void leaf(ByteString path, Attributes attributes) throws InterruptedException {
    if (!attributes.isRegular()) {
      visitor.skipped(path, WarmupFailureReasons.ofIrregular(attributes.type()));
    } else if (isPermitted(path, attributes)) {
      visitor.file(path, attributes);
    }
  }
}
