package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.file.object.FileBlockLister.FilePart;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient.EntryWithAttributes;
import io.curvefs.client.meta.namespace.NamespaceClient.PageWithAttributes;
import io.curvefs.client.meta.namespace.UploadWaiter;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.PendingWrite;
import io.curvefs.slice.ChunkLayout;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;

/** A tree in memory; block n of a file is block n of the slice with the inode's number. */
final class FakeTree implements WarmupNamespace {
  static final int PAGE = 100;

  private final Map<Long, Attributes> inodes = new HashMap<>();
  private final Map<Long, TreeMap<String, Long>> directories = new HashMap<>();
  private long next = 1;

  /** Files of a directory that is made up when it is listed; 0: an ordinary one. */
  private final Map<Long, Integer> madeUp = new HashMap<>();

  final AtomicLong filesListed = new AtomicLong();

  /** The thread of each request for a page or for first parts. */
  final List<Thread> requestThreads = new ArrayList<>();

  final AtomicInteger lookups = new AtomicInteger();
  final AtomicInteger partRequests = new AtomicInteger();

  /** Files whose version is another one each time it is asked for. */
  final Map<InodeId, AtomicInteger> restless = new HashMap<>();

  /** Directories whose listing fails so often behind its first page. */
  final Map<InodeId, AtomicInteger> unlistable = new HashMap<>();

  FakeTree() {
    add(0, "", FileType.DIRECTORY, 0, "");
  }

  private static Attributes attributes(
      long id, FileType type, long length, String target, long parent) {
    return attributes(id, type, length, target, parent, length);
  }

  private static Attributes attributes(
      long id, FileType type, long length, String target, long parent, long allocated) {
    return attributes(id, type, length, target, parent, allocated, 0, 0, 0755);
  }

  private static Attributes attributes(
      long id,
      FileType type,
      long length,
      String target,
      long parent,
      long allocated,
      int uid,
      int gid,
      int mode) {
    return new Attributes(
        new InodeId(id),
        type,
        mode,
        uid,
        gid,
        1,
        length,
        0,
        0,
        0,
        0,
        0,
        0,
        0,
        0,
        ByteString.copyFromUtf8(target),
        parent,
        1,
        1,
        0,
        allocated,
        "",
        0,
        InodeExtras.getDefaultInstance(),
        List.of());
  }

  private synchronized InodeId add(
      long parent, String name, FileType type, long length, String target) {
    long id = next++;
    inodes.put(id, attributes(id, type, length, target, parent));
    if (type == FileType.DIRECTORY) {
      directories.put(id, new TreeMap<>());
    }
    if (parent != 0) {
      directories.get(parent).put(name, id);
    }
    return new InodeId(id);
  }

  InodeId directory(InodeId parent, String name) {
    return add(parent.value(), name, FileType.DIRECTORY, 0, "");
  }

  InodeId file(InodeId parent, String name, long length) {
    return add(parent.value(), name, FileType.REGULAR, length, "");
  }

  synchronized InodeId chmod(InodeId id, int uid, int gid, int mode) {
    Attributes old = inodes.get(id.value());
    inodes.put(
        id.value(),
        attributes(id.value(), old.type(), old.length(), "", 1, old.length(), uid, gid, mode));
    return id;
  }

  /** A file that is empty until somebody waits for its upload. */
  synchronized InodeId pendingFile(InodeId parent, String name, long length) {
    InodeId id = file(parent, name, 0);
    Inode.Builder marked =
        Inode.newBuilder()
            .setId(id.value())
            .setType(FileType.REGULAR)
            .addPending(PendingWrite.newBuilder().setLength(length));
    inodes.put(id.value(), Attributes.of(marked.build()));
    return id;
  }

  /** One more name of a file. */
  synchronized void hardLink(InodeId parent, String name, InodeId file) {
    directories.get(parent.value()).put(name, file.value());
  }

  /** A file most of which is a hole. */
  InodeId sparse(InodeId parent, String name, long length, long allocated) {
    InodeId id = file(parent, name, length);
    inodes.put(
        id.value(),
        attributes(id.value(), FileType.REGULAR, length, "", parent.value(), allocated));
    return id;
  }

  InodeId link(InodeId parent, String name, String target) {
    return add(parent.value(), name, FileType.SYMLINK, target.length(), target);
  }

  InodeId other(InodeId parent, String name, FileType type) {
    return add(parent.value(), name, type, 0, "");
  }

  /** A directory of so many files of one block, none of which is kept here. */
  InodeId hugeDirectory(InodeId parent, String name, int files) {
    InodeId id = directory(parent, name);
    madeUp.put(id.value(), files);
    return id;
  }

  synchronized void remove(InodeId parent, String name) {
    inodes.remove(directories.get(parent.value()).remove(name));
  }

