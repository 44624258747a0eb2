package io.curvefs.simulation.data;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.FileSystem;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.StoredFile;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Checks that no object is deleted or missing that a file needs, be it linked, in the trash, or
 * open in a live session. Never waits.
 */
final class ObjectChecker {
  private final Scenario scenario;
  private final List<FileModel> files = new ArrayList<>();
  private final Set<String> committed = new HashSet<>();
  private final Set<String> deleted = new HashSet<>();
  private final Set<String> putAfterDelete = new HashSet<>();

  /** The objects that files needed at {@link #scannedAtEvent}. */
  private final Map<String, FileModel> needed = new HashMap<>();

  private long scannedAtEvent = -1;

  ObjectChecker(Scenario scenario) {
    this.scenario = scenario;
    scenario.bucket().onDelete(this::beforeDelete);
    scenario
        .bucket()
        .onPut(
            (key, caller) -> {
              if (deleted.contains(key)) {
                putAfterDelete.add(key);
              }
            });
  }

  /** Checks a file from now on, until it no longer exists. */
  void track(FileModel file) {
    files.add(file);
  }

  List<FileModel> files() {
    return List.copyOf(files);
  }

  private void beforeDelete(String key, SimulatedProcess caller) {
    if (!key.startsWith(dataPrefix())) {
      return;
    }
    deleted.add(key);
    if (scannedAtEvent != scenario.simulation().eventCount()) {
      checkFiles();
    }
    if (needed.containsKey(key)) {
      throw new AssertionError(
          caller + " deletes " + key + ", which " + needed.get(key) + " needs");
    }
  }

  void checkFiles() {
    scannedAtEvent = scenario.simulation().eventCount();
    needed.clear();
    FileSystem fileSystem = fileSystem();
    for (FileModel file : files()) {
      Optional<StoredFile> stored = find(fileSystem, file);
      if (stored.isPresent()) {
        List<String> missing = stored.get().missingObjects(scenario.bucket());
        if (!missing.isEmpty()) {
          throw new AssertionError(file + " needs missing objects: " + missing);
        }
        stored.get().objectKeys().forEach(key -> needed.put(key, file));
      } else {
        checkMayBeGone(file);
        files.remove(file);
      }
    }
    committed.addAll(needed.keySet());
  }

  boolean isNeeded(String key) {
    checkFiles();
    return needed.containsKey(key);
  }

  private void checkMayBeGone(FileModel file) {
    assertThat(file.mayBeRemoved()).as("%s is gone, so it was removed", file).isTrue();
    assertThat(file.holders)
        .as("the handles of %s, which is gone", file)
        .noneMatch(holder -> holder.process().isAlive() && isLive(holder.session().value()));
  }

  Optional<StoredFile> find(FileModel file) {
    return find(fileSystem(), file);
  }

  private Optional<StoredFile> find(FileSystem fileSystem, FileModel file) {
    RaftGroupId group = new RaftGroupId(fileSystem.getPartitionGroups(file.inode.partition()));
    return StoredFile.find(scenario.cluster().rows(group), fileSystem, file.inode);
  }

  /** Returns the coordinator's current description; null once the file system is deleted. */
  private FileSystem fileSystem() {
    return coordinator()
        .get(RowKeys.fileSystem(scenario.fileSystem().getId()), FileSystem.parser());
  }

  boolean isLive(int session) {
    return coordinator().get(RowKeys.liveSession(session)) != null;
  }

  private RowView coordinator() {
    return scenario.cluster().rows(RaftGroupId.COORDINATOR);
  }

  private String dataPrefix() {
    return ObjectKeys.data(scenario.fileSystem().getUuid());
  }

  List<String> dataObjects() {
    return scenario.bucket().keys().stream().filter(key -> key.startsWith(dataPrefix())).toList();
  }

  /**
   * Returns the remaining objects that the collector must delete without {@code curvefs gc}: those
   * that were seen in a file, unless a late PUT has recreated them.
   */
  List<String> objectsForCollector() {
    return dataObjects().stream()
        .filter(key -> committed.contains(key) && !putAfterDelete.contains(key))
        .toList();
  }
}
