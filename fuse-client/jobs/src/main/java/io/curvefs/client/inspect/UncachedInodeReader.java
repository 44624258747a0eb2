package io.curvefs.client.inspect;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.bulk.InlineBlockDrain;
import io.curvefs.client.meta.session.RoutingSource;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.GetChunks;
import io.curvefs.proto.GetFiles;
import io.curvefs.proto.GetInodes;
import io.curvefs.proto.GetShared;
import io.curvefs.proto.GetUsage;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Lookup;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.ScannedChunk;
import io.curvefs.proto.Slice;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ReferencedObjectSet;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Function;

/**
 * Reads current inodes, directory entries and chunks, without caching. Follows splits of Raft
 * groups, so that no result is missing or repeated. Thread-safe.
 */
public class UncachedInodeReader {

  private static final int INODES_PER_REQUEST = 1000;
  private static final int CHUNKS_PER_REQUEST = 64;
  private static final int SLICES_PER_REQUEST = 5000;

  /** The number of groups with a page request in flight. */
  private static final int GROUPS_AT_ONCE = 8;

  private final MetadataConnection reader;
  private final RoutingSource routing;

  public UncachedInodeReader(MetadataConnection reader) {
    this.reader = reader;
    this.routing = new RoutingSource(reader::routing, reader::latestRouting);
  }

  @FunctionalInterface
  public interface ResultVisitor<T> {
    void visit(T each) throws IOException;
  }

  public MetadataConnection reader() {
    return reader;
  }

  protected RoutingSource routingSource() {
    return routing;
  }

  public FileSystem fileSystem() {
    return reader.routing().getFileSystem();
  }

  /** Returns the data groups of the file system. */
  public List<Integer> groups() {
    return fileSystem().getPartitionGroupsList().stream().distinct().sorted().toList();
  }

  /**
   * Returns the Raft group that stores an inode.
   *
   * @throws ErrorCodeException ENOENT if no inode can have that number
   */
  public int groupOf(InodeId inode) throws IOException {
    if (inode.partition() >= fileSystem().getPartitionGroupsCount()
        && inode.partition() >= reader.latestRouting().getFileSystem().getPartitionGroupsCount()) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    return fileSystem().getPartitionGroups(inode.partition());
  }

  /**
   * Waits for a response.
   *
   * @throws ErrorCodeException if the request was rejected
   */
  ReadReply await(CompletableFuture<ReadReply> answer) throws IOException {
    try {
      return reader.scheduler().join(answer);
    } catch (CompletionException e) {
      if (!(e.getCause() instanceof ErrorCodeException refused)) {
        throw e;
      }
      throw refused;
    }
  }

  ReadReply read(InodeId where, ReadRequest.Builder request) throws IOException {
    return routing.retryAfterSplit(() -> await(reader.read(groupOf(where), request)));
  }

  /**
   * Sends a request to all groups, and returns the responses by group. After a split it asks all
   * groups again, so the responses cover each partition exactly once.
   */
  public Map<Integer, ReadReply> readAll(ReadRequest.Builder request) throws IOException {
    return routing.retryAfterSplit(() -> readKnownGroups(request));
  }

  private Map<Integer, ReadReply> readKnownGroups(ReadRequest.Builder request) throws IOException {
    Map<Integer, CompletableFuture<ReadReply>> inFlight = new TreeMap<>();
    groups().forEach(group -> inFlight.put(group, reader.read(group, request.clone())));
    Map<Integer, ReadReply> answers = new TreeMap<>();
    for (Map.Entry<Integer, CompletableFuture<ReadReply>> each : inFlight.entrySet()) {
      answers.put(each.getKey(), await(each.getValue()));
    }
    return answers;
  }

  /** Returns the number of inodes in the file system. */
  public long count() throws IOException {
    return readAll(ReadRequest.newBuilder().setGetUsage(GetUsage.getDefaultInstance()))
        .values()
        .stream()
        .mapToLong(ReadReply::getUsedInodes)
        .sum();
  }

  private record Cursor(int group, ByteString after) {}

  private record PendingPage(Cursor cursor, CompletableFuture<ReadReply> page) {}