  static List<SliceBlockId> blocksOf(InodeId file, long length) {
    List<SliceBlockId> blocks = new ArrayList<>();
    for (long at = 0; at < length; at += ChunkLayout.BLOCK_BYTES) {
      blocks.add(
          new SliceBlockId(
              file.value(), blocks.size(), (int) Math.min(ChunkLayout.BLOCK_BYTES, length - at)));
    }
    return blocks;
  }

  volatile String memcachedNote = "";

  @Override
  public String memcachedNote() {
    return memcachedNote;
  }

  @Override
  public synchronized Attributes root() {
    return inodes.get(1L);
  }

  @Override
  public synchronized Attributes attributes(InodeId inode) {
    return inodes.get(inode.value());
  }

  @Override
  public synchronized Attributes child(InodeId parent, ByteString name) throws ErrorCodeException {
    lookups.incrementAndGet();
    Long child = directories.get(parent.value()).get(name.toStringUtf8());
    if (child == null) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    return inodes.get(child);
  }

  @Override
  public synchronized PageWithAttributes list(InodeId directory, ByteString after)
      throws ErrorCodeException {
    requestThreads.add(Thread.currentThread());
    AtomicInteger failures = unlistable.get(directory);
    if (failures != null && !after.isEmpty() && failures.getAndDecrement() > 0) {
      throw new ErrorCodeException(ErrorCode.TIMED_OUT);
    }
    List<EntryWithAttributes> children = new ArrayList<>();
    Integer made = madeUp.get(directory.value());
    if (made != null) {
      int from = after.isEmpty() ? 0 : Integer.parseInt(after.toStringUtf8().substring(1)) + 1;
      for (int i = from; i < Math.min(made, from + PAGE); i++) {
        children.add(
            new EntryWithAttributes(
                ByteString.copyFromUtf8("f%08d".formatted(i)),
                attributes(1_000_000 + i, FileType.REGULAR, 10, "", 0)));
      }
      filesListed.addAndGet(children.size());
      return new PageWithAttributes(children, from + PAGE >= made);
    }
    TreeMap<String, Long> names = directories.get(directory.value());
    if (names == null) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    for (Map.Entry<String, Long> entry : names.tailMap(after.toStringUtf8(), false).entrySet()) {
      if (children.size() == PAGE) {
        return new PageWithAttributes(children, false);
      }
      children.add(
          new EntryWithAttributes(
              ByteString.copyFromUtf8(entry.getKey()), inodes.get(entry.getValue())));
    }
    return new PageWithAttributes(children, true);
  }

  @Override
  public synchronized List<FilePart> firstParts(Collection<InodeId> files, WarmupShare share) {
    requestThreads.add(Thread.currentThread());
    partRequests.incrementAndGet();
    List<FilePart> parts = new ArrayList<>();
    for (InodeId file : files) {
      if (file.value() >= 1_000_000) {
        parts.add(part(file, 10));
      } else if (inodes.containsKey(file.value()) && attributes(file).pending().isEmpty()) {
        parts.add(part(file, 0, 2, share));
      }
    }
    return parts;
  }

  @Override
  public synchronized void awaitUpload(InodeId file, UploadWaiter.Listener listener)
      throws ErrorCodeException {
    if (!inodes.containsKey(file.value())) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    for (PendingWrite mark : attributes(file).pending()) {
      inodes.put(file.value(), attributes(file.value(), FileType.REGULAR, mark.getLength(), "", 1));
    }
  }

  @Override
  public synchronized FilePart partFrom(InodeId file, int chunk, WarmupShare share) {
    return part(file, chunk, 2, share);
  }

  /** All of a short file. */
  static FilePart part(InodeId file, int length) {
    return new FilePart(file, length, 1, 0, blocksOf(file, length), true, 1);
  }

  private FilePart part(InodeId file, int chunk, int chunks, WarmupShare share) {
    long length = inodes.get(file.value()).length();
    int perChunk = ChunkLayout.CHUNK_BYTES / ChunkLayout.BLOCK_BYTES;
    List<SliceBlockId> some = new ArrayList<>();
    for (SliceBlockId block : blocksOf(file, length)) {
      int of = block.index() / perChunk;
      if (of >= chunk && of < chunk + chunks && share.has(file, of)) {
        some.add(block);
      }
    }
    long rest =
        Math.min(
            length - (long) chunk * ChunkLayout.CHUNK_BYTES,
            (long) chunks * ChunkLayout.CHUNK_BYTES);
    AtomicInteger version = restless.get(file);
    return new FilePart(
        file,
        length,
        version == null ? 1 : version.incrementAndGet(),
        (long) chunk * ChunkLayout.CHUNK_BYTES,
        some,
        rest > 0 && some.stream().mapToLong(SliceBlockId::length).sum() == rest,
        chunk + chunks);
  }
}
