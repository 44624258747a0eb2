package io.curvefs.cache.disk;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;
import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.DELETE_ON_CLOSE;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The cache files of one namespace, under {@code <directory>/<namespace>/}:
 *
 * <ul>
 *   <li>{@code blocks/<xx>/<slice>_<index>_<length>[v<data version>[h<history>]]}: a block; {@code
 *       xx} is the low byte of slice + index in hex. A file gets this name only when it is complete
 *       (barring a host crash) and the name is free. It is owner-writable unless it is pinned.
 *   <li>{@code mounts/<uuid>}: a process that uses the directory, see {@link MountHeartbeatFile}.
 *   <li>{@code files/}: whole-file copies, see {@link WholeFileCopyRegistry}.
 *   <li>{@code last-use}: an empty file, whose mtime is that of the latest hit or write.
 * </ul>
 *
 * Other processes may add and remove files at any time. Thread-safe.
 *
 * <p>A file gets its name with link(2), because rename(2) could replace a pinned file. Without hard
 * links, simultaneous writers may lose a pin. The permissions are {@code rw-------}, or {@code
 * r--------} if pinned.
 */
final class CacheDirectory {
  static final String TEMPORARY_SUFFIX = ".tmp";
  static final String LAST_USE = "last-use";

  /** Pseudo shard number for the directory of {@link WholeFileCopyRegistry}. */
  static final int COPIES_SHARD = CacheDirectoryScanner.SHARDS;

  /**
   * Attempts to restore a file; more than the times other processes can plausibly recreate and
   * delete the block meanwhile.
   */
  private static final int RESTORE_ATTEMPTS_MAX = 16;

  /** For a shorter block, a direct read saves less than the two calls that prepare it cost. */
  private static final int DIRECT_BYTES_MIN = 64 << 10;

  private static final Set<PosixFilePermission> PINNED =
      PosixFilePermissions.fromString("r--------");
  private static final Set<PosixFilePermission> NOT_PINNED =
      PosixFilePermissions.fromString("rw-------");

  private final Path root;
  private final UUID namespace;
  private final Path blocks;

  /** The sub-directories of {@link #blocks}. */
  private final Path[] shards = new Path[CacheDirectoryScanner.SHARDS];

  private final MountHeartbeatFile heartbeatFile;
  private final WholeFileCopyRegistry copies;

  /** Distinguishes this process's temporary files from those of other processes. */
  private final String writerId = UUID.randomUUID().toString();

  private final AtomicLong temporaries = new AtomicLong();

  private final DirectFileWriter newFile = new DirectFileWriter();

  /** Not every file system supports O_DIRECT. */
  private volatile boolean readsDirectly = true;

  /** Neither creates nor checks anything, unlike {@link #open(Path, UUID)}. */
  CacheDirectory(Path root, UUID namespace) {
    this.root = root;
    this.namespace = namespace;
    this.blocks = root.resolve("blocks");
    Arrays.setAll(shards, shard -> blocks.resolve("%02x".formatted(shard)));
    this.heartbeatFile = new MountHeartbeatFile(root.resolve("mounts"), writerId);
    this.copies =
        new WholeFileCopyRegistry(root.resolve("files"), namespace, newFile, this::newTemporary);
  }

  /**
   * Opens the directory of a namespace, creating missing directories.
   *
   * @throws FileSystemException if the disk fails
   * @throws IOException with a user-facing message, if the directory must not be used
   */
  static CacheDirectory open(Path directory, UUID namespace) throws IOException {
    Path root;
    try {
      root = CacheDirectoryAccess.prepare(directory, namespace);
      makeDirectory(root.resolve("blocks"));
      makeDirectory(root.resolve("mounts"));
      makeDirectory(root.resolve("files"));
    } catch (AccessDeniedException e) {
      throw new IOException(
          "cache directory " + directory + " is not writable: change its owner, or choose another",
          e);
    }
    return new CacheDirectory(root, namespace);
  }

  /** The directory that holds the namespace. */
  Path root() {
    return root;
  }

  /** Returns the heartbeat file that tracks the other processes using the directory. */
  MountHeartbeatFile heartbeatFile() {
    return heartbeatFile;
  }

  /**
   * Returns the whole-file copies. Most other methods here handle only blocks stored in their own
   * files.
   */
  WholeFileCopyRegistry copies() {
    return copies;
  }

  /** Returns the shard: 0 to 255 for a block, 256 for a whole-file copy. */
  static int shardOf(DiskCacheEntryId unit) {
    return unit instanceof SliceBlockId id ? (int) (id.slice() + id.index()) & 0xff : COPIES_SHARD;
  }

