package io.curvefs.client.meta.bulk;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.MutationChannel;
import io.curvefs.client.meta.session.MutationResult;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.FileType;
import io.curvefs.proto.GetContents;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.ListDirectory;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Rename;
import io.curvefs.proto.ShareChunks;
import io.curvefs.proto.ShareFiles;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Sends the batched requests of tree jobs. Reads take no leases and bypass the caches, so a large
 * tree evicts nothing. Mutations are applied exactly once. Thread-safe.
 */
public final class BatchClient implements TreeReader {
  /**
   * The entries and bytes that a sender should put in one batch. Other clients' changes wait while
   * a Raft group applies a batch.
   */
  public static final int ENTRIES = 256;

  public static final int BYTES = 512 << 10;

  /** One batch is replicated while the previous one is applied. */
  private static final int IN_FLIGHT_PER_GROUP = 2;

  static final int IDS_PER_REQUEST = 1024;

  private final MetaClient meta;
  private final MutationChannel changes;
  private final BatchNamespace namespace;
  private final Map<RaftGroupId, Semaphore> inFlight = new ConcurrentHashMap<>();

  public BatchClient(MetaClient meta, MutationChannel changes, BatchNamespace namespace) {
    this.meta = meta;
    this.changes = changes;
    this.namespace = namespace;
  }

  /**
   * Creates all entries of a batch, or none. Does not enforce quotas.
   *
   * @return the id of the first entry, which the others follow consecutively; null if there is none
   * @throws ErrorCodeException EEXIST if any name is taken; CHANGED or EXDEV as described for
   *     {@code ReplacedImport}
   */
  @CanIgnoreReturnValue
  public @Nullable InodeId create(CreateBatch batch) throws ErrorCodeException {
    InodeId parent = new InodeId(batch.getParent());
    MutateRequest.Builder request = MutateRequest.newBuilder().setCreateBatch(batch);
    if (batch.getDirectory().hasCtime()) {
      request.setTime(batch.getDirectory().getCtime());
    }
    List<BatchRemover.NamedInode> replaced = replacedBy(batch);
    MutationResult changed = null;
    try {
      changed =
          replaced.isEmpty()
              ? send(parent, request)
              : namespace.removeEntries(parent, replaced, () -> send(parent, request));
      return batch.getEntriesCount() == 0 ? null : new InodeId(changed.reply().getNumber());
    } finally {
      namespace.created(batch, changed);
    }
  }

  private static List<BatchRemover.NamedInode> replacedBy(CreateBatch batch) {
    List<BatchRemover.NamedInode> replaced = new ArrayList<>();
    for (NewEntry entry : batch.getEntriesList()) {
      if (entry.hasReplaces()) {
        Inode.Builder file =
            Inode.newBuilder().setId(entry.getReplaces().getInode()).setType(FileType.REGULAR);
        replaced.add(new BatchRemover.NamedInode(entry.getName(), file.build()));
      }
    }
    return replaced;
  }

  /** Exchanges at least one pair of entries; see {@code SwapEntries}. Does not enforce quotas. */
  public void swap(List<Rename> pairs) throws ErrorCodeException {
    MutateRequest.Builder request = MutateRequest.newBuilder();
    request.getSwapEntriesBuilder().addAllPairs(pairs);
    try {
      send(new InodeId(pairs.get(0).getParent()), request);
    } finally {
      for (Rename pair : pairs) {
        namespace.swapped(new InodeId(pair.getParent()), pair.getName());
        namespace.swapped(new InodeId(pair.getNewParent()), pair.getNewName());
      }
    }
  }

  /**
   * Marks chunks as shared. Ignores deleted files. Sends one request per partition, because a split
   * may separate any two partitions before the request arrives.
   */
  public void share(List<ShareChunks> files) throws ErrorCodeException {
    Map<Integer, ShareFiles.Builder> byPartition = new TreeMap<>();
    for (ShareChunks file : files) {
      byPartition
          .computeIfAbsent(new InodeId(file.getInode()).partition(), p -> ShareFiles.newBuilder())
          .addFiles(file);
    }
    for (ShareFiles.Builder share : byPartition.values()) {
      send(
          new InodeId(share.getFiles(0).getInode()),
          MutateRequest.newBuilder().setShareFiles(share));
    }
  }

