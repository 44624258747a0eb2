package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.file.OtherWrites;
import io.curvefs.client.file.StrandedWrites;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.Discard;
import io.curvefs.proto.Discards;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.FileType;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.FileSpans;
import io.curvefs.space.BlockRange;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/** Metaservers in memory: one group, one volume, space in a row. Thread-safe. */
class FakeVolumeMeta implements VolumeMetadataClient {
  static final long VOLUME = 1L << 48;

  @GuardedBy("this")
  private final Map<InodeId, Inode.Builder> inodes = new HashMap<>();

  @GuardedBy("this")
  private final Map<InodeId, BlockRunMap> blocks = new HashMap<>();

  @GuardedBy("this")
  private final Map<Long, Reservation> reserved = new TreeMap<>();

  private record Reservation(SessionId session, long number) {}

  /** Number of the last one. */
  @GuardedBy("this")
  private long grants;

  @GuardedBy("this")
  private final Set<Long> givenBack = new HashSet<>();

  @GuardedBy("this")
  private final List<String> requests = new ArrayList<>();

  @GuardedBy("this")
  private final List<Discard> offered = new ArrayList<>();

  @GuardedBy("this")
  private final List<ByteString> done = new ArrayList<>();

  @GuardedBy("this")
  private SessionId session = new SessionId(1);

  @GuardedBy("this")
  private long next = 1;

  /** Of the last request for blocks to move to. */
  volatile long movedBehind = -1;

  /** A test changes it to simulate a restore of the metadata. */
  volatile long history;

  /** Whether removed files are held open, and closed here all the time. */
  volatile boolean closes;

  /** Whether files may be open. */
  volatile boolean open;

  /** Runs before a move is committed. */
  volatile Runnable beforeMoved = () -> {};

  /** Whether what is committed is, and nobody hears of it. */
  volatile boolean losesAnswers;

  /** Whether a commit times out, and waits for {@link #applyDelayedCommit}. */
  volatile boolean delaysCommits;

  private volatile CommitBlocks.Builder delayed;

  /** Runs before a hole is made, or anything committed. */
  volatile Runnable beforeChange = () -> {};

  private volatile long last;

  /** Whether the lease of the session may have run out: no beat is answered. */
  volatile boolean silent;

  /** Who needs a session while there is none waits for this; null: is refused at once. */
  volatile @Nullable CountDownLatch answer;

  /** So many do. */
  final AtomicInteger waiting = new AtomicInteger();

  /** Whether blocks may come free soon. */
  volatile boolean rests;

  /** Whether nobody gets more blocks than are needed. */
  volatile boolean scarce;

  /** Runs while chunks are asked for, behind the answer's moment. */
  volatile Runnable whileAnswering = () -> {};

  /** Runs before space is looked for. */
  volatile Runnable whileReserving = () -> {};

  /** Runs while blocks to discard are handed out. */
  volatile Runnable whileHanding = () -> {};

  FakeVolumeMeta(long blocks) {
    this.last = blocks;
  }

  /** There are more blocks from now on. */
  void grow(long blocks) {
    last += blocks;
  }

  /** Blocks from this address on are free again, and the next to be reserved. */
  synchronized void reuse(long address) {
    next = address - VOLUME;
  }

  synchronized void create(InodeId inode) {
    inodes.put(
        inode, Inode.newBuilder().setId(inode.value()).setType(FileType.REGULAR).setDataVersion(1));
    blocks.put(inode, new BlockRunMap());
  }

  /** What another mount does. */
  synchronized void truncate(InodeId inode, long length) {
    Inode.Builder file = inodes.get(inode);
    if (length < file.getLength()) {
      blocks.get(inode).remove((length + 4095) / 4096, 1L << 40);
    }
    file.setLength(length).setDataVersion(file.getDataVersion() + 1);
  }

  /** A lease ends, and there is a new session. */
  synchronized void loseSession() {
    session = new SessionId(session.value() + 1);
  }

  synchronized List<String> takeRequests() {
    List<String> taken = List.copyOf(requests);
    requests.clear();
    return taken;
  }

  synchronized int reservedBlocks() {
    return reserved.size();
  }

  synchronized List<BlockRun> blocksOf(InodeId inode) {
    return blocks.get(inode).all();
  }

  synchronized void offer(Discard discard) {
    offered.add(discard);
  }

  synchronized List<ByteString> done() {
    return List.copyOf(done);
  }

