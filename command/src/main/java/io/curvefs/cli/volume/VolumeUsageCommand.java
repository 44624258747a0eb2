package io.curvefs.cli.volume;

import static io.curvefs.admin.volume.PoolSetUsage.text;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.volume.BlockGroupUsageBar;
import io.curvefs.admin.volume.BlockGroupUsageRow;
import io.curvefs.admin.volume.HeldSpaceReport;
import io.curvefs.admin.volume.PoolSetUsage;
import io.curvefs.admin.volume.VolumeUsageClient;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.proto.Volume;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Shows the space usage of a file system's volumes. */
@Command(
    name = "usage",
    description = {
      "Show the space usage of a file system's volumes, by pool set.",
      "Freed space is quarantined for a while before it becomes free, and for as long as"
          + " an unanswered write may reach it.",
      "A block group is 128 MiB of a volume; it is either assigned to one Raft group"
          + " or unassigned."
    })
public final class VolumeUsageCommand extends FileSystemArgumentCommand {
  @Option(names = "--groups", description = "Also show the usage of each block group.")
  private boolean groups;

  @Option(names = "--map", description = "Draw a usage map of each block group.")
  private boolean map;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    List<Volume> volumes;
    List<PoolSetUsage> sums;
    HeldSpaceReport held;
    SortedMap<Long, BlockGroupUsageRow> lines = new TreeMap<>();
    try (AdminClient client = connect()) {
      VolumeUsageClient space = VolumeUsageClient.of(client, name);
      volumes = space.volumes();
      sums = space.sums();
      held = space.held();
      if (groups || map) {
        space.blockGroups(
            (group, usage) ->
                lines.merge(
                    usage.getAddress(),
                    BlockGroupUsageRow.of(group, usage),
                    BlockGroupUsageRow::merge));
      }
    }
    if (json) {
      JsonOutput.print(toJson(sums, lines).with("held_space", held.toJson()));
      return 0;
    }
    print(sums);
    held.print();
    if (groups) {
      printGroups(lines);
    }
    if (map) {
      // Always UTF-8, regardless of the locale.
      PrintStream out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
      printMap(volumes, lines).forEach(out::println);
    }
    return 0;
  }

  private static void print(List<PoolSetUsage> sums) {
    System.out.printf(
        "%-16s %11s %11s %11s %11s %11s %12s%n",
        "POOL SET", "TOTAL", "USED", "RESERVED", "QUARANTINE", "FREE", "LARGEST FREE");
    for (PoolSetUsage sum : sums) {
      System.out.printf(
          "%-16s %11s %11s %11s %11s %11s %12s%n",
          sum.poolSet(),
          text(sum.total()),
          text(sum.used()),
          text(sum.reserved()),
          text(sum.quarantined()),
          text(sum.free()),
          text(sum.largestFree()));
    }
    for (PoolSetUsage sum : sums) {
      if (sum.trashed() > 0) {
        System.out.printf(
            "of the used space in %s, %s is in the trash: it is purged when no other space"
                + " is free%n",
            sum.poolSet(), text(sum.trashed()));
      }
    }
    for (PoolSetUsage sum : sums) {
      System.out.printf(
          "of the free space in %s, %s is in block groups not yet assigned to a Raft group%n",
          sum.poolSet(), text(sum.unassigned()));
    }
  }

  private static void printGroups(SortedMap<Long, BlockGroupUsageRow> lines) {
    System.out.printf(
        "%n%-12s %10s %11s %11s %11s %11s %11s %12s%n",
        "VOLUME/GROUP",
        "RAFT GROUP",
        "TOTAL",
        "USED",
        "RESERVED",
        "QUARANTINE",
        "FREE",
        "LARGEST FREE");
    for (BlockGroupUsageRow line : lines.values()) {
      System.out.printf(
          "%-12s %10d %11s %11s %11s %11s %11s %12s%n",
          line.location(),
          line.group(),
          text(line.map().blocks()),
          text(line.used()),
          text(line.reserved()),
          text(line.quarantined()),
          text(line.map().free()),
          text(line.largestFree()));
    }
  }

  /** Renders the block groups in address order, with one line for each run of unassigned ones. */
  public static List<String> printMap(
      List<Volume> volumes, SortedMap<Long, BlockGroupUsageRow> lines) {
    List<String> picture = new ArrayList<>(List.of("", BlockGroupUsageBar.LEGEND));
    for (Volume volume : volumes) {
      long groups =
          (volume.getBlocks() + VolumeLayout.GROUP_BLOCKS - 1) / VolumeLayout.GROUP_BLOCKS;
      long free = 0;
      for (long group = 0; group <= groups; group++) {
        BlockGroupUsageRow line =
            group == groups
                ? null
                : lines.get(PoolSetUsage.address(volume, group * VolumeLayout.GROUP_BLOCKS));
        if (line == null && group < groups) {
          free++;
          continue;
        }
        if (free > 0) {
          picture.add(
              "%-12s %d not in use by any Raft group"
                  .formatted(volume.getNumber() + "/" + (group - free), free));
          free = 0;
        }
        if (line != null) {
          picture.add("%-12s %s".formatted(line.location(), line.map().line()));
        }
      }
    }
    return picture;
  }

  private JsonObject toJson(List<PoolSetUsage> sums, SortedMap<Long, BlockGroupUsageRow> lines) {
    return new JsonObject()
        .with("pool_sets", sums.stream().map(PoolSetUsage::toJson).toList())
        .withIf(groups || map, "block_groups", lines.values().stream().map(this::toJson).toList());
  }

  private JsonObject toJson(BlockGroupUsageRow line) {
    BlockRange first = new BlockRange(line.address(), 1);
    return new JsonObject()
        .with("volume", first.volume().value())
        .with("index", first.group().index())
        .with("raft_group", line.group())
        .with("total_bytes", PoolSetUsage.bytes(line.map().blocks()))
        .with("used_bytes", PoolSetUsage.bytes(line.used()))
        .with("reserved_bytes", PoolSetUsage.bytes(line.reserved()))
        .with("quarantined_bytes", PoolSetUsage.bytes(line.quarantined()))
        .with("free_bytes", PoolSetUsage.bytes(line.map().free()))
        .with("largest_free_bytes", PoolSetUsage.bytes(line.largestFree()))
        .withIf(map, "used_of_64ths_percent", line.map().percents());
  }
}
