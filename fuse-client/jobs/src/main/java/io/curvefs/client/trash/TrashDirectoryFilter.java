package io.curvefs.client.trash;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RoutingSource;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Tells which existing directories have no entries in the trash, once it has read the directories
 * of the whole trash and their ancestors. Until then it excludes nothing. It hashes them into 1
 * MiB, so it may keep a directory needlessly. Not thread-safe.
 */
final class TrashDirectoryFilter {
  private static final int DIRECTORIES_PER_STEP = 256;
  private static final int HASH_BITS = 22;
  private static final int RECENT_MAX = 10_000;

  private final NamespaceClient namespace;
  private final TrashClient trash;
  private final RoutingSource routing;
  private final Consumer<InodeId> onMissing;
  private final BitSet withEntries = new BitSet();
  private final BitSet ancestors = new BitSet();

  /** Ancestors that need not be read again. */
  private final Set<InodeId> recent = new HashSet<>();

  private final Deque<Cursor> unread = new ArrayDeque<>();

  private record Cursor(RaftGroupId group, ByteString after) {}

  /**
   * Reads nothing yet.
   *
   * @param onMissing receives the directories that have entries in the trash, but neither exist nor
   *     are in the trash; possibly more than once
   */
  TrashDirectoryFilter(NamespaceClient namespace, MetaClient meta, Consumer<InodeId> onMissing)
      throws ErrorCodeException {
    this.namespace = namespace;
    this.trash = new TrashClient(meta);
    this.onMissing = onMissing;
    this.routing = meta.routingSource();
    meta.groups().forEach(group -> unread.add(new Cursor(group, ByteString.EMPTY)));
  }

  boolean isComplete() {
    return unread.isEmpty();
  }

  boolean mayHaveEntries(InodeId directory) {
    return !isComplete() || withEntries.get(hash(directory));
  }

  boolean mayHaveEntriesInSubdirectories(InodeId directory) {
    return !isComplete() || ancestors.get(hash(directory));
  }

  private static int hash(InodeId directory) {
    return (int) ((directory.value() * 0x9E3779B97F4A7C15L) >>> (Long.SIZE - HASH_BITS));
  }

  /** Reads the next few directories of the trash. */
  void advance() throws ErrorCodeException {
    List<InodeId> directories = new ArrayList<>();
    while (!isComplete() && directories.size() < DIRECTORIES_PER_STEP) {
      readPage(DIRECTORIES_PER_STEP - directories.size())
          .forEach(entry -> directories.add(new InodeId(entry.getTrashed().getParent())));
    }
    directories.forEach(directory -> withEntries.set(hash(directory)));
    if (recent.size() > RECENT_MAX) {
      recent.clear();
    }
    Set<InodeId> missing = new HashSet<>(directories);
    for (List<InodeId> level = directories; !level.isEmpty(); ) {
      List<InodeId> parents = new ArrayList<>();
      for (Inode directory : namespace.remover().inodes(level).values()) {
        if (directory.getNlink() > 0 || directory.hasTrashed()) {
          missing.remove(new InodeId(directory.getId()));
        }
        if (directory.getNlink() > 0 && directory.getId() != InodeId.ROOT.value()) {
          InodeId parent = new InodeId(directory.getParent());
          ancestors.set(hash(parent));
          if (recent.add(parent)) {
            parents.add(parent);
          }
        }
      }
      level = parents;
    }
    missing.forEach(onMissing);
  }

  private List<Inode> readPage(int limit) throws ErrorCodeException {
    Cursor cursor = unread.element();
    ReadReply page;
    try {
      page = trash.onePerDirectory(cursor.group, cursor.after, limit);
    } catch (ErrorCodeException e) {
      routing
          .successorsAfter(e, cursor.group)
          .forEach(group -> unread.add(new Cursor(group, cursor.after)));
      unread.remove();
      return List.of();
    }
    unread.remove();
    if (!page.getTrashAfter().isEmpty()) {
      unread.push(new Cursor(cursor.group, page.getTrashAfter()));
    }
    return page.getInodesList();
  }
}
