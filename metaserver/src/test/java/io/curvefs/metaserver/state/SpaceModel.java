package io.curvefs.metaserver.state;

import static io.curvefs.metaserver.state.SpaceMessages.CHUNK_BLOCKS;
import static io.curvefs.metaserver.state.SpaceMessages.extent;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.BlockRange;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Effect;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.RequestId;
import io.curvefs.testing.TestSeed;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;

/** Whose each block should be, and the rows that are compared with that. */
abstract class SpaceModel {
  static final int STEPS = 6_000;
  static final long FIRST = 1L << 48;
  static final long GROUP_BLOCKS = 32_768;
  static final int GROUPS = 4;

  /** Short block groups, so that they fill up; each is longer than a word of a bitmap. */
  static final int BLOCKS = 150;

  static final int CHUNKS = 6;
  static final int FILES_MAX = 4;

  /** Block group {@link #GROUPS} is this raft group's; blocks of it may be borrowed. */
  static final int LENDER = 3;

  static final int BORROWER = 2;

  /** Of the lender's block group, which grows. */
  int lenderBlocks = BLOCKS / 2;

  final long seed = TestSeed.get();
  final Random random = new Random(seed);
  final Machine machine = new Machine(1);

  /**
   * What each block is: "session 7", "file 5"; "rests" from when its file has it no more. Absent:
   * free.
   */
  final Map<Long, String> owners = new HashMap<>();

  /** Of each file, the block behind each of its places. */
  final Map<Long, TreeMap<Long, Long>> files = new TreeMap<>();

  /** Those of the files that are in the trash; who has them open goes on with them. */
  final Set<Long> trash = new HashSet<>();

  final Map<Long, TreeMap<Long, Long>> deleted = new TreeMap<>();
  private static final TreeMap<Long, Long> NO_FILE = new TreeMap<>();
  final Map<Integer, Integer> groups = new TreeMap<>();

  /** The number of the last reservation of each block. */
  final Map<Long, Long> reservations = new HashMap<>();

  /** The number of the loan of each block that is lent. */
  final Map<Long, Long> loans = new HashMap<>();

  final List<Integer> sessions = new ArrayList<>();
  int nextSession = 10;
  long nextInode = 2;
  private int sequence;

  int session() {
    return sessions.get(random.nextInt(sessions.size()));
  }

  /** Applies an effect as a request that now and then arrives twice. */
  Outcome apply(int session, Effect.Builder effect) {
    LogEntry.Builder entry =
        LogEntry.newBuilder()
            .setMutation(
                Mutation.newBuilder()
                    .setFileSystem(Machine.FILE_SYSTEM)
                    .setRequest(RequestId.newBuilder().setSession(session).setSequence(++sequence))
                    .addEffects(effect));
    Outcome outcome = machine.apply(entry.clone());
    if (outcome.getKind() == Outcome.Kind.APPLIED && random.nextInt(4) == 0) {
      assertThat(machine.apply(entry).getKind()).isEqualTo(Outcome.Kind.REPEATED);
    }
    return outcome;
  }

  long address() {
    return FIRST + random.nextInt(GROUPS + 1) * GROUP_BLOCKS + random.nextInt(BLOCKS);
  }

  boolean isHeld(long block) {
    int group = (int) ((block - FIRST) / GROUP_BLOCKS);
    return (block - FIRST) % GROUP_BLOCKS < groups.getOrDefault(group, 0);
  }

  static String awayTo(int raftGroup) {
    return "session -" + raftGroup;
  }

  static boolean isOwn(long block) {
    return (block - FIRST) / GROUP_BLOCKS < GROUPS;
  }

  void compare() {
    Map<Long, String> found = new HashMap<>();
    Map<Long, Long> allocated = new HashMap<>();
    for (Row row : machine.rows.scan(RowKeys.chunks(Machine.FILE_SYSTEM), null, 10_000)) {
      long inode = RowKeys.inodeOf(row.key());
      int index = RowKeys.chunkIndexOf(row.key());
      boolean isSeen =
          files.containsKey(inode)
              && machine.namespace().chunk(machine.namespace().inode(new InodeId(inode)), index)
                  != null;
      for (BlockExtent extent : RowView.parse(row.value(), Chunk.parser()).getBlocksList()) {
        allocated.merge(inode, (long) extent.getCount(), Long::sum);
        for (int i = 0; i < extent.getCount(); i++) {
          long block = extent.getAddress() + i;
          long place = (long) index * CHUNK_BLOCKS + extent.getChunkBlock() + i;
          boolean isItsOwn =
              isSeen || Objects.equals(deleted.getOrDefault(inode, NO_FILE).get(place), block);
          if (isSeen) {
            assertThat(files.get(inode).get(place)).isEqualTo(block);
          }
          found.put(block, isItsOwn ? "file " + inode : "rests");
        }
      }
    }
    for (Row row : machine.rows.scan(RowKeys.reservations(), null, 10_000)) {
      for (long block : blocks(BlockRangeProtoConverter.message(VolumeSpaceRows.blocksOf(row)))) {
        found.put(block, "session " + RowKeys.sessionOfReservation(row.key()));
      }
    }
    for (Row row : machine.rows.scan(RowKeys.quarantine(Machine.FILE_SYSTEM), null, 10_000)) {
      for (long block : blocks(BlockRangeProtoConverter.message(VolumeSpaceRows.blocksOf(row)))) {
        found.put(block, "rests");
      }
    }
    assertThat(found).isEqualTo(owners);
    files.forEach(
        (inode, file) ->
            assertThat(machine.namespace().inode(new InodeId(inode)).getAllocated())
                .isEqualTo(allocated.getOrDefault(inode, 0L) * 4096));
  }

  static List<Long> blocks(BlockRange range) {
    List<Long> blocks = new ArrayList<>();
    for (int i = 0; i < range.getCount(); i++) {
      blocks.add(range.getAddress() + i);
    }
    return blocks;
  }
}
