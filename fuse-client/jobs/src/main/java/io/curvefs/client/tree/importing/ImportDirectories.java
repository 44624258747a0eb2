package io.curvefs.client.tree.importing;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.BatchRemover.NamedInode;
import io.curvefs.client.tree.copy.CopyContext;
import io.curvefs.client.tree.copy.CopyDirectory;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Resolves and creates the directories of an import, by inode and never through a symbolic link.
 * Thread-safe.
 */
final class ImportDirectories {
  private static final int CACHED_BYTES_MAX = 48 << 20;
  private static final int CACHED_BYTES_MIN = 256 << 10;
  private static final int LOCKS = 1024;

  private final ImportContext context;
  private final CopyContext destination;

  /** By path. Empty for a directory that a dry run would create. */
  private final Cache<String, Optional<CopyDirectory>> cached =
      Caffeine.newBuilder()
          .maximumWeight(CACHED_BYTES_MIN)
          .<String, Optional<CopyDirectory>>weigher((path, directory) -> heapOf(path))
          .executor(Runnable::run)
          .build();

  private final MemoryAllowance memory;

  @GuardedBy("this")
  private long cachedBytes;

  /** Let one worker resolve each path. A thread holds at most one. */
  private final List<Object> locks = Stream.generate(Object::new).limit(LOCKS).toList();

  ImportDirectories(ImportContext context) {
    this.context = context;
    this.destination = context.destination;
    this.memory = context.job.reservation().allowance(CACHED_BYTES_MIN);
  }

  private static int heapOf(String path) {
    return 640 + 2 * path.length();
  }

  /** Enlarges the cache for a directory if the budget allows it. Otherwise it evicts another. */
  private synchronized void makeRoomFor(String path) {
    if (cachedBytes < CACHED_BYTES_MAX && memory.tryAdd(heapOf(path))) {
      cachedBytes += heapOf(path);
      cached.policy().eviction().orElseThrow().setMaximum(Math.max(CACHED_BYTES_MIN, cachedBytes));
    }
  }

  /** Returns the text before the last slash; empty if there is none. */
  static String parentOf(String path) {
    return path.substring(0, Math.max(0, path.lastIndexOf('/')));
  }

  static ByteString nameOf(String path) {
    return ByteString.copyFromUtf8(path.substring(path.lastIndexOf('/') + 1));
  }

  /** Whether a dry run has found that it would create this directory. */
  boolean wouldCreate(String path) {
    Optional<CopyDirectory> known = cached.getIfPresent(path);
    return known != null && known.isEmpty();
  }

  /**
   * Returns a directory, which is created if necessary.
   *
   * @return null if it does not exist and this is a dry run
   * @throws ErrorCodeException ENOTDIR if something else has one of the names
   */
  @Nullable CopyDirectory open(String path) throws IOException {
    Optional<CopyDirectory> known = cached.getIfPresent(path);
    if (known == null) {
      CopyDirectory parent = path.isEmpty() ? null : open(parentOf(path));
      synchronized (locks.get(Math.floorMod(path.hashCode(), LOCKS))) {
        known = cached.getIfPresent(path);
        if (known == null) {
          known = Optional.ofNullable(path.isEmpty() ? root() : child(parent, path));
          makeRoomFor(path);
          cached.put(path, known);
        }
      }
    }
    return known.orElse(null);
  }

  private @Nullable CopyDirectory root() throws ErrorCodeException {
    if (context.request.getNoDestination()) {
      return null;
    }
    ReadReply first =
        context.namespace.batches().names(context.job.directory(), ByteString.EMPTY, 1);
    // An empty destination is as good as a new one: no name needs to be looked up.
    return opened(
        "",
        context.namespace.freshAttributes(context.job.directory()),
        first.getEntriesCount() == 0);
  }

  private @Nullable CopyDirectory child(@Nullable CopyDirectory parent, String path)
      throws IOException {
    if (parent != null) {
      ByteString name = nameOf(path);
      Attributes existing = parent.isNew ? null : destination.find(parent, name);
      if (existing != null && !removeFile(parent, path, existing)) {
        return opened(path, existing, false);
      }
      destination.requireWritable(parent, null);
      if (!context.request.getDryRun()) {
        return create(parent, path, name);
      }
    }
    context.job.count(ImportJob.DIRECTORIES_ADDED, 1);
    return null;
  }

  private CopyDirectory create(CopyDirectory parent, String path, ByteString name)
      throws IOException {
    JobCaller caller = context.job.caller();
    CallerIdentity owner =
        new CallerIdentity(caller.uid(), caller.gid(), context.request.getUmask() & 0777);
    try {
      Attributes made =
          destination.vfs.entries().make(owner, parent.id, name, FileType.DIRECTORY, 0777, 0);
      destination.added(parent, List.of(name));
      context.job.count(ImportJob.DIRECTORIES_ADDED, 1);
      return opened(path, made, true);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.EEXIST) {
        throw e;
      }
      return opened(
          path, context.namespace.attributes(context.namespace.fetchChild(parent.id, name)), false);
    }
  }

  /**
   * An imported file makes way for a directory with {@code --delete}, or if it is empty and so was
   * only its marker. Returns whether it did.
   */
  private boolean removeFile(CopyDirectory parent, String path, Attributes existing)
      throws IOException {
    if (!existing.isRegular() || (!context.request.getDelete() && existing.length() > 0)) {
      return false;
    }
    Inode file =
        context.namespace.remover().inodes(List.of(existing.id())).get(existing.id().value());
    if (file == null
        || !context.isImportOf(file, path)
        || file.getExtras().getImported().getModified()
        || file.getExtras().getImported().getMaterialized()) {
      return false;
    }
    String prefix = path.substring(0, path.lastIndexOf('/') + 1);
    return context.remove(parent.attributes(), prefix, List.of(new NamedInode(nameOf(path), file)))
        > 0;
  }

  private CopyDirectory opened(String path, Attributes attributes, boolean isNew)
      throws ErrorCodeException {
    ByteString bytes = ByteString.copyFromUtf8(path);
    CopyDirectory.requireDirectory(bytes, attributes);
    context.listed.add(attributes.id().value());
    return new CopyDirectory(context.namespace, bytes, attributes, isNew);
  }
}
