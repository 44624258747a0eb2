package io.curvefs.metaserver.coordinator.table;

import static io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine.done;
import static io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine.nextEpoch;
import static io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine.outcome;

import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.MoveSources;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PutSource;
import io.curvefs.proto.RemoveSource;
import io.curvefs.proto.SourceLocation;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.ImportSources;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/**
 * Applies changes to a file system's import sources in the state machine of group 0. Each change
 * increments the routing epoch, so that mounts learn of it. All changes are idempotent.
 */
public final class ImportSourceChanges {
  /** Bounds the routing. Part of the meaning of {@link MoveSources}. */
  private static final int FORMER_LOCATIONS_MAX = 16;

  private ImportSourceChanges() {}

  static CoordinatorOutcome put(
      PutSource put, Timestamp time, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(put.getFileSystem());
    if (fileSystem == null || fileSystem.getState() == FileSystem.State.DELETING) {
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    ImportSource.Builder source = put.getSource().toBuilder().setCreated(time);
    ImportSource existing = ImportSources.find(fileSystem, source.getId()).orElse(null);
    if (existing != null) {
      if (!ImportSources.haveSameLocation(existing, put.getSource())) {
        return outcome(
            CoordinatorOutcome.Kind.BAD_SOURCE,
            "its id collides with that of "
                + ImportSources.url(existing)
                + ": import a longer or a shorter prefix");
      }
      // sources that a move has brought to one location are updated together
      List<ImportSource> updated =
          fileSystem.getSourcesList().stream()
              .map(
                  one ->
                      ImportSources.haveSameLocation(one, existing)
                          ? withAccessOf(put.getSource(), one).build()
                          : one)
              .toList();
      return store(fileSystem, updated, tables, rows);
    }
    if (fileSystem.getSourcesCount() >= ImportSources.PER_FILE_SYSTEM_MAX) {
      return outcome(
          CoordinatorOutcome.Kind.BAD_SOURCE,
          "a file system has at most "
              + ImportSources.PER_FILE_SYSTEM_MAX
              + " sources: register a common prefix with 'curvefs source set', after removing an unused source with 'curvefs source remove'");
    }
    List<ImportSource> sources = without(fileSystem, source.getId());
    sources.add(source.build());
    sources.sort(Comparator.comparingInt(ImportSource::getId));
    return store(fileSystem, sources, tables, rows);
  }

  static CoordinatorOutcome move(MoveSources move, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(move.getFileSystem());
    return fileSystem == null
        ? outcome(CoordinatorOutcome.Kind.NOT_FOUND)
        : store(fileSystem, afterMoves(fileSystem, move.getSourcesList()), tables, rows);
  }

  /** Returns all sources of the file system, with those that have a target moved there. */
  static List<ImportSource> afterMoves(FileSystem fileSystem, List<ImportSource> targets) {
    List<ImportSource> sources = new ArrayList<>(fileSystem.getSourcesList());
    for (ImportSource target : targets) {
      sources.replaceAll(one -> one.getId() == target.getId() ? moved(one, target) : one);
    }
    return sources;
  }

  private static ImportSource moved(ImportSource source, ImportSource target) {
    List<SourceLocation> former = new ArrayList<>(source.getFormerLocationsList());
    former.add(ImportSources.location(source));
    former.removeIf(ImportSources.location(target)::equals);
    if (former.size() > FORMER_LOCATIONS_MAX) {
      former.remove(1); // most files were imported at the first location
    }
    return withAccessOf(target, source)
        .clearFormerLocations()
        .addAllFormerLocations(former)
        .build();
  }

  /** Returns a registered source with the store and the credentials of another description. */
  private static ImportSource.Builder withAccessOf(ImportSource given, ImportSource registered) {
    return given.toBuilder()
        .setId(registered.getId())
        .setPrefix(registered.getPrefix())
        .setNonce(registered.getNonce())
        .setCreated(registered.getCreated())
        .clearFormerLocations()
        .addAllFormerLocations(registered.getFormerLocationsList());
  }

  static CoordinatorOutcome remove(RemoveSource remove, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(remove.getFileSystem());
    return fileSystem == null
        ? outcome(CoordinatorOutcome.Kind.NOT_FOUND)
        : store(fileSystem, without(fileSystem, remove.getSource()), tables, rows);
  }

  private static List<ImportSource> without(FileSystem fileSystem, int id) {
    List<ImportSource> sources = new ArrayList<>(fileSystem.getSourcesList());
    sources.removeIf(source -> source.getId() == id);
    return sources;
  }

  private static CoordinatorOutcome store(
      FileSystem before, List<ImportSource> sources, CoordinatorTables tables, WriteSet rows) {
    FileSystem.Builder after =
        withInheritedKeys(before.toBuilder().clearSources().addAllSources(sources));
    if (!after.getSourcesList().equals(before.getSourcesList())) {
      CoordinatorStateMachine.put(rows, after);
      nextEpoch(tables, rows);
    }
    return done(before.getId());
  }

  /**
   * Copies the file system's keys to the sources that inherit them. A source at another endpoint
   * stops inheriting and keeps the keys that it has.
   */
  public static FileSystem.Builder withInheritedKeys(FileSystem.Builder fileSystem) {
    ObjectStoreConfig own = fileSystem.getObjectStore();
    for (ImportSource.Builder source : fileSystem.getSourcesBuilderList()) {
      if (source.getInheritsKeys()
          && ImportSources.isSameEndpoint(own.getEndpoint(), source.getStore().getEndpoint())) {
        source.getStoreBuilder().setAccessKey(own.getAccessKey()).setSecretKey(own.getSecretKey());
      } else {
        source.clearInheritsKeys();
      }
    }
    return fileSystem;
  }
}
