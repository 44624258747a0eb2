package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.file.volume.GroupIntents.Intent;
import io.curvefs.client.meta.session.BlockReservationClient.StoredIntent;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.EndWriteIntents;
import io.curvefs.proto.IntentBasis;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.Reserve;
import io.curvefs.proto.WriteIntent;
import io.curvefs.space.BlockRange;
import io.curvefs.space.device.UnansweredWriteListener;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps blocks from being reused while a write or discard of this process may still reach them.
 * Thread-safe.
 *
 * <p>Invariant: from before a write checks its right to its blocks until the storage has answered
 * it, the metaservers have an intent for those blocks. An unanswered write gets an intent for
 * exactly its blocks, before the wider one under which it started may end. The {@link MountState}
 * lets the next worker do the same for the writes that were in flight at a crash.
 *
 * <p>Committed bytes change in place only under an intent with {@code may_overwrite}, so that a
 * restore knows of it. An intent for reserved blocks allows that too, for the time after their
 * commit, unless a backup is in progress: the restore would fail the files that got those blocks.
 */
final class WriteIntents {
  private static final Logger log = LoggerFactory.getLogger(WriteIntents.class);

  /** The words of both kinds of record. */
  private static final int GROUP = 0;

  private static final int WRITER = 1;
  private static final int ADDRESS = 1;
  private static final int COUNT = 2;
  private static final int UNANSWERED = 3;

  private final WriteIntentStore store;
  private final VolumeDevices devices;
  private final MountState state;
  private final WriteIntent template;
  private final Duration lifetime;
  private final LongSupplier nanoTime;
  private final Map<Integer, GroupIntents> groups = new ConcurrentHashMap<>();
  private final Queue<UnansweredWrite> unanswered = new ConcurrentLinkedQueue<>();

  /** The number of open {@link Permit}s. */
  private final AtomicInteger permits = new AtomicInteger();

  private volatile boolean isStopped;

  /** A write without a reply. Once it is queued, only {@link #maintain} uses it. */
  private static final class UnansweredWrite {
    /** The {@link RecordKind#VOLUME_WRITE} record, until the write has its own intent. */
    final StateRecord record;

    final int group;
    final BlockRange range;
    final BooleanSupplier isAnswered;
    List<Intent> intents;
    boolean hasOwnIntent;

    UnansweredWrite(StateRecord record, BooleanSupplier isAnswered, List<Intent> intents) {
      this.record = record;
      this.group = (int) record.get(GROUP);
      this.range = new BlockRange(record.get(ADDRESS), (int) record.get(COUNT));
      this.isAnswered = isAnswered;
      this.intents = intents;
    }
  }

  /**
   * @param template has the writer and the host
   */
  WriteIntents(
      WriteIntentStore store,
      VolumeDevices devices,
      MountState state,
      WriteIntent template,
      Duration quarantine,
      LongSupplier nanoTime) {
    this.store = store;
    this.devices = devices;
    this.state = state;
    this.template = template;
    this.lifetime = quarantine.dividedBy(2);
    this.nanoTime = nanoTime;
    for (StateRecord write : state.inherited(RecordKind.VOLUME_WRITE)) {
      boolean wasInFlight = write.get(UNANSWERED) == 0;
      int volume = new BlockRange(write.get(ADDRESS), 1).volume().value();
      unanswered.add(
          new UnansweredWrite(
              write, () -> wasInFlight && devices.hasCompletedEarlierWrites(volume), List.of()));
    }
  }

  private GroupIntents of(int group) {
    return groups.computeIfAbsent(
        group,
        absent -> {
          state.add(RecordKind.INTENT_WRITER, group, template.getWriter());
          return new GroupIntents(template, lifetime, nanoTime);
        });
  }

  private WriteIntent ofReservedBlocks() {
    return WriteIntent.newBuilder().setMayOverwrite(store.backupInProgress() == 0).build();
  }

  private WriteIntent ofFileBlocks(boolean overwrites) {
    return WriteIntent.newBuilder()
        .setMayOverwrite(overwrites)
        .setBackup(overwrites ? store.backupInProgress() : 0)
        .build();
  }

  /** Sends a reservation. */
  @FunctionalInterface
  interface ReservationSender {
    VolumeMetadataClient.BlockGrant send(Reserve.Builder reserve) throws ErrorCodeException;
  }

  /** Reserves blocks and declares them in one log entry. */
  VolumeMetadataClient.BlockGrant reserve(
      int group, Reserve.Builder reserve, ReservationSender sender) throws ErrorCodeException {
    try (Permit permit = new Permit(group)) {
      Intent intent = permit.create(ofReservedBlocks());
      VolumeMetadataClient.BlockGrant grant = sender.send(reserve.setIntent(intent.message));
      of(group)
          .stored(
              intent,
              new StoredIntent(grant.session(), MutateReply.getDefaultInstance()),
              grant.ranges(),
              false);
      return grant;
    }
  }

