package io.curvefs.metaserver.state;

import static io.curvefs.metaserver.state.SpaceMessages.CHUNK_BLOCKS;
import static io.curvefs.metaserver.state.SpaceMessages.extent;
import static io.curvefs.metaserver.state.SpaceMessages.range;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.BlockRange;
import io.curvefs.proto.BorrowBlocks;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.DropBlockGroups;
import io.curvefs.proto.Effect;
import io.curvefs.proto.EndLoans;
import io.curvefs.proto.ExpireSession;
import io.curvefs.proto.FileType;
import io.curvefs.proto.FreeChunks;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertInode;
import io.curvefs.proto.LendBlocks;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ReleaseQuarantine;
import io.curvefs.proto.ReturnBorrowed;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Random effects on the space of a volume, compared with a map that says who owns each block. After
 * each of them bits, owners and counters agree.
 */
@Tag("extended")
class SpaceModelTest extends SpaceModel {
  @Test
  void bits_owners_and_counters_agree_after_every_step() {
    for (int i = 0; i < 3; i++) {
      admit();
    }
    for (int step = 0; step < STEPS; step++) {
      try {
        step();
        Invariants.checkSpace(Machine.FILE_SYSTEM, machine.rows);
        compare();
      } catch (AssertionError | RuntimeException e) {
        throw new AssertionError("seed " + seed + ", step " + step, e);
      }
    }
    while (freeCut()) {
      compare();
    }
    assertThat(machine.replay().dump()).as("seed %d", seed).isEqualTo(machine.rows.dump());
  }

  private void step() {
    switch (random.nextInt(18)) {
      case 0 -> create();
      case 1, 2, 3 -> reserve();
      case 4 -> giveBack();
      case 5, 6, 7 -> commit();
      case 8 -> truncate();
      case 9 -> punch();
      case 10 -> unlink();
      case 11 -> free();
      case 12 -> release();
      case 13 -> lend();
      case 14 -> endLoans();
      case 15 -> {
        if (random.nextInt(4) == 0) {
          freeCut();
        }
      }
      case 16 -> {
        if (random.nextInt(3) == 0) {
          returnBorrowed();
        } else {
          borrow();
        }
      }
      default -> {
        switch (random.nextInt(4)) {
          case 0 -> expire();
          case 1 -> drop();
          default -> hold();
        }
      }
    }
  }

  private void admit() {
    sessions.add(nextSession);
    machine.apply(
        LogEntry.newBuilder().setAdmitSession(AdmitSession.newBuilder().setSession(nextSession++)));
  }

  /** Few, so that each has blocks in several chunks. */
  private void create() {
    if (files.size() == FILES_MAX) {
      return;
    }
    long inode = nextInode++;
    files.put(inode, new TreeMap<>());
    apply(
        session(),
        Effect.newBuilder()
            .setInsertInode(
                InsertInode.newBuilder()
                    .setInode(
                        Inode.newBuilder().setId(inode).setType(FileType.REGULAR).setNlink(1))));
  }

  private void reserve() {
    int session = session();
    BlockRange[] ranges = new BlockRange[1 + random.nextInt(2)];
    Map<Long, String> after = new HashMap<>(owners);
    boolean free = true;
    for (int i = 0; i < ranges.length; i++) {
      ranges[i] = range(address(), 1 + random.nextInt(20));
      for (long block : blocks(ranges[i])) {
        free &= isHeld(block) && after.put(block, "session " + session) == null;
      }
    }
    Outcome outcome = apply(session, SpaceMessages.reserve(ranges));
    assertThat(outcome.getKind() == Outcome.Kind.APPLIED).as("reserved").isEqualTo(free);
    if (free) {
      owners.putAll(after);
      for (BlockRange range : ranges) {
        blocks(range).forEach(block -> reservations.put(block, outcome.getNumber()));
      }
    }
  }

  private void giveBack() {
    int session = session();
    BlockRange range = range(address(), 1 + random.nextInt(40));
    long numberMax = random.nextBoolean() ? 0 : 1 + random.nextInt(machine.log.size());
    Outcome outcome = apply(session, SpaceMessages.giveBack(range, numberMax));
    List<Long> freed = new ArrayList<>();
    outcome.getFreedList().forEach(some -> freed.addAll(blocks(some)));
    List<Long> own = new ArrayList<>();
    for (long block : blocks(range)) {
      if (("session " + session).equals(owners.get(block))
          && (numberMax == 0 || reservations.get(block) <= numberMax)) {
        own.add(block);
        owners.remove(block);
      }
    }
    assertThat(freed).isEqualTo(own);
  }

