package io.curvefs.metaserver.coordinator.table;

import static io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine.done;
import static io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine.nextEpoch;
import static io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine.outcome;

import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PutSite;
import io.curvefs.proto.RemoveSite;
import io.curvefs.proto.Site;
import io.curvefs.slice.ImportSources;
import io.curvefs.slice.Sites;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/**
 * Applies changes to the sites of a file system in the state machine of group 0. Every change
 * increments the routing epoch, so that running mounts follow it. All changes are idempotent.
 */
final class SiteChanges {
  private SiteChanges() {}

  static CoordinatorOutcome put(PutSite put, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(put.getFileSystem());
    if (fileSystem == null || fileSystem.getState() == FileSystem.State.DELETING) {
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    Site wanted = put.getSite();
    Site existing = Sites.find(fileSystem, wanted.getName()).orElse(null);
    if (wanted.equals(existing)) {
      return done(fileSystem.getId());
    }
    if (existing != null && !put.getReplace()) {
      return outcome(CoordinatorOutcome.Kind.NAME_TAKEN);
    }
    if (!wanted.getCacheCluster().isEmpty()
        && tables.cacheCluster(wanted.getCacheCluster()) == null) {
      return outcome(CoordinatorOutcome.Kind.NO_CACHE_CLUSTER);
    }
    Stream<Site> sites = Stream.concat(without(fileSystem, wanted.getName()), Stream.of(wanted));
    return store(fileSystem, sites, tables, rows);
  }

  static CoordinatorOutcome remove(RemoveSite remove, CoordinatorTables tables, WriteSet rows) {
    FileSystem fileSystem = tables.fileSystem(remove.getFileSystem());
    if (fileSystem == null) {
      return outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    return store(fileSystem, without(fileSystem, remove.getName()), tables, rows);
  }

  /**
   * Returns the sites after a change of the file system's keys. A replica that has those keys gets
   * the new ones, because {@code FileSystemSecrets} withholds only the current write keys from
   * read-only tokens. The keys of another service would be of no use to it.
   */
  static List<Site> afterRotation(FileSystem fileSystem, ObjectStoreConfig next) {
    ObjectStoreConfig now = fileSystem.getObjectStore();
    if (now.getAccessKey().isEmpty()
        || !ImportSources.isSameEndpoint(now.getEndpoint(), next.getEndpoint())) {
      return fileSystem.getSitesList();
    }
    FileSystem.Builder rotated = fileSystem.toBuilder();
    for (Site.Builder site : rotated.getSitesBuilderList()) {
      if (site.getReplica().getAccessKey().equals(now.getAccessKey())) {
        site.getReplicaBuilder()
            .setAccessKey(next.getAccessKey())
            .setSecretKey(next.getSecretKey());
      }
    }
    return rotated.build().getSitesList();
  }

  private static Stream<Site> without(FileSystem fileSystem, String name) {
    return fileSystem.getSitesList().stream().filter(site -> !site.getName().equals(name));
  }

  private static CoordinatorOutcome store(
      FileSystem fileSystem, Stream<Site> sites, CoordinatorTables tables, WriteSet rows) {
    CoordinatorStateMachine.put(
        rows,
        fileSystem.toBuilder()
            .clearSites()
            .addAllSites(sites.sorted(Comparator.comparing(Site::getName)).toList()));
    nextEpoch(tables, rows);
    return done(fileSystem.getId());
  }
}
