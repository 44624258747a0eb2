package io.curvefs.client.file.volume;

import com.google.protobuf.ByteString;
import io.curvefs.client.file.OtherWrites;
import io.curvefs.client.file.StrandedWrites;
import io.curvefs.client.file.cached.VolumeFileVersion;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.BlockReservationClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.Discards;
import io.curvefs.proto.PunchHole;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.Reserve;
import io.curvefs.proto.ReturnBlocks;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Volume;
import io.curvefs.runtime.fault.CrashPoint;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeNumber;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Implements {@link VolumeMetadataClient} with requests to the mount's metaservers. Thread-safe.
 */
final class RpcVolumeMetadataClient implements VolumeMetadataClient {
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
  private final BlockReservationClient space;
  private final VolumeDevices devices;
  private final InheritedReservations inherited;
  private final WriteIntentKeeper keeper;
  final ReuseRecorder reuse;

  /**
   * @param devices the volumes; blocks are reserved only on those that are open
   */
  RpcVolumeMetadataClient(
      NamespaceClient namespace, MetaClient meta, VolumeDevices devices, WriteIntentKeeper keeper) {
    this.keeper = keeper;
    this.reuse = keeper.reuse();
    this.namespace = namespace;
    this.meta = meta;
    this.space = meta.space();
    this.devices = devices;
    this.inherited = new InheritedReservations(meta.state());
  }

  @Override
  public ReadReply chunks(InodeId inode, int first, int count) throws ErrorCodeException {
    return namespace.chunks(inode, first, count);
  }

  @Override
  public @Nullable Attributes lastSeen(InodeId inode) {
    return namespace.lastCached(inode);
  }

  @Override
  public Attributes attributes(InodeId inode) throws ErrorCodeException {
    return namespace.freshAttributes(inode);
  }

  @Override
  public OtherWrites otherWrites(InodeId inode, StrandedWrites writes) throws ErrorCodeException {
    return writes.otherWrites(meta, inode);
  }

  @Override
  public OptionalLong versionIfUntouched(InodeId inode, StrandedWrites writes)
      throws ErrorCodeException {
    return writes.versionIfUntouched(meta, inode);
  }

  @Override
  public long currentDataVersion(InodeId inode) throws ErrorCodeException {
    Attributes leased = namespace.leasedAttributes(inode);
    // A file without a name loses its blocks under the same version.
    return (leased != null && leased.nlink() > 0 ? leased : attributes(inode)).dataVersion();
  }

  @Override
  public long recentDataVersion(InodeId inode) throws ErrorCodeException {
    Attributes leased = namespace.leasedAttributes(inode);
    return (leased != null ? leased : namespace.attributes(inode)).dataVersion();
  }

  @Override
  public long history() {
    return VolumeFileVersion.historyOf(meta.fileSystem());
  }

  @Override
  public List<Integer> volumes() {
    return RegisteredVolumeOpener.numbersOf(meta.fileSystem());
  }

  @Override
  public Set<Integer> avoidedVolumes() {
    Set<Integer> failed = devices.failedVolumes();
    if (failed.isEmpty()) {
      return failed;
    }
    Set<Integer> open = devices.reachableVolumes();
    List<Volume> all = meta.fileSystem().getVolumeStorage().getVolumesList();
    Set<String> workingPoolSets =
        all.stream()
            .filter(one -> open.contains(one.getNumber()) && !failed.contains(one.getNumber()))
            .map(Volume::getPoolSet)
            .collect(Collectors.toSet());
    return all.stream()
        .filter(
            one -> failed.contains(one.getNumber()) && workingPoolSets.contains(one.getPoolSet()))
        .map(Volume::getNumber)
        .collect(Collectors.toSet());
  }

  private Set<Integer> usableVolumes() {
    Set<Integer> usable = new TreeSet<>(devices.reachableVolumes());
    usable.removeAll(avoidedVolumes());
    return usable;
  }

  @Override
  public String poolSetOf(InodeId inode) throws ErrorCodeException {
    return namespace.poolSetOf(inode);
  }

  @Override
  public int groupOf(InodeId inode) throws ErrorCodeException {
    return meta.groupOf(inode).value();
  }

  @Override
  public BlockGrant reserve(
      InodeId inode, String poolSet, int blocks, int blocksMin, long afterAddress, int runBlocks)
      throws ErrorCodeException {
    Reserve.Builder reserve =
        request(inode, poolSet, blocks, blocksMin, afterAddress).setRunBlocks(runBlocks);
    Set<Integer> reached = usableVolumes();
    try {
      return reserve(reserve);
    } catch (ErrorCodeException e) {
      boolean full =
          e.errorCode() == ErrorCode.ENOSPC || e.errorCode() == ErrorCode.SPACE_HELD_OPEN;
      if (full && blocksMin == 1) {
        keeper.onOutOfSpace();
      }
      if (!full || blocksMin > 1 || !findMoreVolumes(reached)) {
        throw e;
      }
    }
    return reserve(reserve);
  }

  @Override
  public BlockGrant reserveSpare(InodeId inode, String poolSet, int blocks, long afterAddress)
      throws ErrorCodeException {
    return reserve(request(inode, poolSet, blocks, 1, afterAddress));
  }

  private static Reserve.Builder request(
      InodeId inode, String poolSet, int blocks, int blocksMin, long afterAddress) {
    return Reserve.newBuilder()
        .setInode(inode.value())
        .setBlocks(blocks)
        .setBlocksMin(blocksMin)
        .setAfterAddress(afterAddress)
        .setRangesMax(RANGES_MAX)
        .setPoolSet(poolSet);
  }