  /**
   * Visits all pages of a scan, in order within each group. The successors of a group that is split
   * continue after its last page.
   *
   * @param request builds the request for the page after a cursor
   */
  public void scan(
      List<Integer> groups,
      Function<ByteString, ReadRequest.Builder> request,
      ResultVisitor<ReadReply> visitor)
      throws IOException {
    Deque<Cursor> waiting = new ArrayDeque<>();
    groups.forEach(group -> waiting.add(new Cursor(group, ByteString.EMPTY)));
    Function<Cursor, PendingPage> send =
        next -> new PendingPage(next, reader.read(next.group, request.apply(next.after)));
    Deque<PendingPage> inFlight = new ArrayDeque<>();
    while (!waiting.isEmpty() || !inFlight.isEmpty()) {
      while (!waiting.isEmpty() && inFlight.size() < GROUPS_AT_ONCE) {
        inFlight.add(send.apply(waiting.remove()));
      }
      PendingPage first = inFlight.remove();
      Cursor cursor = first.cursor;
      ReadReply page;
      try {
        page = await(first.page);
      } catch (ErrorCodeException e) {
        routing
            .successorsAfter(e, new RaftGroupId(cursor.group))
            .forEach(group -> waiting.add(new Cursor(group.value(), cursor.after)));
        continue;
      }
      if (!page.getScanAfter().isEmpty()) {
        inFlight.add(send.apply(new Cursor(cursor.group, page.getScanAfter())));
      }
      visitor.visit(page);
    }
  }

  /** Visits all chunks, or all garbage, of all groups. */
  public void scan(ScanChunks.Builder scan, ResultVisitor<ReadReply> visitor) throws IOException {
    scan(
        groups(),
        after -> ReadRequest.newBuilder().setScanChunks(scan.clone().setAfter(after)),
        visitor);
  }

  /** Like {@link #scan(ScanChunks.Builder, ResultVisitor)}, and reports the rows read. */
  public void scan(
      ScanChunks.Builder scan, TaskProgressListener progress, ResultVisitor<ReadReply> visitor)
      throws IOException {
    long total = count();
    long[] seen = {0};
    scan(
        scan,
        page -> {
          visitor.visit(page);
          seen[0] += page.getRowsScanned();
          progress.show("reading metadata", seen[0], total);
        });
  }

  /**
   * Reads an inode.
   *
   * @throws ErrorCodeException ENOENT if it does not exist
   */
  public Inode inode(InodeId id) throws IOException {
    List<Inode> found = inodes(List.of(id.value()));
    if (found.isEmpty()) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    return found.get(0);
  }

  /** Returns the given inodes that exist, in any order. */
  public List<Inode> inodes(Collection<Long> ids) throws IOException {
    return routing.retryAfterSplit(() -> inodesByGroup(ids));
  }

  private List<Inode> inodesByGroup(Collection<Long> ids) throws IOException {
    List<Inode> found = new ArrayList<>();
    for (Map.Entry<Integer, List<Long>> group : byGroup(ids).entrySet()) {
      List<Long> all = group.getValue();
      for (int at = 0; at < all.size(); at += INODES_PER_REQUEST) {
        GetInodes.Builder get =
            GetInodes.newBuilder()
                .addAllIds(all.subList(at, Math.min(all.size(), at + INODES_PER_REQUEST)));
        found.addAll(
            await(reader.read(group.getKey(), ReadRequest.newBuilder().setGetInodes(get)))
                .getInodesList());
      }
    }
    return found;
  }

  private Map<Integer, List<Long>> byGroup(Collection<Long> ids) throws IOException {
    Map<Integer, List<Long>> byGroup = new TreeMap<>();
    for (long id : ids) {
      byGroup.computeIfAbsent(groupOf(new InodeId(id)), group -> new ArrayList<>()).add(id);
    }
    return byGroup;
  }

  /**
   * Resolves a path from the root, without following symbolic links.
   *
   * @throws ErrorCodeException ENOENT, ENOTDIR or ESTALE
   */
  public Inode find(ByteString path) throws IOException {
    InodeId at = InodeId.ROOT;
    for (ByteString name : FileNameCodec.names(path)) {
      Lookup.Builder lookup = Lookup.newBuilder().setParent(at.value()).setName(name);
      at = new InodeId(read(at, ReadRequest.newBuilder().setLookup(lookup)).getDentry().getChild());
    }
    return inode(at);
  }

