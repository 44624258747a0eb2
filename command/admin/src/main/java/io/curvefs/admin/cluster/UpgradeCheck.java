package io.curvefs.admin.cluster;

import io.curvefs.admin.cluster.StorageKeyAudit.Finding;
import io.curvefs.admin.cluster.UpgradeReport.Item;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.filesystem.FileSystemSecrets;
import io.curvefs.metaserver.coordinator.filesystem.ForbiddenAccess;
import io.curvefs.proto.Client;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Grant;
import io.curvefs.proto.IssuedToken;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.ListTokensRequest;
import io.curvefs.proto.Session;
import io.curvefs.proto.SessionOwners;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.GrantChecks;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.io.LocalHostName;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Finds what this release will refuse in a cluster that runs the previous one. It sends only
 * requests that the previous release answers, and changes nothing in the cluster.
 */
public final class UpgradeCheck {
  private final StorageKeyAudit keys;
  private final List<Item> refused = new ArrayList<>();
  private final List<Item> unsafe = new ArrayList<>();
  private final List<Item> notes = new ArrayList<>();

  private UpgradeCheck(StorageKeyAudit keys) {
    this.keys = keys;
  }

  /**
   * Checks a cluster, and the token files of this host.
   *
   * @param hostTokens the tokens in the default places
   */
  public static UpgradeReport run(AdminClient client, TokenSource hostTokens) throws IOException {
    requireAdmin(client);
    UpgradeCheck check = new UpgradeCheck(StorageKeyAudit.of(client));
    List<Client> mounts =
        client
            .callCoordinator(
                CoordinateRequest.newBuilder().setListClients(ListFsRequest.getDefaultInstance()))
            .getClientsList();
    if (client.credentials().isBoundToCluster()) {
      Map<Long, IssuedToken> tokens = usableTokens(client, mounts);
      check.keys.fileSystems().forEach(own -> check.checkTokens(own, tokens));
      mounts.forEach(mount -> check.checkTokenOf(mount, tokens));
      mounts.forEach(mount -> check.checkSessionOwner(mount, tokens));
    } else if (!hostTokens.read().isEmpty()) {
      check.refused.add(
          new Item(
              "host",
              LocalHostName.get(),
              "",
              "it has tokens, and this cluster has no authentication, so its commands and new"
                  + " mounts reject the cluster",
              "add --no-auth to its commands and -o noauth to its mounts when you install this"
                  + " release, or run 'curvefs cluster enable-auth'"));
    }
    mounts.forEach(check::checkRelease);
    hostTokens.exposedFiles().forEach(check::reportExposed);
    return new UpgradeReport(check.refused, check.unsafe, check.notes);
  }