  /**
   * Opens any newly added volumes and gives the failed ones another try. Returns whether the set of
   * usable volumes changed.
   */
  private boolean findMoreVolumes(Set<Integer> before) {
    devices.forgetFailures();
    try {
      devices.openUntried(
          RegisteredVolumeOpener.numbersOf(meta.latestFileSystem()), ADDED_WAIT_MAX);
    } catch (ErrorCodeException e) {
      // Continue with the known volumes.
    }
    return !usableVolumes().equals(before);
  }

  @Override
  public boolean reportClosedFiles() {
    return space.reportCloses();
  }

  @Override
  public BlockGrant reserveToMove(InodeId inode, int blocks, int rangesMax, long afterAddress)
      throws ErrorCodeException {
    return reserve(
        request(inode, "", blocks, blocks, afterAddress).setRangesMax(rangesMax).setMoving(true));
  }

  private BlockGrant reserve(Reserve.Builder reserve) throws ErrorCodeException {
    Set<Integer> reached = usableVolumes();
    if (reached.isEmpty()) { // an empty list would mean any volume
      throw new ErrorCodeException(ErrorCode.BAD_VOLUME, "no volume is reachable from this host");
    }
    int group = groupOf(new InodeId(reserve.getInode()));
    BlockGrant grant = null;
    inherited.beginRequest(group);
    try {
      grant =
          keeper
              .intents()
              .reserve(group, reserve.clearVolumes().addAllVolumes(reached), this::send);
      return grant;
    } finally {
      inherited.endRequest(group, grant);
    }
  }

  private BlockGrant send(Reserve.Builder reserve) throws ErrorCodeException {
    RaftGroupId group = meta.groupOf(new InodeId(reserve.getInode()));
    reuse.awaitFork(group);
    BlockReservationClient.ReserveResult reserved = space.reserve(reserve);
    CrashPoint.BLOCKS_RESERVED.reached();
    reuse.awaitFork(group); // the request may have outlasted a restore
    List<BlockRange> ranges =
        reserved.ranges().stream()
            .map(range -> new BlockRange(range.getAddress(), range.getCount()))
            .toList();
    return new BlockGrant(reserved.session(), reserved.number(), ranges, reserved.scarce());
  }

  @Override
  public void releaseBlocks(int group, SessionId session, long numberMax, List<BlockRange> ranges)
      throws ErrorCodeException {
    keeper.intents().forget(group, ranges);
    release(group, session, numberMax, ranges, keeper.intents().mayReach(ranges));
  }

  private void release(
      int group, SessionId session, long numberMax, List<BlockRange> ranges, boolean quarantine)
      throws ErrorCodeException {
    ReturnBlocks.Builder blocks =
        ReturnBlocks.newBuilder().setNumberMax(numberMax).setQuarantine(quarantine);
    ranges.forEach(
        range -> blocks.addRangesBuilder().setAddress(range.address()).setCount(range.count()));
    space.returnBlocks(new RaftGroupId(group), session, blocks);
    CrashPoint.BLOCKS_RETURNED.reached();
  }

  /** Returns the blocks of earlier workers. */
  void releaseInheritedBlocks() {
    if (hasSession()) {
      inherited.releaseDue(
          (group, session, numberMax) -> release(group, session, numberMax, allBlocks(), true));
    }
  }

  /** The metaserver skips the blocks that the session has not reserved. */
  private List<BlockRange> allBlocks() {
    List<BlockRange> all = new ArrayList<>();
    for (Volume volume : meta.fileSystem().getVolumeStorage().getVolumesList()) {
      for (long block = 0; block < volume.getBlocks(); block += Integer.MAX_VALUE) {
        int count = (int) Math.min(Integer.MAX_VALUE, volume.getBlocks() - block);
        all.add(BlockRange.of(new VolumeNumber(volume.getNumber()), block, count));
      }
    }
    return all;
  }

  @Override
  public void resolveInDoubtRequests() {
    space.resolveInDoubt();
  }

  @Override
  public Attributes commit(
      CommitBlocks.Builder commit, SetAttributes attributes, @Nullable SessionId session)
      throws ErrorCodeException {
    Attributes after = namespace.content().commit(commit, attributes, session);
    CrashPoint.BLOCKS_COMMITTED.reached();
    return after;
  }

  @Override
  public Attributes punchHole(
      InodeId inode, long first, long count, BlockMapCache.@Nullable FileVersion basedOn)
      throws ErrorCodeException {
    PunchHole.Builder punch =
        PunchHole.newBuilder().setInode(inode.value()).setFirstBlock(first).setCount(count);
    if (basedOn != null) {
      punch.setBasedOn(basedOn.dataVersion());
    }
    Attributes after = namespace.content().punchHole(punch);
    CrashPoint.HOLE_PUNCHED.reached();
    return after;
  }

  @Override
  public boolean isCurrent(SessionId session) {
    return space.isCurrent(session);
  }

  @Override
  public void requireLocks(InodeId inode) throws ErrorCodeException {
    namespace.locks().requireLocksHeld(inode);
  }

  @Override
  public int latestSession() {
    return meta.pendingWrites().session();
  }

  @Override
  public boolean hasSession() {
    return meta.hasSession();
  }

  @Override
  public void awaitSession() throws ErrorCodeException {
    space.awaitSession();
  }

  @Override
  public boolean hasEnded(SessionId session) {
    return space.hasEnded(session);
  }

  @Override
  public List<Integer> groups() {
    return meta.groups().stream().map(RaftGroupId::value).toList();
  }

  @Override
  public Discards discards(int group, List<ByteString> done, int rangesMax)
      throws ErrorCodeException {
    Discards discards = space.discards(new RaftGroupId(group), done, rangesMax);
    if (discards.getAssignedCount() > 0) {
      CrashPoint.DISCARDS_HANDED.reached();
    }
    return discards;
  }

  @Override
  public void recordReuse(int group) {
    reuse.record(group);
  }
}