  @Override
  public ReadReply chunks(InodeId inode, int first, int count) {
    ReadReply.Builder reply = ReadReply.newBuilder();
    synchronized (this) {
      requests.add("CHUNKS");
      reply.addInodes(inodes.get(inode));
      for (int index = first; index < first + count; index++) {
        Chunk.Builder chunk = Chunk.newBuilder();
        long begin = (long) index * BlockMapCache.CHUNK_BLOCKS;
        for (BlockRun run : blocks.get(inode).within(begin, begin + BlockMapCache.CHUNK_BLOCKS)) {
          if (!run.isHole()) {
            chunk.addBlocks(
                BlockExtent.newBuilder()
                    .setChunkBlock((int) (run.fileBlock() - begin))
                    .setCount(run.count())
                    .setAddress(run.address()));
          }
        }
        reply.addChunks(IndexedChunk.newBuilder().setIndex(index).setChunk(chunk));
      }
    }
    whileAnswering.run();
    return reply.build();
  }

  @Override
  public @Nullable Attributes lastSeen(InodeId inode) {
    return null;
  }

  @Override
  public synchronized Attributes attributes(InodeId inode) {
    return Attributes.of(inodes.get(inode).build());
  }

  /** The bytes that {@link #versionIfUntouched} takes as changed by every later version. */
  volatile FileSpan changedByOthers = FileSpans.ALL;

  @Override
  public OptionalLong versionIfUntouched(InodeId inode, StrandedWrites writes) {
    long now = attributes(inode).dataVersion();
    boolean isUntouched =
        now <= writes.version()
            || writes.spans().stream().noneMatch(span -> FileSpans.overlap(span, changedByOthers));
    return isUntouched ? OptionalLong.of(now) : OptionalLong.empty();
  }

  @Override
  public OtherWrites otherWrites(InodeId inode, StrandedWrites writes) {
    return versionIfUntouched(inode, writes).isPresent() ? OtherWrites.NONE : OtherWrites.RECORDED;
  }

  @Override
  public int groupOf(InodeId inode) {
    return 1;
  }

  @Override
  public Set<Integer> avoidedVolumes() {
    return Set.of();
  }

  @Override
  public List<Integer> volumes() {
    return List.of(1);
  }

  @Override
  public String poolSetOf(InodeId inode) {
    return "default";
  }

  @Override
  public boolean reportClosedFiles() {
    return closes;
  }

  @Override
  public synchronized BlockGrant reserve(
      InodeId inode, String poolSet, int wanted, int wantedMin, long behind, int runBlocks)
      throws ErrorCodeException {
    requests.add("RESERVE");
    whileReserving.run();
    awaitSession();
    int count = (int) Math.min(scarce ? wantedMin : wanted, last - next + 1);
    if (count < wantedMin) {
      throw new ErrorCodeException(
          rests
              ? ErrorCode.SPACE_QUARANTINED
              : closes ? ErrorCode.SPACE_HELD_OPEN : ErrorCode.ENOSPC);
    }
    if (count == 0) {
      return new BlockGrant(session, ++grants, List.of(), true);
    }
    BlockRange range = new BlockRange(VOLUME | next, count);
    next += count;
    Reservation reservation = new Reservation(session, ++grants);
    for (long at = range.address(); at < range.address() + count; at++) {
      reserved.put(at, reservation);
      givenBack.remove(at);
    }
    return new BlockGrant(session, reservation.number, List.of(range), scarce);
  }

  @Override
  public BlockGrant reserveSpare(InodeId inode, String poolSet, int wanted, long behind)
      throws ErrorCodeException {
    return reserve(inode, poolSet, wanted, 1, behind, 0);
  }

  @Override
  public synchronized BlockGrant reserveToMove(
      InodeId inode, int wanted, int rangesMax, long behind) throws ErrorCodeException {
    movedBehind = behind;
    if (open) {
      throw new ErrorCodeException(ErrorCode.EBUSY);
    }
    return reserve(inode, "default", wanted, wanted, behind, 0);
  }

  @Override
  public synchronized void releaseBlocks(
      int group, SessionId owner, long numberMax, List<BlockRange> ranges) {
    requests.add("GIVE_BACK");
    for (BlockRange range : ranges) {
      for (long at = range.address(); at < range.address() + range.count(); at++) {
        Reservation held = reserved.get(at);
        if (held != null && held.session.equals(owner) && held.number <= numberMax) {
          reserved.remove(at);
          if (!givenBack.add(at)) {
            throw new IllegalStateException("block " + at + " came back twice");
          }
        }
      }
    }
  }

  @Override
  public void resolveInDoubtRequests() {}