  /** Returns the chunks in a range, without holes; empty if the file no longer exists. */
  public List<IndexedChunk> chunks(InodeId file, int first, int count) throws IOException {
    GetChunks.Builder get =
        GetChunks.newBuilder().setInode(file.value()).setFirst(first).setCount(count);
    try {
      return read(file, ReadRequest.newBuilder().setGetChunks(get)).getChunksList();
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      return List.of();
    }
  }

  /** Visits a file's chunks in order, skipping holes. */
  public void chunks(Inode file, ResultVisitor<IndexedChunk> visitor) throws IOException {
    if (file.getType() == FileType.REGULAR) {
      scan(
          List.of(groupOf(new InodeId(file.getId()))),
          after ->
              ReadRequest.newBuilder()
                  .setScanChunks(ScanChunks.newBuilder().setInode(file.getId()).setAfter(after)),
          page -> {
            for (ScannedChunk each : page.getScannedList()) {
              if (each.getHolder() != ScannedChunk.Holder.DELETED) {
                visitor.visit(
                    IndexedChunk.newBuilder()
                        .setIndex(each.getIndex())
                        .setChunk(each.getChunk())
                        .build());
              }
            }
          });
    }
  }

  @FunctionalInterface
  public interface ChunkVisitor {
    void visit(InodeId file, IndexedChunk chunk) throws IOException;
  }

  /** Visits the chunks of many files. Small files are batched, up to 1000 per request. */
  public void chunks(List<Inode> files, ChunkVisitor visitor) throws IOException {
    List<Long> together = new ArrayList<>();
    for (Inode file : files) {
      if (ChunkLayout.chunkCount(file.getLength()) > CHUNKS_PER_REQUEST) {
        chunks(file, chunk -> visitor.visit(new InodeId(file.getId()), chunk));
      } else {
        together.add(file.getId());
      }
    }
    for (List<Long> all : byGroup(together).values()) {
      for (int at = 0; at < all.size(); ) {
        List<Long> some = all.subList(at, Math.min(all.size(), at + INODES_PER_REQUEST));
        ReadReply reply = routing.retryAfterSplit(() -> leadingFiles(some));
        for (FileChunks file : reply.getFilesList()) {
          for (IndexedChunk chunk : file.getChunksList()) {
            visitor.visit(new InodeId(file.getInode().getId()), chunk);
          }
        }
        at += Math.max(1, reply.getIdsProcessed());
      }
    }
  }

  /** Reads the files up to the first one that a split has put in another group. */
  private ReadReply leadingFiles(List<Long> ids) throws IOException {
    int group = groupOf(new InodeId(ids.get(0)));
    int count = 1;
    while (count < ids.size() && groupOf(new InodeId(ids.get(count))) == group) {
      count++;
    }
    GetFiles.Builder get =
        GetFiles.newBuilder().addAllIds(ids.subList(0, count)).setChunks(CHUNKS_PER_REQUEST);
    return await(reader.read(group, ReadRequest.newBuilder().setGetFiles(get)));
  }

  /**
   * Whether another file references an object of a file's extents, be it in a snapshot, in the
   * trash or removed but open. Only for chunks that are marked as shared. A concurrent clone may be
   * missed, so nothing may be deleted on this basis.
   */
  public boolean isSharedWithOthers(InodeId file, List<Extent> extents) throws IOException {
    List<Slice> slices = ReferencedObjectSet.of(extents).toSlices();
    for (int at = 0; at < slices.size(); at += SLICES_PER_REQUEST) {
      GetShared.Builder get =
          GetShared.newBuilder()
              .setExceptInode(file.value())
              .addAllSlices(slices.subList(at, Math.min(slices.size(), at + SLICES_PER_REQUEST)));
      if (readAll(ReadRequest.newBuilder().setGetShared(get)).values().stream()
          .anyMatch(reply -> reply.getSlicesCount() > 0)) {
        return true;
      }
    }
    return false;
  }

  /** Waits until the current inline blocks of a file are uploaded. */
  public void awaitUploads(InodeId file) throws IOException {
    awaitUploads(groupOf(file), List.of(file.value()));
  }

  protected void awaitUploads(int group, List<Long> inodes) throws IOException {
    new InlineBlockDrain(
            routingSource(),
            (each, request) -> send(each.value(), request),
            new RaftGroupId(group),
            inodes)
        .await();
  }

  protected ReadReply send(int group, ReadRequest.Builder request) throws ErrorCodeException {
    return RpcFutures.await(reader.scheduler(), reader.read(group, request));
  }
}