  private void commit() {
    if (files.isEmpty()) {
      return;
    }
    int session = session();
    long inode = anyFile();
    // Most often blocks that are the session's, at places around the seam of two chunks.
    List<Long> own =
        owners.entrySet().stream()
            .filter(owner -> owner.getValue().equals("session " + session))
            .map(Map.Entry::getKey)
            .sorted()
            .toList();
    long address =
        own.isEmpty() || random.nextInt(8) == 0 ? address() : own.get(random.nextInt(own.size()));
    int count = 1 + random.nextInt(6);
    boolean reserved = true;
    for (int i = 0; i < count; i++) {
      reserved &= ("session " + session).equals(owners.get(address + i));
    }
    int chunk = random.nextInt(CHUNKS);
    int at = random.nextBoolean() ? CHUNK_BLOCKS - 6 - random.nextInt(20) : random.nextInt(20);
    long place = (long) chunk * CHUNK_BLOCKS + at;
    Outcome outcome =
        apply(session, SpaceMessages.commit(inode, chunk, extent(at, address, count)));
    assertThat(outcome.getKind() == Outcome.Kind.APPLIED).as("committed").isEqualTo(reserved);
    if (reserved) {
      for (int i = 0; i < count; i++) {
        rest(files.get(inode).put(place + i, address + i));
        owners.put(address + i, "file " + inode);
      }
    }
  }

  private void rest(Long block) {
    if (block != null) {
      owners.put(block, "rests");
    }
  }

  private long anyFile() {
    List<Long> ids = List.copyOf(files.keySet());
    return ids.get(random.nextInt(ids.size()));
  }

  private long anyPlace() {
    return (1L + random.nextInt(CHUNKS - 1)) * CHUNK_BLOCKS - 26 + random.nextInt(52);
  }

  /** What is cut off a file is most often too much for one entry. */
  private int extentsMax() {
    return random.nextInt(4) == 0 ? 0 : 1;
  }

  private void truncate() {
    if (files.isEmpty()) {
      return;
    }
    long inode = anyFile();
    long length = random.nextInt(6) == 0 ? 0 : anyPlace() * 4096 + random.nextInt(4096);
    long before = machine.namespace().inode(new InodeId(inode)).getLength();
    Outcome outcome = apply(session(), SpaceMessages.truncate(inode, length, extentsMax()));
    if (length < before && isCut(outcome, inode)) {
      takeOut(files.get(inode), (length + 4095) / 4096, Long.MAX_VALUE);
    }
  }

  /** Refused is only who would leave too much to be freed later. */
  private boolean isCut(Outcome outcome, long inode) {
    if (outcome.getKind() == Outcome.Kind.APPLIED) {
      return true;
    }
    assertThat(machine.namespace().inode(new InodeId(inode)).getPendingTruncationsCount())
        .isEqualTo(PendingTruncations.MAX);
    return false;
  }

  /** Goes on with what was cut off one file; returns whether there was one. */
  private boolean freeCut() {
    List<Row> cut = machine.rows.scan(RowKeys.pendingTruncations(), null, 100);
    if (!cut.isEmpty()) {
      long inode = RowKeys.inodeOf(cut.get(random.nextInt(cut.size())).key());
      machine.apply(SpaceMessages.freeCut(inode, 1));
    }
    return !cut.isEmpty();
  }

  private void takeOut(TreeMap<Long, Long> file, long from, long to) {
    Map<Long, Long> gone = file.subMap(from, to);
    gone.values().forEach(this::rest);
    gone.clear();
  }

  private void punch() {
    if (files.isEmpty()) {
      return;
    }
    long inode = anyFile();
    long first = anyPlace();
    int count = 1 + random.nextInt(random.nextBoolean() ? 12 : 3 * CHUNK_BLOCKS);
    Outcome outcome = apply(session(), SpaceMessages.punch(inode, first, count, extentsMax()));
    if (isCut(outcome, inode)) {
      takeOut(files.get(inode), first, first + count);
    }
  }

