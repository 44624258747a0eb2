package io.curvefs.client.volume;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaClient;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.meta.SpaceClient;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.fault.FaultPoint;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.Discards;
import io.curvefs.proto.PunchHole;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.Reserve;
import io.curvefs.proto.SetAttributes;
import io.curvefs.space.BlockRange;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Implements {@link VolumeMeta} with requests to the mount's metaservers. Thread-safe. */
final class RemoteVolumeMeta implements VolumeMeta {
  /**
   * Maximum ranges per reservation. More would cost readers more than another request costs the
   * writer.
   */
  private static final int RANGES_MAX = 1 << 14;

  /**
   * How long a writer that needs space waits for newly added volumes to open. Short, because other
   * writers queue behind it.
   */
  private static final Duration ADDED_WAIT_MAX = Duration.ofSeconds(5);

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final SpaceClient space;
  private final VolumeDevices devices;

  /**
   * Creates the client.
   *
   * @param devices the volumes; blocks are reserved only on those that are open
   */
  RemoteVolumeMeta(NamespaceClient namespace, VolumeDevices devices) {
    this.namespace = namespace;
    this.meta = namespace.meta();
    this.space = meta.space();
    this.devices = devices;
  }

  @Override
  public ReadReply chunks(InodeId inode, int first, int count) throws RefusedException {
    return meta.chunks(inode, first, count);
  }

  @Override
  public @Nullable Attributes lastSeen(InodeId inode) {
    return namespace.lastSeen(inode);
  }

  @Override
  public Attributes attributes(InodeId inode) throws RefusedException {
    return namespace.freshAttributes(inode);
  }

  @Override
  public List<Integer> volumes() {
    return KnownVolumes.numbersOf(meta.fileSystem());
  }

  @Override
  public String poolSetOf(InodeId inode) throws RefusedException {
    return namespace.poolSetOf(inode);
  }

  @Override
  public int groupOf(InodeId inode) throws RefusedException {
    return space.groupOf(inode).value();
  }

  @Override
  public Granted reserve(InodeId inode, String poolSet, int blocks, int blocksMin, long behind)
      throws RefusedException {
    Reserve.Builder reserve = request(inode, poolSet, blocks, blocksMin, behind);
    Set<Integer> reached = devices.reached();
    try {
      return reserve(reserve);
    } catch (RefusedException e) {
      boolean full = e.refusal() == Refusal.ENOSPC || e.refusal() == Refusal.SPACE_HELD_OPEN;
      if (!full || blocksMin > 1 || !reachesOthersThan(reached)) {
        throw e;
      }
    }
    return reserve(reserve);
  }

  @Override
  public Granted reserveSpare(InodeId inode, String poolSet, long behind) throws RefusedException {
    return reserve(request(inode, poolSet, 1, 1, behind));
  }

  private static Reserve.Builder request(
      InodeId inode, String poolSet, int blocks, int blocksMin, long behind) {
    return Reserve.newBuilder()
        .setInode(inode.value())
        .setBlocks(blocks)
        .setBlocksMin(blocksMin)
        .setBehind(behind)
        .setRangesMax(RANGES_MAX)
        .setPoolSet(poolSet);
  }

  /** Opens any newly added volumes, and returns whether the set of reachable volumes changed. */
  private boolean reachesOthersThan(Set<Integer> before) {
    try {
      devices.openUntried(KnownVolumes.numbersOf(meta.latestFileSystem()), ADDED_WAIT_MAX);
    } catch (RefusedException e) {
      // Continue with the known volumes.
    }
    return !devices.reached().equals(before);
  }

  @Override
  public boolean tellClosed() {
    return space.tellClosed();
  }

  @Override
  public Granted reserveToMove(InodeId inode, int blocks, int rangesMax, long behind)
      throws RefusedException {
    return reserve(
        Reserve.newBuilder()
            .setInode(inode.value())
            .setBlocks(blocks)
            .setBlocksMin(blocks)
            .setBehind(behind)
            .setRangesMax(rangesMax)
            .setMoving(true));
  }

  private Granted reserve(Reserve.Builder reserve) throws RefusedException {
    Set<Integer> reached = devices.reached();
    if (reached.isEmpty()) { // an empty list would mean any volume
      throw new RefusedException(Refusal.BAD_VOLUME, "no volume is reachable from this host");
    }
    SpaceClient.Reserved reserved = space.reserve(reserve.clearVolumes().addAllVolumes(reached));
    FaultPoint.BLOCKS_RESERVED.reached();
    List<BlockRange> ranges =
        reserved.ranges().stream()
            .map(range -> new BlockRange(range.getAddress(), range.getCount()))
            .toList();
    return new Granted(reserved.session(), reserved.number(), ranges, reserved.scarce());
  }

  @Override
  public void giveBack(int group, SessionId session, long numberMax, List<BlockRange> ranges)
      throws RefusedException {
    space.giveBack(
        new GroupId(group),
        session,
        numberMax,
        ranges.stream()
            .map(
                range ->
                    io.curvefs.proto.BlockRange.newBuilder()
                        .setAddress(range.address())
                        .setCount(range.count())
                        .build())
            .toList());
    FaultPoint.BLOCKS_RETURNED.reached();
  }

  @Override
  public void settle() {
    space.settle();
  }

  @Override
  public Attributes commit(
      CommitBlocks.Builder commit, SetAttributes attributes, @Nullable SessionId session)
      throws RefusedException {
    Attributes after = namespace.commit(commit, attributes, session);
    FaultPoint.BLOCKS_COMMITTED.reached();
    return after;
  }

  @Override
  public Attributes punchHole(
      InodeId inode, long first, long count, KnownBlocks.@Nullable Version basedOn)
      throws RefusedException {
    PunchHole.Builder punch =
        PunchHole.newBuilder().setInode(inode.value()).setFirstBlock(first).setCount(count);
    if (basedOn != null) {
      punch.setBasedOn(basedOn.dataVersion());
    }
    Attributes after = namespace.punchHole(punch);
    FaultPoint.HOLE_PUNCHED.reached();
    return after;
  }

  @Override
  public boolean isCurrent(SessionId session) {
    return space.isCurrent(session);
  }

  @Override
  public void requireLocks(InodeId inode) throws RefusedException {
    namespace.locks().requireKept(inode);
  }

  @Override
  public boolean hasSession() {
    return space.hasSession();
  }

  @Override
  public void awaitSession() throws RefusedException {
    space.awaitSession();
  }

  @Override
  public boolean isOver(SessionId session) {
    return space.isOver(session);
  }

  @Override
  public List<Integer> groups() {
    return space.groups().stream().map(GroupId::value).toList();
  }

  @Override
  public Discards discards(int group, List<ByteString> done, int rangesMax)
      throws RefusedException {
    Discards discards = space.discards(new GroupId(group), done, rangesMax);
    if (discards.getHandedCount() > 0) {
      FaultPoint.DISCARDS_HANDED.reached();
    }
    return discards;
  }
}