  Path pathOf(SliceBlockId id) {
    return pathOf(shardOf(id)).resolve(id.toString());
  }

  /** Returns the subdirectory of a shard, 0 to 255, which may not exist. */
  Path pathOf(int shard) {
    return shards[shard];
  }

  /** Parses a block id from a file name; returns null if it is not a block's name. */
  static @Nullable SliceBlockId parseBlockName(String fileName) {
    int first = fileName.indexOf('_');
    int second = fileName.indexOf('_', first + 1);
    if (first < 0 || second < 0) {
      return null;
    }
    int version = fileName.indexOf('v', second);
    int history = fileName.indexOf('h', second);
    int end = fileName.length();
    if (history >= 0 && history < version) {
      return null;
    }
    try {
      long slice = Long.parseLong(fileName, 0, first, 10);
      SliceBlockId id =
          new SliceBlockId(
              slice,
              Integer.parseInt(fileName, first + 1, second, 10),
              Integer.parseInt(fileName, second + 1, version < 0 ? end : version, 10),
              version < 0
                  ? null
                  : new SliceBlockId.OnVolumes(
                      slice,
                      history < 0 ? 0 : Long.parseLong(fileName, history + 1, end, 10),
                      Long.parseLong(fileName, version + 1, history < 0 ? end : history, 10),
                      List.of()));
      return id.toString().equals(fileName) ? id : null; // no leading zeros
    } catch (IllegalArgumentException e) {
      return null;
    }
  }

  /** Returns whether the block's file exists and has a valid length. */
  boolean has(SliceBlockId id) {
    return CachedBlockFileFormat.isValidFileLength(id, pathOf(id).toFile().length());
  }

  /**
   * Opens the block's file for reading.
   *
   * @throws NoSuchFileException if there is none
   */
  OpenCacheFile open(SliceBlockId id) throws IOException {
    return open(id, false);
  }

  private OpenCacheFile open(SliceBlockId id, boolean whole) throws IOException {
    ReadOnlyFile content = ReadOnlyFile.open(pathOf(id));
    try {
      boolean plain = CachedBlockFileFormat.isShort(id) && content.size() == id.length();
      Integer summary = plain && whole ? ChecksumXattr.readSummary(content, id) : null;
      ByteBuffer tail =
          plain && summary == null ? ChecksumXattr.read(content, namespace, id) : null;
      boolean direct = whole && tryBypassPageCache(content, 0, id);
      return new OpenCacheFile(content, 0, tail, summary, plain, direct);
    } catch (Throwable e) {
      content.close();
      throw e;
    }
  }

  /**
   * Opens a block that is about to be read whole, into aligned buffers. The read bypasses the page
   * cache: the kernel caches the file's own pages anyway, and a second copy costs CPU time and
   * memory. A short block was written through the page cache, and is read from it while it is
   * there.
   */
  OpenCacheFile openWhole(SliceBlockId id) throws IOException {
    if (!readsDirectly || CachedBlockFileFormat.isShort(id)) {
      return open(id, true);
    }
    try {
      return new OpenCacheFile(ReadOnlyFile.openDirect(pathOf(id)), 0, null, null, false, true);
    } catch (NoSuchFileException e) {
      throw e;
    } catch (IOException e) {
      OpenCacheFile buffered = open(id); // throws if the disk itself is failing
      readsDirectly = false;
      return buffered;
    }
  }

  /** Like {@link #openWhole(SliceBlockId)}, for a block in a whole-file copy. */
  OpenCacheFile openWhole(SliceBlockId id, WholeFileCopy copy) throws IOException {
    OpenCacheFile file = copy.open(id);
    boolean direct = tryBypassPageCache(file.content(), file.offset(), id);
    return new OpenCacheFile(file.content(), file.offset(), file.tail(), null, false, direct);
  }

  /** Switches to direct reads if the block at this offset of the file is not in the page cache. */
  private boolean tryBypassPageCache(ReadOnlyFile file, long offset, SliceBlockId id) {
    return readsDirectly
        && offset % CacheFileReader.ALIGNMENT == 0
        && id.length() >= DIRECT_BYTES_MIN
        && file.isUncached(offset + id.length() - 1)
        && file.tryBypassPageCache();
  }

  /**
   * Disables direct reads after one has failed, because the file system may need a different
   * alignment.
   */
  void stopDirectReads() {
    readsDirectly = false;
  }

  /**
   * The result of writing a block.
   *
   * @param pinned whether the block's current file is pinned
   * @param plain whether this call created the file and it contains only the content
   */
  record BlockWriteResult(boolean pinned, boolean plain) {}