  private void unlink() {
    if (files.isEmpty()) {
      return;
    }
    long inode = anyFile();
    if (trash.remove(inode)) {
      leaveTrash(inode);
      return;
    }
    ChangeLinks.Builder unlink = ChangeLinks.newBuilder().setInode(inode).setDelta(-1);
    if (random.nextBoolean()) {
      unlink.getTrashBuilder().setParent(1).setTime(random.nextInt(100));
      trash.add(inode);
    } else {
      deleted.put(inode, files.remove(inode));
    }
    apply(session(), Effect.newBuilder().setChangeLinks(unlink));
  }

  private void leaveTrash(long inode) {
    Effect.Builder effect = Effect.newBuilder();
    if (random.nextBoolean()) {
      effect.getRestoreInodeBuilder().setInode(inode);
    } else {
      effect.getEmptyTrashBuilder().addInodes(inode).setUntil(100);
      deleted.put(inode, files.remove(inode));
    }
    apply(session(), effect);
    machine.reclaim(List.of(inode)); // one with a name is passed over
    machine.reclaim(List.of(inode)); // arrives twice
  }

  /** One chunk, and what says that the file is garbage if it was the last one. */
  private void free() {
    List<Row> garbage = machine.rows.scan(RowKeys.garbage(Machine.FILE_SYSTEM), null, 100);
    if (garbage.isEmpty()) {
      return;
    }
    byte[] key = garbage.get(random.nextInt(garbage.size())).key();
    long inode = RowKeys.inodeOf(key);
    List<Row> chunks = machine.rows.scan(RowKeys.chunks(Machine.FILE_SYSTEM, inode), null, 2);
    FreeChunks.Builder free = FreeChunks.newBuilder();
    if (!chunks.isEmpty()) {
      free.addChunkKeys(ByteString.copyFrom(chunks.get(0).key()));
      int index = RowKeys.chunkIndexOf(chunks.get(0).key());
      takeOut(deleted.get(inode), (long) index * CHUNK_BLOCKS, (index + 1L) * CHUNK_BLOCKS);
    }
    if (chunks.size() < 2) {
      free.addGarbageKeys(ByteString.copyFrom(key));
    }
    for (int i = random.nextInt(3) == 0 ? 2 : 1; i > 0; i--) {
      machine.apply(LogEntry.newBuilder().setFreeChunks(free));
    }
  }

  private void release() {
    ReleaseQuarantine.Builder release =
        ReleaseQuarantine.newBuilder().setFileSystem(Machine.FILE_SYSTEM);
    for (Row row : machine.rows.scan(RowKeys.quarantine(Machine.FILE_SYSTEM), null, 100)) {
      if (random.nextBoolean()) {
        release.addKeys(ByteString.copyFrom(row.key()));
        for (long block : blocks(BlockRangeProtoConverter.message(VolumeSpaceRows.blocksOf(row)))) {
          assertThat(owners.remove(block)).isEqualTo("rests");
        }
      }
    }
    machine.apply(LogEntry.newBuilder().setReleaseQuarantine(release));
    assertThat(machine.apply(LogEntry.newBuilder().setReleaseQuarantine(release)).getFreedList())
        .isEmpty();
  }

  private void expire() {
    int session = sessions.remove(random.nextInt(sessions.size()));
    machine.apply(
        LogEntry.newBuilder().setExpireSession(ExpireSession.newBuilder().setSession(session)));
    owners.replaceAll((block, owner) -> owner.equals("session " + session) ? "rests" : owner);
    admit();
  }

  private void hold() {
    int group = random.nextInt(GROUPS);
    int blocks = 1 + random.nextInt(BLOCKS);
    machine.apply(SpaceMessages.hold(FIRST + group * GROUP_BLOCKS, blocks));
    groups.merge(group, blocks, Math::max);
  }

  private void drop() {
    int group = random.nextInt(GROUPS);
    machine.apply(
        LogEntry.newBuilder()
            .setDropBlockGroups(
                DropBlockGroups.newBuilder()
                    .setFileSystem(Machine.FILE_SYSTEM)
                    .addAddresses(FIRST + group * GROUP_BLOCKS)));
    if (owners.keySet().stream().noneMatch(b -> (b - FIRST) / GROUP_BLOCKS == group)) {
      groups.remove(group);
    }
  }

