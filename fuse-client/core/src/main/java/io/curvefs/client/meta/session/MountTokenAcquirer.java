package io.curvefs.client.meta.session;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.IssuedToken;
import io.curvefs.proto.Session;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ClusterIdTag;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.ScheduledExecutorService;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Obtains a token for a running mount while authentication is being enabled on its cluster, and
 * saves it for the next mount.
 */
record MountTokenAcquirer(
    Network network,
    ClientCredentials credentials,
    MountRoutingTable routes,
    ScheduledExecutorService timer) {
  private static final Logger log = LoggerFactory.getLogger(MountTokenAcquirer.class);
  private static final int NOTE_CHARS_MAX = 200;

  /** Obtains a token with the same permissions that the session has now. */
  void acquire(String fileSystem, Session session, Duration timeout) throws ErrorCodeException {
    if (credentials.isBoundToCluster()) {
      return;
    }
    try (RpcTransport rpc = network.connect(1, ClientCredentials.anonymous())) {
      acquire(new LeaderClient(rpc, routes::members, timer), fileSystem, session, timeout);
    }
  }

  private void acquire(LeaderClient anonymous, String fileSystem, Session session, Duration timeout)
      throws ErrorCodeException {
    Scheduler scheduler = anonymous.scheduler();
    String note = "taken by " + session.getHost() + ":" + session.getMountPoint();
    IssuedToken.Builder wanted =
        IssuedToken.newBuilder()
            .setNote(note.substring(0, Math.min(note.length(), NOTE_CHARS_MAX)))
            .setGrant(
                Grant.newBuilder()
                    .setId(AccessToken.randomId(scheduler.random()))
                    .setFileSystemName(fileSystem)
                    .setReadOnly(session.getReadOnly()));
    CoordinateRequest.Builder request =
        CoordinateRequest.newBuilder()
            .setCluster(ClusterIdTag.of(routes.cluster()))
            .setCreateToken(wanted);
    AccessToken token =
        AccessToken.parse(
            RpcFutures.await(scheduler, anonymous.coordinate(request, timeout)).getToken());
    credentials.adopt(token);
    save(token, note);
  }

  private static void save(AccessToken token, String note) {
    Path file = Keyring.ofThisUser().fileFor("mount-" + AccessToken.idText(token.grant().getId()));
    try {
      Keyring.append(file, token, note);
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