  /**
   * Makes later writes to blocks store a new intent. Must precede the return of reserved blocks,
   * because their next owner is their sole writer.
   */
  void forget(int group, List<BlockRange> ranges) {
    GroupIntents known = groups.get(group);
    if (known != null) {
      known.forget(ranges);
    }
  }

  /**
   * Makes sure that reserved blocks have an intent. The caller must check only afterwards that the
   * blocks are its own.
   *
   * @param nearby blocks that are likely to be written next, to declare in the same request
   */
  Permit permit(int group, BlockRange range, Supplier<List<BlockRange>> nearby)
      throws ErrorCodeException {
    Permit permit = new Permit(group);
    permit.intents = of(group).acquire(range, store::isCurrent);
    if (permit.intents.isEmpty()) {
      permit.share(range, nearby.get(), ofReservedBlocks(), null);
    }
    return permit;
  }

  /**
   * Like {@link #permit}, for blocks that were found in a version of a file.
   *
   * @param changesData false if all bytes below that version's length stay, as in an append
   */
  Permit permitOverwrite(
      int group,
      BlockRange range,
      Supplier<List<BlockRange>> nearby,
      InodeId inode,
      BlockMapCache.FileVersion version,
      boolean changesParts,
      boolean changesData)
      throws ErrorCodeException {
    Permit permit = new Permit(group);
    List<Intent> known = of(group).acquire(range, store::isCurrent);
    boolean mayOverwrite =
        !known.isEmpty() && known.stream().allMatch(intent -> intent.message.getMayOverwrite());
    boolean lacksGrant = changesParts && of(group).areOnlyOfWholeBlocks(known);
    if (!known.isEmpty() && !lacksGrant && (mayOverwrite || !changesData)) {
      permit.intents = known;
      return permit;
    }
    // The new intent keeps the rights of those that it replaces, or two kinds would alternate.
    boolean needsGrant = changesParts || of(group).haveParts(known);
    known.forEach(of(group)::release);
    IntentBasis basis =
        IntentBasis.newBuilder()
            .setInode(inode.value())
            .setDataVersion(version.dataVersion())
            .setWholeBlocks(!needsGrant)
            .build();
    permit.share(range, nearby.get(), ofFileBlocks(changesData || mayOverwrite), basis);
    return permit;
  }

  /**
   * Like {@link #permit}, with an intent that no other write uses, so that {@link #endUnused} ends
   * it.
   */
  Permit permitOnce(int group, List<BlockRange> ranges) throws ErrorCodeException {
    Permit permit = new Permit(group);
    permit.declare(ranges, WriteIntent.getDefaultInstance(), null);
    return permit;
  }

  private StoredIntent put(
      int group, Intent intent, List<BlockRange> ranges, @Nullable IntentBasis basis)
      throws ErrorCodeException {
    WriteIntent.Builder message = intent.message.toBuilder();
    ranges.forEach(
        range -> message.addRangesBuilder().setAddress(range.address()).setCount(range.count()));
    return store.put(group, message.build(), basis);
  }

  @FunctionalInterface
  private interface DeviceCommand {
    void run(UnansweredWriteListener listener) throws IOException;
  }

  /**
   * Allows writes to blocks that have an intent, and keeps that intent until it is closed. Not
   * thread-safe.
   */
  final class Permit implements AutoCloseable {
    private final int group;

    private List<Intent> intents = List.of();

    private Permit(int group) throws ErrorCodeException {
      this.group = group;
      permits.incrementAndGet();
      if (isStopped) {
        permits.decrementAndGet();
        throw new ErrorCodeException(ErrorCode.EIO, "the volumes are being closed");
      }
    }

    private Intent create(WriteIntent purpose) {
      intents = List.of(of(group).create(purpose));
      return intents.get(0);
    }

    /** Stores an intent that later writes may use too. */
    private void share(
        BlockRange range, List<BlockRange> nearby, WriteIntent purpose, @Nullable IntentBasis basis)
        throws ErrorCodeException {
      List<BlockRange> ranges = new ArrayList<>(nearby);
      ranges.add(range);
      StoredIntent reply = declare(ranges, purpose, basis);
      ranges.removeIf(some -> reply.unrecordedVolumes().contains(some.volume().value()));
      of(group).stored(intents.get(0), reply, ranges, basis != null && basis.getWholeBlocks());
      if (reply.unrecordedVolumes().contains(range.volume().value())) {
        close();
        throw new ErrorCodeException(
            ErrorCode.UNREACHABLE,
            "volume %d cannot be reached, so an overwrite cannot be recorded on it"
                .formatted(range.volume().value()));
      }
    }

    @CanIgnoreReturnValue
    private StoredIntent declare(
        List<BlockRange> ranges, WriteIntent purpose, @Nullable IntentBasis basis)
        throws ErrorCodeException {
      try {
        return put(group, create(purpose), ranges, basis);
      } catch (ErrorCodeException e) {
        close();
        throw e;
      }
    }

