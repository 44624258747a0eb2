package io.curvefs.metaserver.coordinator;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Grant;
import io.curvefs.proto.Session;
import io.curvefs.runtime.auth.GrantChecks;
import org.jspecify.annotations.Nullable;

/** Decides which coordinator requests a non-admin token may make. Has no side effects. */
final class CoordinatorAccessPolicy {
  private CoordinatorAccessPolicy() {}

  /**
   * Checks that the caller's token permits a request.
   *
   * @throws ErrorCodeException with a message that states the token's scope
   */
  static void require(CoordinateRequest request, CoordinatorTables tables)
      throws ErrorCodeException {
    Grant grant = request.getCaller().getGrant();
    if (!GrantChecks.isAdmin(grant) && !allows(grant, request, tables)) {
      throw GrantChecks.permissionDenied(grant);
    }
    if (grant.getReadOnly()
        && request.hasOpenSession()
        && !request.getOpenSession().getSession().getReadOnly()) {
      throw new ErrorCodeException(
          ErrorCode.EROFS, GrantChecks.name(grant) + " is read-only: mount with '-o ro'");
    }
  }

  private static boolean allows(Grant grant, CoordinateRequest request, CoordinatorTables tables) {
    return switch (request.getKindCase()) {
      case GET_ROUTING -> covers(grant, request.getGetRouting().getFileSystem(), tables);
      case LIST_FS -> covers(grant, request.getListFs().getName(), tables);
      case CHECK_OLD_VERSIONS ->
          !request.getCheckOldVersions().isEmpty()
              && covers(grant, request.getCheckOldVersions(), tables);
      case LIST_CLIENTS -> covers(grant, request.getListClients().getName(), tables);
      case LIST_SITES -> covers(grant, request.getListSites().getName(), tables);
      case RANK_JOBS -> covers(grant, request.getRankJobs().getFileSystem(), tables);
      case OPEN_SESSION ->
          request.getOpenSession().getIdMin() == 0
              && covers(grant, request.getOpenSession().getFileSystem(), tables);
      case REPORT_LOST_HISTORY ->
          covers(grant, request.getReportLostHistory().getFileSystem(), tables);
      case HEARTBEAT -> mayUse(grant, tables.session(request.getHeartbeat().getSession()));
      case WATCH_SETTINGS ->
          request.getWatchSettings().getSession() != 0
              && mayUse(grant, tables.session(request.getWatchSettings().getSession()));
      case CONFIRM_SETTINGS ->
          mayChange(grant, request.getConfirmSettings().getFileSystem(), tables);
      case CLOSE_SESSION -> mayUse(grant, tables.session(request.getCloseSession().getSession()));
      case PUT_SOURCE ->
          !request.getPutSource().hasUsers()
              && mayChange(grant, request.getPutSource().getFileSystem(), tables);
      case REMOVE_SOURCE -> mayChange(grant, request.getRemoveSource().getFileSystem(), tables);
      case MOVE_SOURCES -> mayChange(grant, request.getMoveSources().getFileSystem(), tables);
      case ENABLE_SNAPSHOT_LIMITS -> mayChange(grant, request.getEnableSnapshotLimits(), tables);
      case ENABLE_OWNER_QUOTAS -> mayChange(grant, request.getEnableOwnerQuotas(), tables);
      case ENABLE_LINK_LISTS -> mayChange(grant, request.getEnableLinkLists(), tables);
      case ENABLE_WRITE_INTENTS -> mayChange(grant, request.getEnableWriteIntents(), tables);
      case VIEW ->
          !grant.getReadOnly() && GrantChecks.covers(grant, request.getView().getFileSystem());
      case LIST_BLOCK_GROUPS ->
          GrantChecks.covers(grant, request.getListBlockGroups().getFileSystem());
      case LIST_CACHE_CLUSTERS, LIST_TOKENS -> grant.getFileSystem() == 0;
      case BALANCE ->
          grant.getFileSystem() == 0 && request.getBalance().getKind() == BalanceRequest.Kind.SHOW;
      case CREATE_FS,
          DELETE_FS,
          SERVER_HEARTBEAT,
          PUT_CACHE_CLUSTER,
          REMOVE_CACHE_CLUSTER,
          BIND_CACHE_CLUSTER,
          PUT_SITE,
          REMOVE_SITE,
          ASSIGN_BLOCK_GROUPS,
          RELEASE_BLOCK_GROUPS,
          PUT_VOLUMES,
          CHANGE_HOLDS,
          RENEW_HOLD,
          GET_HOLDS,
          SET_TRASH,
          SET_WRITEBACK_RETENTION,
          SET_BACKUP_INTERVAL,
          BACK_UP_NOW,
          FIND_BACKUPS,
          SET_SMALL_WRITES,
          SET_BUCKET_KEYS,
          SET_READ_ONLY_KEYS,
          SET_BUCKET,
          JOIN_SERVER,
          REMOVE_SERVER,
          MOVE_REPLICA,
          SPLIT_GROUP,
          DRAIN_SERVER,
          BALANCE_LIMITS,
          CREATE_TOKEN,
          REVOKE_TOKEN,
          RECORD_KEY,
          END_GRACE,
          KIND_NOT_SET ->
          false;
    };
  }

  /**
   * Whether the token covers the named file system. A later file system with the same name is not
   * covered.
   *
   * @param name the name; empty for no file system, or for all that the token covers
   */
  private static boolean covers(Grant grant, String name, CoordinatorTables tables) {
    if (grant.getFileSystem() == 0 || name.isEmpty()) {
      return true;
    }
    FileSystem named = tables.fileSystem(name);
    return name.equals(grant.getFileSystemName())
        && (named == null || named.getId() == grant.getFileSystem());
  }

  /** Whether the token may write to the named file system. */
  private static boolean mayChange(Grant grant, String name, CoordinatorTables tables) {
    return !grant.getReadOnly() && !name.isEmpty() && covers(grant, name, tables);
  }

  /**
   * Whether the token may use a session.
   *
   * @param session the session, or null if it has ended, which the request itself then reports
   */
  private static boolean mayUse(Grant grant, @Nullable Session session) {
    return session == null
        || GrantChecks.mayUse(grant, session.getFileSystem(), session.getReadOnly());
  }
}
