package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.table.ResourceNames;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.objectstore.S3Location;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PutSite;
import io.curvefs.proto.PutSiteRequest;
import io.curvefs.proto.RemoveSite;
import io.curvefs.proto.RemoveSiteRequest;
import io.curvefs.proto.Session;
import io.curvefs.proto.Site;
import io.curvefs.proto.SiteReads;
import io.curvefs.proto.SiteStatus;
import io.curvefs.slice.ImportSources;
import io.curvefs.slice.Sites;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Handles requests about sites. A site's addresses may be reachable only from the site, so only the
 * {@link StorageKeyGuard} contacts one. Non-blocking. Thread-safe.
 */
public record SiteRequestHandler(Coordinator coordinator) {
  /** Every mount receives all sites of its file system. */
  static final int SITES_MAX = 100;

  public CompletableFuture<CoordinateReply> put(
      LeaderTerm term, PutSiteRequest request, StorageKeyGuard keys) {
    Site site = request.getSite();
    return coordinator.read(
        tables -> {
          FileSystem fileSystem = tables.requireFileSystem(request.getFileSystem());
          validate(site, fileSystem);
          PutSite.Builder put =
              PutSite.newBuilder()
                  .setFileSystem(fileSystem.getId())
                  .setSite(site)
                  .setReplace(request.getReplace());
          return keys.change(
              fileSystem,
              latest -> latest.toBuilder().addSites(site).build(),
              () ->
                  coordinator.change(
                      term,
                      CoordinatorChange.newBuilder().setPutSite(put),
                      outcome ->
                          switch (outcome.getKind()) {
                            case NO_CACHE_CLUSTER ->
                                CacheClusterRequestHandler.noSuch(
                                    site.getCacheCluster(), coordinator.tables());
                            case NAME_TAKEN ->
                                new ErrorCodeException(
                                    ErrorCode.NAME_TAKEN,
                                    "site '%s' already exists with other settings: use --replace to change them"
                                        .formatted(site.getName()));
                            default -> coordinator.tables().noSuchFileSystem(fileSystem.getName());
                          }));
        });
  }

  public CompletableFuture<CoordinateReply> remove(LeaderTerm term, RemoveSiteRequest request) {
    String name = request.getName();
    return coordinator.read(
        tables -> {
          FileSystem fileSystem = tables.requireFileSystem(request.getFileSystem());
          if (Sites.find(fileSystem, name).isEmpty()) { // a retried request
            return CompletableFuture.completedFuture(CoordinateReply.getDefaultInstance());
          }
          RemoveSite.Builder remove =
              RemoveSite.newBuilder().setFileSystem(fileSystem.getId()).setName(name);
          return coordinator
              .change(
                  term,
                  CoordinatorChange.newBuilder().setRemoveSite(remove),
                  outcome -> coordinator.tables().noSuchFileSystem(fileSystem.getName()))
              .whenComplete((reply, failure) -> term.siteReads().remove(fileSystem.getId(), name));
        });
  }

  private static void validate(Site site, FileSystem fileSystem) throws ErrorCodeException {
    ResourceNames.requireValid(site.getName(), "site");
    if (fileSystem.hasVolumeStorage()) {
      throw bad(
          "file system '%s' is on volumes: only a file system in a bucket can have sites"
              .formatted(fileSystem.getName()));
    }
    UnownedBucketMarker unowned = UnownedBucketMarker.of(fileSystem);
    if (unowned != null) {
      throw new ErrorCodeException(ErrorCode.WRONG_STATE, unowned.explain(fileSystem.getName()));
    }
    if (fileSystem.getSitesCount() >= SITES_MAX
        && Sites.find(fileSystem, site.getName()).isEmpty()) {
      throw bad(
          "the limit of %d sites is reached: remove one first with 'curvefs site remove'"
              .formatted(SITES_MAX));
    }
    try {
      if (!site.getEndpoint().isEmpty()) {
        S3Location.of(fileSystem.getObjectStore()).withEndpoint(site.getEndpoint());
      }
      if (site.hasReplica()) {
        S3Location.of(site.getReplica());
      }
    } catch (IllegalArgumentException e) {
      throw bad(String.valueOf(e.getMessage()));
    }
    if (site.hasReplica() && isPrimary(site, fileSystem.getObjectStore())) {
      throw bad(
          "the replica is the file system's own bucket: name the bucket that holds the copy, or"
              + " its service with --replica-endpoint");
    }
  }

  private static boolean isPrimary(Site site, ObjectStoreConfig primary) {
    String endpoint = site.getReplica().getEndpoint();
    return site.getReplica().getBucket().equals(primary.getBucket())
        && (ImportSources.isSameEndpoint(endpoint, primary.getEndpoint())
            || (!site.getEndpoint().isEmpty()
                && ImportSources.isSameEndpoint(endpoint, site.getEndpoint())));
  }

  /**
   * Rejects a move of the bucket while a site has its own address of it. The old bucket would still
   * pass the mounts' check there, and receive the site's writes.
   */
  static void requireNoEndpointsIfMoved(FileSystem fileSystem, ObjectStoreConfig next)
      throws ErrorCodeException {
    ObjectStoreConfig now = fileSystem.getObjectStore();
    UnownedBucketMarker unowned = UnownedBucketMarker.of(fileSystem);
    if (next.getBucket().equals(unowned == null ? now.getBucket() : unowned.bucket())
        && ImportSources.isSameEndpoint(next.getEndpoint(), now.getEndpoint())) {
      return;
    }
    for (Site site : fileSystem.getSitesList()) {
      if (!site.getEndpoint().isEmpty()) {
        throw new ErrorCodeException(
            ErrorCode.IN_USE,
            ("site '%s' has its own endpoint for the current bucket: first repeat its 'curvefs"
                    + " site add' with --replace and without --endpoint, or use 'curvefs site remove'")
                .formatted(site.getName()));
      }
    }
  }

  /** Adds a session's report to the totals of its site, if that site exists. */
  public static void count(LeaderTerm term, CoordinatorTables tables, int id, SiteReads reads) {
    Session session = reads.equals(SiteReads.getDefaultInstance()) ? null : tables.session(id);
    if (session == null) {
      return;
    }
    FileSystem fileSystem = tables.fileSystem(session.getFileSystem());
    String site = term.leases().withCurrentWorker(session).getSite();
    if (fileSystem != null && Sites.find(fileSystem, site).isPresent()) {
      term.siteReads().add(fileSystem.getId(), site, reads);
    }
  }

  public static CoordinateReply list(
      LeaderTerm term, CoordinatorTables tables, List<FileSystem> fileSystems) {
    CoordinateReply.Builder reply = CoordinateReply.newBuilder();
    for (FileSystem fileSystem : fileSystems) {
      if (fileSystem.getSitesCount() == 0) {
        continue;
      }
      List<String> mounted =
          tables.sessionsOf(fileSystem.getId()).stream()
              .map(session -> term.leases().withCurrentWorker(session).getSite())
              .toList();
      for (Site site : FileSystemSecrets.redacted(fileSystem).getSitesList()) {
        reply.addSites(
            SiteStatus.newBuilder()
                .setFileSystem(fileSystem.getName())
                .setSite(site)
                .setMounts(Collections.frequency(mounted, site.getName()))
                .setReads(term.siteReads().of(fileSystem.getId(), site.getName()))
                .setReadsSince(term.siteReads().since()));
      }
    }
    return reply.build();
  }

  private static ErrorCodeException bad(String detail) {
    return new ErrorCodeException(ErrorCode.BAD_REQUEST, detail);
  }
}
