package io.curvefs.metaserver.state;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.EndWriteIntents;
import io.curvefs.proto.FenceProgress;
import io.curvefs.proto.GetHeldSpace;
import io.curvefs.proto.WriteIntent;
import io.curvefs.proto.WriterHold;
import io.curvefs.space.BlockRange;
import io.curvefs.space.BlockRangeMap;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * The rows that say which volume blocks a write may still reach. An intent names addresses and owns
 * no block, so it stays in force when its blocks pass from a reservation to a file and into the
 * quarantine. Neither time nor the end of its session removes it.
 */
public final class WriteIntentRows {
  private WriteIntentRows() {}

  static void put(WriteSet rows, int fileSystem, int session, WriteIntent intent) {
    byte[] key = RowKeys.writeIntent(fileSystem, intent.getWriter(), intent.getSlot());
    WriteIntent before = rows.get(key, WriteIntent.parser());
    // A request that its sender gave up may arrive after the slot was reused.
    if (before == null || before.getSerial() <= intent.getSerial()) {
      rows.put(key, intent.toBuilder().setSession(session));
    }
  }

  static void end(WriteSet rows, int fileSystem, EndWriteIntents end) {
    Set<Long> named = new HashSet<>(end.getSerialsList());
    Set<Long> kept = new HashSet<>(end.getKeepList());
    rows.forEachRow(
        RowKeys.writeIntents(fileSystem, end.getWriter()),
        row -> {
          WriteIntent intent = row.parse(WriteIntent.parser());
          long serial = intent.getSerial();
          if (named.contains(serial)
              || (serial <= end.getSerialMax()
                  && !intent.getUnanswered()
                  && !kept.contains(serial))) {
            rows.delete(row.key());
          }
        });
  }

  /** Returns the blocks that have an intent. */
  public static BlockRangeMap<Boolean> blocks(RowView view, int fileSystem) {
    BlockRangeMap<Boolean> blocks = new BlockRangeMap<>();
    view.forEachRow(
        RowKeys.writeIntents(fileSystem),
        row -> addBlocks(row.parse(WriteIntent.parser()), blocks));
    return blocks;
  }

  public static List<WriteIntent> intentsOf(RowView view, int fileSystem, long writer) {
    List<WriteIntent> intents = new ArrayList<>();
    view.forEachRow(
        RowKeys.writeIntents(fileSystem, writer),
        row -> intents.add(row.parse(WriteIntent.parser())));
    return intents;
  }

  /** Returns the intents under which an overwrite of committed bytes may still start. */
  public static List<WriteIntent> allowingOverwrites(RowView view, int fileSystem) {
    List<WriteIntent> intents = new ArrayList<>();
    view.forEachRow(
        RowKeys.writeIntents(fileSystem),
        row -> {
          WriteIntent intent = row.parse(WriteIntent.parser());
          if (intent.getMayOverwrite() && ReplyCache.isAdmitted(view, intent.getSession())) {
            intents.add(intent);
          }
        });
    return intents;
  }

  public static Map<Long, BlockRangeMap<Boolean>> blocksByWriter(RowView view, int fileSystem) {
    Map<Long, BlockRangeMap<Boolean>> writers = new TreeMap<>();
    view.forEachRow(
        RowKeys.writeIntents(fileSystem),
        row -> {
          WriteIntent intent = row.parse(WriteIntent.parser());
          addBlocks(
              intent, writers.computeIfAbsent(intent.getWriter(), absent -> new BlockRangeMap<>()));
        });
    return writers;
  }

  public static void addBlocks(WriteIntent intent, BlockRangeMap<Boolean> into) {
    BlockRangeProtoConverter.of(intent.getRangesList()).forEach(range -> into.put(range, true));
  }

  /** Returns, for each writer, the intents that are unanswered or whose session has ended. */
  public static List<WriterHold> holds(RowView view, int fileSystem, GetHeldSpace query) {
    Map<Long, List<WriteIntent>> byWriter = new TreeMap<>();
    view.forEachRow(
        RowKeys.writeIntents(fileSystem),
        row -> {
          WriteIntent intent = row.parse(WriteIntent.parser());
          if ((query.getMachine().isEmpty()
                  || query.getMachine().equals(intent.getHost().getMachine()))
              && (intent.getUnanswered() || !ReplyCache.isAdmitted(view, intent.getSession()))) {
            byWriter.computeIfAbsent(intent.getWriter(), writer -> new ArrayList<>()).add(intent);
          }
        });
    if (byWriter.isEmpty()) {
      return List.of();
    }
    BlockRangeMap<Boolean> withheld = new BlockRangeMap<>();
    view.forEachRow(
        RowKeys.withheld(fileSystem), row -> withheld.put(VolumeSpaceRows.blocksOf(row), true));
    return byWriter.values().stream().map(intents -> hold(view, intents, withheld)).toList();
  }

  /** Returns what keeps the fence of a host from being in force. */
  public static FenceProgress fenceProgress(RowView view, int fileSystem, String host) {
    Set<Integer> sessions = new TreeSet<>();
    BlockRangeMap<Boolean> reachable = new BlockRangeMap<>();
    view.forEachRow(
        RowKeys.writeIntents(fileSystem),
        row -> {
          WriteIntent intent = row.parse(WriteIntent.parser());
          addBlocks(intent, reachable);
          if (intent.getHost().getName().equalsIgnoreCase(host)
              && !intent.getUnanswered()
              && ReplyCache.isAdmitted(view, intent.getSession())) {
            sessions.add(intent.getSession());
          }
        });
    FenceProgress.Builder progress = FenceProgress.newBuilder().addAllSessions(sessions);
    view.forEachRow(
        RowKeys.withheld(fileSystem),
        row -> {
          BlockRange range = VolumeSpaceRows.blocksOf(row);
          progress.setUnreleased(
              progress.getUnreleased() + range.count() - reachable.countWithin(range));
        });
    return progress.build();
  }

  private static WriterHold hold(
      RowView view, List<WriteIntent> intents, BlockRangeMap<Boolean> withheld) {
    BlockRangeMap<Boolean> blocks = new BlockRangeMap<>();
    intents.forEach(intent -> addBlocks(intent, blocks));
    return WriterHold.newBuilder()
        .setWriter(intents.get(0).getWriter())
        .setHost(intents.get(0).getHost())
        .addAllSerials(intents.stream().map(WriteIntent::getSerial).toList())
        .setReachable(blocks.ranges().stream().mapToLong(BlockRange::count).sum())
        .setWithheld(blocks.ranges().stream().mapToLong(withheld::countWithin).sum())
        .setHasSession(
            intents.stream().anyMatch(one -> ReplyCache.isAdmitted(view, one.getSession())))
        .build();
  }
}