  /**
   * Writes the block's file. An existing complete file is kept, with its pin, because blocks are
   * immutable. A failure leaves no files behind.
   */
  BlockWriteResult write(SliceBlockId id, List<ByteBuffer> content, ByteBuffer tail, boolean pinned)
      throws IOException {
    Path shard = pathOf(shardOf(id));
    Path temporary = newTemporary(shard);
    try {
      boolean plain;
      try {
        plain = write(temporary, id, content, tail);
      } catch (NoSuchFileException e) {
        Files.createDirectories(
            shard, LocalFiles.OWNER_ONLY_DIRECTORY); // first block in this shard
        plain = write(temporary, id, content, tail);
      }
      if (pinned) {
        makePinned(temporary);
      }
      while (true) {
        try {
          publish(temporary, pathOf(id));
          return new BlockWriteResult(pinned, plain);
        } catch (FileAlreadyExistsException e) { // another process wrote it first
          if (keepIfComplete(id) && (!pinned || pin(id))) {
            return new BlockWriteResult(isPinned(id), false);
          }
        }
      }
    } finally {
      discard(temporary);
    }
  }

  /** Writes a block to a file and returns whether the file contains only the content. */
  private boolean write(Path file, SliceBlockId id, List<ByteBuffer> content, ByteBuffer tail)
      throws IOException {
    if (!CachedBlockFileFormat.isShort(id)) {
      newFile.write(file, content, tail);
      return false;
    }
    newFile.write(file, content, ByteBuffer.allocate(0));
    boolean plain = ChecksumXattr.write(file, id, tail);
    if (!plain) {
      newFile.writeInto(file, id.length(), List.of(tail));
    }
    return plain;
  }

  /** Returns whether the block's file exists and is complete; deletes a torn file. */
  private boolean keepIfComplete(SliceBlockId id) throws IOException {
    return has(id)
        || deleteUnless(
                id, attributes -> CachedBlockFileFormat.isValidFileLength(id, attributes.size()))
            == DeleteOutcome.KEPT;
  }

  private Path newTemporary(Path in) {
    return in.resolve("." + writerId + "-" + temporaries.incrementAndGet() + TEMPORARY_SUFFIX);
  }

  /**
   * Gives a temporary file its final name without replacing an existing file. The temporary name
   * may remain.
   *
   * @throws FileAlreadyExistsException if the name is taken
   */
  private static void publish(Path temporary, Path path) throws IOException {
    try {
      Files.createLink(path, temporary);
    } catch (FileAlreadyExistsException | NoSuchFileException e) {
      throw e;
    } catch (FileSystemException | UnsupportedOperationException e) {
      // hard links are not supported
      if (Files.exists(path, NOFOLLOW_LINKS)) {
        throw new FileAlreadyExistsException(path.toString());
      }
      Files.move(temporary, path, ATOMIC_MOVE);
    }
  }

  /** Deletes a temporary file, best effort. Leftovers are removed at the next start. */
  private static void discard(Path temporary) {
    try {
      Files.deleteIfExists(temporary);
    } catch (IOException e) {
      // Do not mask the original failure.
    }
  }

  /**
   * Pins the block's file, so that no process evicts it.
   *
   * @return false if it does not exist or is being deleted
   */
  boolean pin(SliceBlockId id) throws IOException {
    try {
      makePinned(pathOf(id));
    } catch (NoSuchFileException e) {
      return false;
    }
    return has(id); // a process that moved it aside before the pin has deleted it or is about to
  }

  /** Pins a file, so that no process evicts it. */
  static void makePinned(Path file) throws IOException {
    Files.setPosixFilePermissions(file, PINNED);
  }

  /** Unpins a file; returns whether it existed and was pinned. */
  static boolean unpin(Path file) throws IOException {
    try {
      boolean was = isPinned(file);
      if (was) {
        Files.setPosixFilePermissions(file, NOT_PINNED);
      }
      return was;
    } catch (NoSuchFileException e) {
      return false;
    }
  }

  static boolean isPinned(PosixFileAttributes attributes) {
    return attributes.permissions().equals(PINNED);
  }

  /** Returns whether the block's file exists and is pinned, by this or another process. */
  boolean isPinned(SliceBlockId id) throws IOException {
    return isPinned(pathOf(id));
  }

  /** Returns whether a file exists and is pinned. */
  static boolean isPinned(Path file) throws IOException {
    try {
      return isPinned(Files.readAttributes(file, PosixFileAttributes.class, NOFOLLOW_LINKS));
    } catch (NoSuchFileException e) {
      return false;
    }
  }