  @Override
  public Attributes commit(
      CommitBlocks.Builder commit, SetAttributes attributes, @Nullable SessionId owner)
      throws ErrorCodeException {
    if (commit.getMoved()) {
      beforeMoved.run();
    }
    beforeChange.run();
    if (delaysCommits) {
      delayed = commit;
      throw new ErrorCodeException(ErrorCode.TIMED_OUT);
    }
    Attributes after = committed(commit, owner);
    if (losesAnswers) {
      throw new ErrorCodeException(ErrorCode.TIMED_OUT);
    }
    return after;
  }

  void applyDelayedCommit() throws ErrorCodeException {
    var unused = committed(delayed, null);
  }

  private synchronized Attributes committed(CommitBlocks.Builder commit, @Nullable SessionId owner)
      throws ErrorCodeException {
    requests.add("COMMIT");
    InodeId inode = new InodeId(commit.getInode());
    Inode.Builder file = inodes.get(inode);
    if (owner != null && !owner.equals(session)) {
      throw new ErrorCodeException(ErrorCode.EIO);
    }
    if (commit.hasBasedOn() && commit.getBasedOn() != file.getDataVersion()) {
      throw new ErrorCodeException(ErrorCode.CHANGED);
    }
    for (ChunkBlocks chunk : commit.getChunksList()) {
      for (BlockExtent extent : chunk.getBlocksList()) {
        for (long at = extent.getAddress(); at < extent.getAddress() + extent.getCount(); at++) {
          Reservation held = reserved.remove(at);
          if (held == null || !held.session.equals(session)) {
            throw new ErrorCodeException(ErrorCode.NOT_RESERVED);
          }
        }
        blocks
            .get(inode)
            .put(
                new BlockRun(
                    (long) chunk.getIndex() * BlockMapCache.CHUNK_BLOCKS + extent.getChunkBlock(),
                    extent.getCount(),
                    extent.getAddress()));
      }
    }
    file.setLength(Math.max(file.getLength(), commit.getLength()))
        .setDataVersion(file.getDataVersion() + 1);
    return Attributes.of(file.build());
  }

  @Override
  public Attributes punchHole(
      InodeId inode, long first, long count, BlockMapCache.@Nullable FileVersion basedOn)
      throws ErrorCodeException {
    beforeChange.run();
    return punched(inode, first, count, basedOn);
  }

  private synchronized Attributes punched(
      InodeId inode, long first, long count, BlockMapCache.@Nullable FileVersion basedOn)
      throws ErrorCodeException {
    requests.add("PUNCH");
    Inode.Builder file = inodes.get(inode);
    if (basedOn != null && basedOn.dataVersion() != file.getDataVersion()) {
      throw new ErrorCodeException(ErrorCode.CHANGED);
    }
    blocks.get(inode).remove(first, first + count);
    return Attributes.of(file.setDataVersion(file.getDataVersion() + 1).build());
  }

  @Override
  public synchronized boolean isCurrent(SessionId owner) {
    return owner.equals(session) && !silent;
  }

  @Override
  public synchronized int latestSession() {
    return session.value();
  }

  @Override
  public boolean hasSession() {
    return !silent;
  }

  @Override
  public void awaitSession() throws ErrorCodeException {
    CountDownLatch until = answer;
    if (silent && until != null) {
      waiting.incrementAndGet();
      try {
        until.await();
      } catch (InterruptedException e) {
        throw new ErrorCodeException(ErrorCode.EINTR);
      }
      waiting.decrementAndGet();
    }
    if (silent) {
      throw new ErrorCodeException(ErrorCode.BUSY);
    }
  }

  @Override
  public synchronized boolean hasEnded(SessionId owner) {
    return !owner.equals(session);
  }

  @Override
  public void recordReuse(int group) {}

  @Override
  public List<Integer> groups() {
    return List.of(1);
  }

  @Override
  public synchronized Discards discards(int group, List<ByteString> finished, int rangesMax) {
    whileHanding.run();
    requests.add("DISCARDS");
    done.addAll(finished);
    List<Discard> handed = offered.subList(0, Math.min(rangesMax, offered.size()));
    Discards answer =
        Discards.newBuilder().addAllAssigned(handed).setHasQuarantined(!offered.isEmpty()).build();
    handed.clear();
    return answer;
  }

  @Override
  public void requireLocks(InodeId inode) {}

  @Override
  public long recentDataVersion(InodeId inode) {
    return attributes(inode).dataVersion();
  }

  @Override
  public long history() {
    return history;
  }

  @Override
  public long currentDataVersion(InodeId inode) {
    return attributes(inode).dataVersion();
  }
}
