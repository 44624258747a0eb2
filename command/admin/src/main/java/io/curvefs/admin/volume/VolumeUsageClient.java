package io.curvefs.admin.volume;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.proto.AssignedBlockGroups;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.BlockGroupUsage;
import io.curvefs.proto.CheckSpace;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetSpace;
import io.curvefs.proto.ListBlockGroupsRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.SpaceCheck;
import io.curvefs.proto.SpaceUsage;
import io.curvefs.proto.Volume;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BiConsumer;

/** Queries the coordinator and all data groups for the space usage of a file system's volumes. */
public final class VolumeUsageClient {
  private static final Duration TIMEOUT = Duration.ofSeconds(60);

  /** A group checks every extent of every file. */
  private static final Duration CHECK_TIMEOUT = Duration.ofHours(1);

  private final AdminClient client;
  private final Routing routing;

  /** Creates a client for the file system of the routing. */
  public VolumeUsageClient(AdminClient client, Routing routing) {
    this.client = client;
    this.routing = routing;
  }

  /** Creates a client for a file system, which must be on volumes. */
  public static VolumeUsageClient of(AdminClient client, String fileSystem) throws IOException {
    Routing routing = client.route(fileSystem, AdminClient.DEFAULT_TIMEOUT);
    VolumeProvisioner.require(routing.getFileSystem(), VolumeProvisioner.BUCKET_HINT);
    return new VolumeUsageClient(client, routing);
  }

  public List<Volume> volumes() {
    return fileSystem().getVolumeStorage().getVolumesList();
  }

  public List<PoolSetUsage> sums() throws IOException {
    // The order matters: space that a group acquires in between is missed rather than counted
    // twice.
    ReadRequest.Builder request =
        ReadRequest.newBuilder().setGetSpace(GetSpace.getDefaultInstance());
    List<SpaceUsage> held =
        client.readAll(routing, request, TIMEOUT).values().stream()
            .flatMap(reply -> reply.getSpaceList().stream())
            .toList();
    List<BlockGroup> given = assigned().values().stream().map(OwnedBlockGroup::block).toList();
    return PoolSetUsage.of(volumes(), given, held);
  }

  public HeldSpaceReport held() throws IOException {
    return HeldSpaceReport.of(client, routing, TIMEOUT);
  }

  /** A block group and the Raft group that owns it. */
  public record OwnedBlockGroup(BlockGroup block, int group) {}

  private FileSystem fileSystem() {
    return routing.getFileSystem();
  }

  /** Returns all block groups that the coordinator has assigned, by address. */
  public SortedMap<Long, OwnedBlockGroup> assigned() throws IOException {
    SortedMap<Long, OwnedBlockGroup> given = new TreeMap<>();
    long after = 0;
    do {
      ListBlockGroupsRequest.Builder page =
          ListBlockGroupsRequest.newBuilder().setFileSystem(fileSystem().getId()).setAfter(after);
      CoordinateReply reply =
          client.callCoordinator(CoordinateRequest.newBuilder().setListBlockGroups(page), TIMEOUT);
      for (AssignedBlockGroups ofGroup : reply.getBlockGroupsList()) {
        for (BlockGroup block : ofGroup.getBlockGroupsList()) {
          given.put(block.getAddress(), new OwnedBlockGroup(block, ofGroup.getGroup()));
        }
      }
      after = reply.getBlockGroupsAfter();
    } while (after != 0);
    return given;
  }

  /**
   * Visits every block group that a data group holds or has borrowed blocks from. Fetches them in
   * pages, because the bitmaps take 32 MiB per TiB.
   *
   * @param each also receives the data group's ID
   */
  public void blockGroups(BiConsumer<Integer, BlockGroupUsage> each) throws IOException {
    for (int group : new TreeSet<>(fileSystem().getPartitionGroupsList())) {
      long after = 0;
      do {
        ReadRequest.Builder request =
            ReadRequest.newBuilder()
                .setGetSpace(GetSpace.newBuilder().setByBlockGroup(true).setAfter(after));
        ReadReply reply = AdminClient.await(client.read(group, fileSystem(), request, TIMEOUT));
        for (SpaceUsage usage : reply.getSpaceList()) {
          usage.getBlockGroupsList().forEach(blockGroup -> each.accept(group, blockGroup));
        }
        after = reply.getSpaceAfter();
      } while (after != 0);
    }
  }

  /**
   * Returns all block groups that the data groups report as their own. Two groups may claim the
   * same one.
   */
  public List<OwnedBlockGroup> owned() throws IOException {
    List<OwnedBlockGroup> owned = new ArrayList<>();
    blockGroups(
        (group, usage) -> {
          if (usage.getLender() == 0) {
            BlockGroup.Builder block =
                BlockGroup.newBuilder().setAddress(usage.getAddress()).setBlocks(usage.getBlocks());
            owned.add(new OwnedBlockGroup(block.build(), group));
          }
        });
    return owned;
  }

  /** Has each data group check its space. */
  public Map<Integer, SpaceCheck> check() throws IOException {
    Map<Integer, SpaceCheck> checks = new LinkedHashMap<>();
    long number = ThreadLocalRandom.current().nextLong(1, Long.MAX_VALUE);
    ReadRequest.Builder request =
        ReadRequest.newBuilder().setCheckSpace(CheckSpace.newBuilder().setNumber(number));
    client
        .readAll(routing, request, CHECK_TIMEOUT)
        .forEach((group, reply) -> checks.put(group, reply.getSpaceCheck()));
    return checks;
  }
}