  /** Returns a drain of the files' inline blocks for each of their Raft groups. */
  public List<InlineBlockDrain> drains(Collection<InodeId> files) throws ErrorCodeException {
    List<InlineBlockDrain> drains = new ArrayList<>();
    InlineBlockDrain.GroupReader reader = (group, request) -> meta.reads().read(group, request, 0);
    meta.reads()
        .byGroup(files)
        .forEach(
            (group, ids) ->
                drains.add(new InlineBlockDrain(meta.routingSource(), reader, group, ids)));
    return drains;
  }

  /** Sends a batch once its group has few enough in flight. Each wait ends with a request. */
  @CanIgnoreReturnValue
  MutationResult send(InodeId where, MutateRequest.Builder request) throws ErrorCodeException {
    Semaphore permits =
        inFlight.computeIfAbsent(
            meta.groupOf(where), group -> meta.scheduler().newSemaphore(IN_FLIGHT_PER_GROUP, true));
    permits.acquireUninterruptibly();
    try {
      return changes.change(where, request);
    } finally {
      permits.release();
    }
  }

  /**
   * Lists the entries after a name. Those in the directory's group come with their inodes.
   *
   * @throws ErrorCodeException ENOENT if the directory no longer exists
   */
  public ReadReply list(InodeId directory, ByteString after, int max) throws ErrorCodeException {
    ListDirectory.Builder list =
        ListDirectory.newBuilder().setInode(directory.value()).setAfter(after).setLimit(max);
    return meta.reads().read(directory, ReadRequest.newBuilder().setListDirectory(list));
  }

  @Override
  public ReadReply names(InodeId directory, ByteString after, int max) throws ErrorCodeException {
    ListDirectory.Builder list =
        ListDirectory.newBuilder().setInode(directory.value()).setAfter(after).setLimit(max);
    return meta.reads()
        .read(directory, ReadRequest.newBuilder().setListDirectory(list.setNamesOnly(true)));
  }

  @Override
  public List<ByteString> xattrNames(InodeId inode) throws ErrorCodeException {
    return meta.reads().xattrNames(inode);
  }

  @Override
  public ByteString xattr(InodeId inode, ByteString name) throws ErrorCodeException {
    return meta.reads().xattr(inode, name);
  }

  @Override
  public List<InodeContents> contents(Collection<InodeId> ids, boolean xattrs)
      throws ErrorCodeException {
    return contents(ids, xattrs, ReadRequest::newBuilder);
  }

  /** As {@link #contents} with xattrs, after the files' mapped writers have flushed them. */
  public List<InodeContents> flushedContents(Collection<InodeId> ids) throws ErrorCodeException {
    return contents(ids, true, this::flushingRead);
  }

  private List<InodeContents> contents(
      Collection<InodeId> ids, boolean xattrs, Supplier<ReadRequest.Builder> request)
      throws ErrorCodeException {
    ContentsCall call =
        (group, get) -> meta.reads().read(group, request.get().setGetContents(get), 0);
    return meta.retryAfterSplit(() -> contents(meta.reads().byGroup(ids), xattrs, call));
  }

  private ReadRequest.Builder flushingRead() {
    return ReadRequest.newBuilder().setFlushNumber(meta.scheduler().random().nextLong());
  }

  /** Sends one request to the live rows of a group, or to a view of them. */
  @FunctionalInterface
  interface ContentsCall {
    ReadReply send(RaftGroupId group, GetContents.Builder get) throws ErrorCodeException;
  }

  static List<InodeContents> contents(
      Map<RaftGroupId, List<Long>> ids, boolean xattrs, ContentsCall call)
      throws ErrorCodeException {
    List<InodeContents> found = new ArrayList<>();
    for (Map.Entry<RaftGroupId, List<Long>> group : ids.entrySet()) {
      List<Long> left = group.getValue();
      Collections.sort(left);
      while (!left.isEmpty()) {
        List<Long> some = left.subList(0, Math.min(left.size(), IDS_PER_REQUEST));
        GetContents.Builder get = GetContents.newBuilder().addAllIds(some).setXattrs(xattrs);
        ReadReply reply = call.send(group.getKey(), get);
        if (reply.getIdsProcessed() < 1 || reply.getIdsProcessed() > some.size()) {
          throw new ErrorCodeException(
              ErrorCode.EIO,
              reply.getIdsProcessed() + " of " + some.size() + " inodes in the response");
        }
        found.addAll(reply.getContentsList());
        left = left.subList(reply.getIdsProcessed(), left.size());
      }
    }
    return found;
  }
}
