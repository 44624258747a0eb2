package io.curvefs.simulation.views;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceMutator;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SplitChecker;
import io.curvefs.simulation.views.TreeHistory.Lane;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.SortedMap;
import java.util.random.RandomGenerator;

/**
 * Changes a tree whose top-level directories are spread over the groups, and records its history.
 * Any host may continue a lane, so consecutive changes go from and to different machines.
 */
final class TreeWriter {
  private static final int TOP_DIRECTORIES = 4;
  private static final int LANE_ENTRIES_MAX = 5;
  private static final int BURST_MAX = 6;

  private final Scenario scenario;
  private final TreeHistory history;
  private final RandomGenerator random;
  private final List<String> tops = new ArrayList<>();
  private final Queue<Lane> idleLanes = new ArrayDeque<>();

  /** By name, which is unique in the tree. */
  private final Map<String, InodeId> inodes = new HashMap<>();

  @FunctionalInterface
  private interface Change {
    void run() throws IOException;
  }

  TreeWriter(Scenario scenario, TreeHistory history, InodeId tree) throws ErrorCodeException {
    this.scenario = scenario;
    this.history = history;
    random = scenario.simulation().random();
    for (int i = 0; i < TOP_DIRECTORIES; i++) {
      String name = "top" + i;
      tops.add(name);
      inodes.put(name, create(scenario.observer(), tree, name, FileType.DIRECTORY));
    }
  }

  static InodeId create(SimulatedMount mount, InodeId parent, String name, FileType type)
      throws ErrorCodeException {
    Create.Builder create =
        Create.newBuilder()
            .setParent(parent.value())
            .setName(ByteString.copyFromUtf8(name))
            .setType(type)
            .setMode(0755);
    return mount.namespace().mutator().create(create).id();
  }

  /** Makes a few changes without a pause, so that views often meet one in flight. */
  void step(SimulatedMount mount) throws IOException {
    Lane lane = idleLanes.isEmpty() ? history.newLane() : idleLanes.remove();
    boolean mustSucceed = scenario.isHealthy();
    try {
      for (int left = random.nextInt(BURST_MAX); left >= 0; left--) {
        SortedMap<String, String> next = lane.entries();
        Change change = plan(mount, lane.unique(), next);
        lane.start(next);
        change.run();
        lane.acknowledge();
        scenario.simulation().count("views.changes");
      }
      idleLanes.add(lane);
    } catch (IOException e) {
      SplitChecker.requireNoWrongGroup(e);
      if (mustSucceed) {
        throw e;
      }
    }
  }

  /** Applies a random change to the entries, and returns what applies it to the file system. */
  private Change plan(SimulatedMount mount, String unique, SortedMap<String, String> entries) {
    if (random.nextInt(LANE_ENTRIES_MAX) >= entries.size()
        && (entries.isEmpty() || random.nextBoolean())) {
      String path = pick(directories(entries)) + "/" + unique;
      FileType type = random.nextInt(3) == 0 ? FileType.DIRECTORY : FileType.REGULAR;
      entries.put(path, type == FileType.DIRECTORY ? TreeHistory.DIRECTORY : "");
      return () -> inodes.put(unique, create(mount, parentOf(path), unique, type));
    }
    String path = pick(List.copyOf(entries.keySet()));
    String content = Objects.requireNonNull(entries.get(path));
    boolean isDirectory = content.equals(TreeHistory.DIRECTORY);
    if (!isDirectory && (content.isEmpty() || random.nextInt(3) == 0)) {
      String data = "%-12s".formatted(unique);
      int offset = random.nextBoolean() ? 0 : content.length();
      entries.put(
          path,
          offset == 0
              ? data + content.substring(Math.min(content.length(), data.length()))
              : content + data);
      return () ->
          scenario
              .dataMount(mount)
              .overwrite(inodeOf(path), offset, data.getBytes(StandardCharsets.US_ASCII));
    }
    NamespaceMutator mutator = mount.namespace().mutator();
    if (random.nextBoolean() && below(entries, path).isEmpty()) {
      entries.remove(path);
      return isDirectory
          ? () -> mutator.removeDirectory(parentOf(path), bytesOf(path))
          : () -> mutator.unlink(parentOf(path), bytesOf(path));
    }
    List<String> targets = directories(entries);
    targets.removeIf(
        target ->
            (target + "/").startsWith(path + "/") || path.equals(target + "/" + nameOf(path)));
    String moved = pick(targets) + "/" + nameOf(path);
    below(entries, path)
        .forEach(
            child -> entries.put(moved + child.substring(path.length()), entries.remove(child)));
    entries.put(moved, entries.remove(path));
    return () -> mutator.rename(parentOf(path), bytesOf(path), parentOf(moved), bytesOf(path));
  }

  private List<String> directories(SortedMap<String, String> entries) {
    List<String> directories = new ArrayList<>(tops);
    entries.keySet().stream()
        .filter(path -> TreeHistory.DIRECTORY.equals(entries.get(path)))
        .forEach(directories::add);
    return directories;
  }

  private static List<String> below(SortedMap<String, String> entries, String directory) {
    return entries.keySet().stream().filter(path -> path.startsWith(directory + "/")).toList();
  }

  private String pick(List<String> choices) {
    return choices.get(random.nextInt(choices.size()));
  }

  private InodeId inodeOf(String path) {
    return Objects.requireNonNull(inodes.get(nameOf(path)));
  }

  private InodeId parentOf(String path) {
    return inodeOf(path.substring(0, path.lastIndexOf('/')));
  }

  private static String nameOf(String path) {
    return path.substring(path.lastIndexOf('/') + 1);
  }

  private static ByteString bytesOf(String path) {
    return ByteString.copyFromUtf8(nameOf(path));
  }
}