    /** Whether some of its blocks may be overwritten in place while this permit is open. */
    boolean allows(Overwrite write, BlockRange blocks) {
      return intents.stream().allMatch(intent -> of(group).allows(intent, write, blocks));
    }

    /** See {@link VolumeDevices#write}. */
    void write(BlockRange range, ByteBuffer from) throws IOException {
      run(range, listener -> devices.write(range, from, listener));
    }

    void discard(BlockRange range) throws IOException {
      run(range, listener -> devices.discard(range, listener));
    }

    private void run(BlockRange range, DeviceCommand command) throws IOException {
      if (intents.isEmpty()) {
        command.run(copy -> {});
        return;
      }
      StateRecord record =
          state.add(RecordKind.VOLUME_WRITE, group, range.address(), range.count());
      List<BooleanSupplier> copies = new ArrayList<>();
      try {
        command.run(
            copy -> {
              record.set(UNANSWERED, 1);
              copies.add(copy);
            });
      } finally {
        if (copies.isEmpty()) {
          record.remove();
        } else {
          intents.forEach(of(group)::retain);
          unanswered.add(
              new UnansweredWrite(
                  record, () -> copies.stream().allMatch(BooleanSupplier::getAsBoolean), intents));
        }
      }
    }

    @Override
    public void close() {
      intents.forEach(intent -> of(group).release(intent));
      permits.decrementAndGet();
    }
  }

  /** Whether an unanswered write of this process may reach one of these blocks. */
  boolean mayReach(List<BlockRange> ranges) {
    return unanswered.stream().anyMatch(write -> ranges.stream().anyMatch(write.range::overlaps));
  }

  /** Rejects further permits, and returns whether none is open. */
  boolean stop() {
    isStopped = true;
    return permits.get() == 0;
  }

  /**
   * Gives unanswered writes their own intents, and ends the intents that are no longer needed.
   * Called every second, from one thread, once the volumes have been opened.
   *
   * @throws ErrorCodeException if some of that is left for the next call
   */
  void maintain() throws ErrorCodeException {
    List<StateRecord> earlierWorkers = state.inherited(RecordKind.INTENT_WRITER);
    Set<Integer> all = new TreeSet<>(groups.keySet());
    unanswered.forEach(write -> all.add(write.group));
    earlierWorkers.forEach(worker -> all.add((int) worker.get(GROUP)));
    ErrorCodeException failure = null;
    for (int group : all) {
      try {
        maintain(group, earlierWorkers);
      } catch (ErrorCodeException e) {
        if (isStopped) {
          throw e;
        }
        failure = e;
      }
    }
    if (failure != null) {
      throw failure;
    }
  }

  private void maintain(int group, List<StateRecord> earlierWorkers) throws ErrorCodeException {
    for (UnansweredWrite write : unanswered) {
      if (write.group == group) {
        follow(write);
      }
    }
    for (StateRecord worker : earlierWorkers) {
      if (worker.get(GROUP) == group) {
        store.end(
            group,
            EndWriteIntents.newBuilder()
                .setWriter(worker.get(WRITER))
                .setSerialMax(Long.MAX_VALUE)
                .build());
        worker.remove();
      }
    }
    of(group).retire(isStopped);
    boolean delaysBackup = of(group).retireBefore(store.backupInProgress());
    if (isStopped || delaysBackup || of(group).isEndDue()) {
      endUnused(group);
    }
  }

  private void follow(UnansweredWrite write) throws ErrorCodeException {
    GroupIntents group = of(write.group);
    if (write.isAnswered.getAsBoolean()) {
      write.intents.forEach(group::release);
      unanswered.remove(write);
    } else if (!write.hasOwnIntent) {
      Intent own = group.create(WriteIntent.newBuilder().setUnanswered(true).build());
      try {
        var unused = put(write.group, own, List.of(write.range), null);
      } catch (ErrorCodeException e) {
        group.release(own);
        throw e;
      }
      write.intents.forEach(group::release);
      write.intents = List.of(own);
      write.hasOwnIntent = true;
      log.warn(
          "a write to blocks {} got no reply and may still arrive, so they are not reused: see 'curvefs volume usage'",
          write.range);
    }
    write.record.remove();
  }

  /** Ends all intents that no write needs. Later writes store new ones. */
  void endIdle() throws ErrorCodeException {
    for (int group : groups.keySet()) {
      of(group).retire(true);
      endUnused(group);
    }
  }

  /** Ends a group's intents that no write needs or can use. */
  void endUnused(int group) throws ErrorCodeException {
    EndWriteIntents end = of(group).toEnd();
    if (end != null && (isStopped || end.getSerialsCount() > 0)) {
      store.end(group, end);
      of(group).ended(end);
    }
  }
}