  private void lend() {
    if (random.nextInt(4) == 0) {
      machine.apply(
          LogEntry.newBuilder()
              .setLendBlocks(
                  LendBlocks.newBuilder()
                      .setFileSystem(Machine.FILE_SYSTEM)
                      .setBorrower(BORROWER)
                      .setRenew(true)));
      loans.replaceAll((block, number) -> (long) machine.log.size());
      return;
    }
    BlockRange range = range(address(), 1 + random.nextInt(20));
    Outcome outcome =
        machine.apply(
            LogEntry.newBuilder()
                .setLendBlocks(
                    LendBlocks.newBuilder()
                        .setFileSystem(Machine.FILE_SYSTEM)
                        .setBorrower(BORROWER)
                        .addRanges(range)));
    boolean possible =
        blocks(range).stream()
            .allMatch(block -> isHeld(block) && isOwn(block) && !owners.containsKey(block));
    assertThat(outcome.getKind() == Outcome.Kind.APPLIED).as("lent").isEqualTo(possible);
    if (possible) {
      assertThat(outcome.getNumber()).isEqualTo(machine.log.size());
      for (long block : blocks(range)) {
        owners.put(block, awayTo(BORROWER));
        loans.put(block, outcome.getNumber());
      }
    }
  }

  private void endLoans() {
    BlockRange range = range(address(), 1 + random.nextInt(40));
    long numberMax =
        random.nextInt(3) > 0 ? machine.log.size() : random.nextInt(machine.log.size());
    Outcome outcome =
        machine.apply(
            LogEntry.newBuilder()
                .setEndLoans(
                    EndLoans.newBuilder()
                        .setFileSystem(Machine.FILE_SYSTEM)
                        .setBorrower(BORROWER)
                        .setNumberMax(numberMax)
                        .addRanges(range)));
    List<Long> freed = new ArrayList<>();
    outcome.getFreedList().forEach(some -> freed.addAll(blocks(some)));
    List<Long> ended =
        blocks(range).stream()
            .filter(block -> loans.getOrDefault(block, Long.MAX_VALUE) <= numberMax)
            .toList();
    ended.forEach(
        block -> {
          loans.remove(block);
          owners.remove(block);
        });
    assertThat(freed).as("freed, numbers up to %d", numberMax).isEqualTo(ended);
  }

  private void borrow() {
    long group = FIRST + GROUPS * GROUP_BLOCKS;
    lenderBlocks = Math.min(BLOCKS, lenderBlocks + random.nextInt(2));
    int first = random.nextInt(lenderBlocks);
    BlockRange range = range(group + first, 1 + random.nextInt(lenderBlocks - first));
    Outcome outcome =
        machine.apply(
            LogEntry.newBuilder()
                .setBorrowBlocks(
                    BorrowBlocks.newBuilder()
                        .setFileSystem(Machine.FILE_SYSTEM)
                        .setLender(LENDER)
                        .setNumber(machine.log.size())
                        .addGroups(
                            BlockGroup.newBuilder().setAddress(group).setBlocks(lenderBlocks))
                        .addRanges(range)));
    int known = groups.getOrDefault(GROUPS, 0);
    boolean possible =
        blocks(range).stream()
            .allMatch(b -> b >= group + known || awayTo(LENDER).equals(owners.get(b)));
    assertThat(outcome.getKind() == Outcome.Kind.APPLIED).as("borrowed").isEqualTo(possible);
    if (possible) {
      for (long block = group + known; block < group + lenderBlocks; block++) {
        owners.put(block, awayTo(LENDER));
      }
      groups.put(GROUPS, Math.max(known, lenderBlocks));
      owners.keySet().removeAll(blocks(range));
    }
  }

  private void returnBorrowed() {
    long group = FIRST + GROUPS * GROUP_BLOCKS;
    int first = random.nextInt(BLOCKS);
    BlockRange range = range(group + first, 1 + random.nextInt(Math.min(40, BLOCKS - first)));
    Outcome outcome =
        machine.apply(
            LogEntry.newBuilder()
                .setReturnBorrowed(
                    ReturnBorrowed.newBuilder()
                        .setFileSystem(Machine.FILE_SYSTEM)
                        .addRanges(range)));
    boolean possible =
        blocks(range).stream().allMatch(block -> isHeld(block) && !owners.containsKey(block));
    assertThat(outcome.getKind() == Outcome.Kind.APPLIED).as("returned").isEqualTo(possible);
    if (possible) {
      blocks(range).forEach(block -> owners.put(block, awayTo(LENDER)));
      List<Long> all = blocks(range(group, groups.get(GROUPS)));
      if (all.stream().allMatch(block -> awayTo(LENDER).equals(owners.get(block)))) {
        owners.keySet().removeAll(all);
        groups.remove(GROUPS);
      }
    }
  }
}