  /** Another token would see fewer file systems and keys, and so miss findings. */
  private static void requireAdmin(AdminClient client) throws IOException {
    try {
      client.callCoordinator(CoordinateRequest.newBuilder().setGetHolds(0)); // only admins may
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.NO_SUCH_FILE_SYSTEM) {
        throw e;
      }
    }
  }

  /** Includes the tokens of mounts that a restore has removed from the list. */
  private static Map<Long, IssuedToken> usableTokens(AdminClient client, List<Client> mounts)
      throws IOException {
    CoordinateReply listed =
        client.callCoordinator(
            CoordinateRequest.newBuilder().setListTokens(ListTokensRequest.getDefaultInstance()));
    Map<Long, IssuedToken> tokens = new LinkedHashMap<>();
    listed.getTokensList().forEach(token -> tokens.put(token.getGrant().getId(), token));
    for (Client mount : mounts) {
      Grant grant = mount.getCaller().getGrant();
      tokens.putIfAbsent(grant.getId(), IssuedToken.newBuilder().setGrant(grant).build());
    }
    long now = Instant.now().getEpochSecond();
    tokens.values().removeIf(token -> !GrantChecks.isUsable(token, listed.getKeyStatus(), now));
    return tokens;
  }

  private void checkTokens(FileSystem own, Map<Long, IssuedToken> tokens) {
    List<Finding> ofReadOnlyKeys = keys.test(ForbiddenAccess.ofReadOnlyKeys(own));
    for (Finding found : ofReadOnlyKeys) {
      unsafe.add(new Item("file_system", own.getName(), "", found.problem(), found.fix()));
    }
    for (IssuedToken token : tokens.values()) {
      Grant grant = token.getGrant();
      if (!GrantChecks.covers(grant, own.getId())) {
        continue;
      }
      String id = AccessToken.idText(grant.getId());
      FileSystemSecrets.refusal(grant, own)
          .ifPresent(
              refusal ->
                  (grant.getFileSystem() == 0 ? notes : refused)
                      .add(refusedToken(token, own, refusal)));
      for (Finding found : keys.test(ForbiddenAccess.of(grant, own, keys.fileSystems()))) {
        if (!ofReadOnlyKeys.contains(found)) {
          unsafe.add(new Item("token", id, token.getNote(), found.problem(), found.fix()));
        }
      }
    }
  }

  private static Item refusedToken(
      IssuedToken token, FileSystem own, FileSystemSecrets.Refusal refusal) {
    String id = AccessToken.idText(token.getGrant().getId());
    return token.getGrant().getFileSystem() == 0
        ? new Item(
            "token",
            id,
            token.getNote(),
            "it still serves monitoring, but cannot read the files of '%s': %s"
                .formatted(own.getName(), refusal.cause()),
            "if a host mounts with it, " + refusal.fix())
        : new Item(
            "token",
            id,
            token.getNote(),
            refusal.cause(),
            "%s, or run 'curvefs cluster token revoke %s'".formatted(refusal.fix(), id));
  }

  private void checkTokenOf(Client mount, Map<Long, IssuedToken> tokens) {
    // A new leader knows only the token that opened the session, until the next heartbeat.
    long id =
        mount.getCaller().hasGrant()
            ? mount.getCaller().getGrant().getId()
            : mount.getSession().getToken();
    IssuedToken token = tokens.get(id);
    Optional<FileSystemSecrets.Refusal> refusal =
        keys.fileSystems().stream()
            .filter(own -> own.getName().equals(mount.getFileSystem()))
            .findAny()
            .flatMap(
                own ->
                    token == null
                        ? Optional.empty()
                        : FileSystemSecrets.refusal(token.getGrant(), own));
    refusal.ifPresent(
        found ->
            refuse(
                mount,
                "it uses token %s, but %s".formatted(AccessToken.idText(id), found.cause()),
                found.fix()));
  }

  /** A new leader gives a session only to the token that opened it, while that is valid. */
  private void checkSessionOwner(Client mount, Map<Long, IssuedToken> tokens) {
    Grant current = mount.getCaller().getGrant();
    long opener = mount.getSession().getToken();
    IssuedToken listed = tokens.get(opener);
    if (current.getReadOnly()
        && opener != 0
        && listed != null
        && listed.getGrant().getKeyGeneration() >= current.getKeyGeneration()
        && !GrantChecks.owns(
            mount.getCaller(), SessionOwners.newBuilder().addTokens(opener).build())) {
      String id = AccessToken.idText(opener);
      refuse(
          mount,
          ("it uses read-only token %s, but opened its session with token %s, which is still valid;"
                  + " without that token, it loses the session at the next election, and can lose"
                  + " its locks")
              .formatted(AccessToken.idText(current.getId()), id),
          "run 'curvefs cluster token revoke %s' once no host uses that token, or mount it again"
              .formatted(id));
    }
  }

  /** Uses the field by which {@code UnnumberedPeers} recognizes the previous release. */
  private void checkRelease(Client mount) {
    boolean isRecent =
        mount.hasWorker()
            ? mount.getWorker().getFollowsSplits()
            : mount.getSession().getFollowsSplits();
    if (!isRecent) {
      refuse(
          mount,
          "it runs a release before 0.9",
          "run the 'curvefs upgrade' of 0.9 on it, or mount it again with 0.9");
    }
  }

  private void refuse(Client mount, String problem, String fix) {
    Session session = mount.getSession();
    String name = session.getHost() + ":" + session.getMountPoint();
    refused.add(new Item("mount", name, session.getCsiVolume(), problem, fix));
  }

  private void reportExposed(Path file) {
    refused.add(
        new Item(
            "file",
            file.toString(),
            "",
            "every user of this host can read its tokens, so commands and new mounts do not start",
            "run 'chmod 600 %s', and replace its tokens".formatted(file)));
  }
}