  /** The outcome of a conditional delete. */
  enum DeleteOutcome {
    DELETED,
    KEPT,
    ABSENT
  }

  /**
   * Deletes a unit unless any process has pinned it. For a block, this is also safe against a
   * concurrent pin.
   */
  DeleteOutcome deleteUnpinned(DiskCacheEntryId unit) throws IOException {
    if (unit instanceof SliceBlockId id) {
      return isPinned(id) ? DeleteOutcome.KEPT : deleteUnless(id, CacheDirectory::isPinned);
    }
    FileContentVersionId file = (FileContentVersionId) unit;
    WholeFileCopy copy = copies.find(file);
    if (copy != null && copy.isPinned()) {
      return DeleteOutcome.KEPT;
    }
    return copies.delete(file) ? DeleteOutcome.DELETED : DeleteOutcome.ABSENT;
  }

  /**
   * Renames the file to a private name, where it can no longer be pinned, then restores it if
   * {@code keep} matches and deletes it otherwise.
   */
  private DeleteOutcome deleteUnless(SliceBlockId id, Predicate<PosixFileAttributes> keep)
      throws IOException {
    Path path = pathOf(id);
    Path aside = newTemporary(pathOf(shardOf(id)));
    try {
      Files.move(path, aside, ATOMIC_MOVE);
    } catch (NoSuchFileException e) {
      return DeleteOutcome.ABSENT;
    }
    boolean pinned = false;
    boolean deleted = false;
    try {
      PosixFileAttributes attributes =
          Files.readAttributes(aside, PosixFileAttributes.class, NOFOLLOW_LINKS);
      pinned = isPinned(attributes);
      deleted = !keep.test(attributes) && Files.deleteIfExists(aside);
    } finally {
      if (!deleted) {
        restore(id, aside, pinned);
      }
    }
    return deleted ? DeleteOutcome.DELETED : DeleteOutcome.KEPT;
  }

  private void restore(SliceBlockId id, Path aside, boolean pinned) throws IOException {
    try {
      for (int attempt = 0; attempt < RESTORE_ATTEMPTS_MAX; attempt++) {
        try {
          publish(aside, pathOf(id));
          return;
        } catch (FileAlreadyExistsException e) { // rewritten in the meantime
          if (!pinned || pin(id)) {
            return;
          }
        }
      }
    } finally {
      discard(aside);
    }
  }

  /** Deletes the block's file; returns whether it existed. */
  boolean delete(SliceBlockId id) throws IOException {
    return Files.deleteIfExists(pathOf(id));
  }

  /**
   * Returns the time that {@link #saveLastUse} saved; now if there is none or it is in the future.
   */
  long lastUseMillis(long nowMillis) {
    long saved = root.resolve(LAST_USE).toFile().lastModified();
    return saved == 0 ? nowMillis : Math.min(saved, nowMillis);
  }

  void saveLastUse(long millis) throws IOException {
    Path file = root.resolve(LAST_USE);
    FileChannel.open(file, Set.of(CREATE, WRITE), LocalFiles.OWNER_ONLY_FILE).close();
    Files.setLastModifiedTime(file, FileTime.fromMillis(millis));
  }

  /** Tests the disk by writing, syncing, reading and deleting a file. */
  void probe() throws IOException {
    Path file = blocks.resolveSibling("." + writerId + "-probe" + TEMPORARY_SUFFIX);
    try (FileChannel channel =
        FileChannel.open(
            file, Set.of(CREATE, READ, WRITE, DELETE_ON_CLOSE), LocalFiles.OWNER_ONLY_FILE)) {
      channel.write(ByteBuffer.allocate(1), 0);
      channel.force(true);
      channel.read(ByteBuffer.allocate(1), 0);
    }
  }

  /** Lists a directory; returns an empty list if it does not exist. */
  static List<Path> filesOf(Path directory) throws IOException {
    try (DirectoryStream<Path> found = Files.newDirectoryStream(directory)) {
      List<Path> paths = new ArrayList<>();
      found.forEach(paths::add);
      return paths;
    } catch (DirectoryIteratorException e) {
      throw e.getCause();
    } catch (NoSuchFileException e) {
      return List.of();
    }
  }

  static void makeDirectory(Path directory) throws IOException {
    try {
      Files.createDirectory(directory, LocalFiles.OWNER_ONLY_DIRECTORY);
    } catch (FileAlreadyExistsException e) {
      // Another thread or process created it first.
    }
  }
}
