package io.curvefs.metaserver.coordinator.table;

import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import java.util.List;

/** Computes what a new bucket configuration changes in a file system. Pure. */
public final class ObjectStoreChanges {
  private ObjectStoreChanges() {}

  /** Returns the file system with the configuration, and with the sources and sites that follow. */
  public static FileSystem.Builder after(
      FileSystem fileSystem, ObjectStoreConfig store, List<ImportSource> movedSources) {
    return ImportSourceChanges.withInheritedKeys(
        SmallWritesChanges.disabledIfIneligible(
            fileSystem.toBuilder()
                .setObjectStore(store)
                .clearSites()
                .addAllSites(SiteChanges.afterRotation(fileSystem, store))
                .clearSources()
                .addAllSources(ImportSourceChanges.afterMoves(fileSystem, movedSources))));
  }
}
