package io.curvefs.client.meta;

import io.curvefs.access.Token;
import io.curvefs.access.TokenSource.Keyring;
import io.curvefs.error.RefusedException;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.IssuedToken;
import io.curvefs.proto.Session;
import io.curvefs.rpc.ClusterMark;
import io.curvefs.rpc.LeaderClient;
import io.curvefs.rpc.Passport;
import io.curvefs.rpc.RpcClient;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.concurrent.ScheduledExecutorService;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Obtains a token for a running mount while authentication is being enabled on its cluster, and
 * saves it for the next mount.
 */
record OwnToken(Passport passport, Routes routes, ScheduledExecutorService timer) {
  private static final Logger log = LoggerFactory.getLogger(OwnToken.class);
  private static final int NOTE_CHARS_MAX = 200;

  /** Obtains a token with the same permissions that the session has now. */
  void take(String fileSystem, Session session, Duration bound) throws RefusedException {
    if (passport.isOfCluster()) {
      return;
    }
    String note = "taken by " + session.getHost() + ":" + session.getMountPoint();
    IssuedToken.Builder wanted =
        IssuedToken.newBuilder()
            .setNote(note.substring(0, Math.min(note.length(), NOTE_CHARS_MAX)))
            .setGrant(
                Grant.newBuilder()
                    .setId(Token.drawId(new SecureRandom()))
                    .setFileSystemName(fileSystem)
                    .setReadOnly(session.getReadOnly()));
    CoordinateRequest.Builder request =
        CoordinateRequest.newBuilder()
            .setCluster(ClusterMark.of(routes.cluster()))
            .setCreateToken(wanted);
    try (RpcClient rpc = new RpcClient(1, Passport.anonymous())) {
      Token token =
          Token.parse(
              Answers.await(
                      new LeaderClient(rpc, routes::members, timer).coordinate(request, bound))
                  .getToken());
      passport.take(token);
      keep(token, note);
    }
  }

  private static void keep(Token token, String note) {
    Path file = Keyring.ofThisUser().fileFor("mount-" + Token.idText(token.grant().getId()));
    try {
      Keyring.keep(file, token, note);
      log.info(
          "authentication is being enabled: this mount continues with {}, saved in {}",
          token,
          file);
    } catch (IOException e) {
      log.warn(
          "this mount continues with {} but cannot save it; the next mount needs a token"
              + " created by an admin: {}",
          token,
          e.toString());
    }
  }
}
