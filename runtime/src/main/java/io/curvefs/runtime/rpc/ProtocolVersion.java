package io.curvefs.runtime.rpc;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Routing;

/**
 * The protocol number, which grows by one with each release. A release talks only to itself and to
 * its two neighbours. Every request carries the sender's number, and every routing the
 * coordinator's. Pure.
 */
public final class ProtocolVersion {
  public static final int CURRENT = 22;
  public static final int PREVIOUS = CURRENT - 1;
  public static final String PREVIOUS_RELEASE = "0.9";

  private ProtocolVersion() {}

  public static boolean isSupported(int protocol) {
    return protocol >= PREVIOUS && protocol <= CURRENT + 1;
  }

  /**
   * Rejects a request before it has any effect, unless this release talks to its sender.
   *
   * @param protocol the number in the request's frame
   */
  public static void admit(int protocol, MessageLite request) throws ErrorCodeException {
    int sender = protocol == 0 ? UnnumberedPeers.protocolOf(request) : protocol;
    if (!isSupported(sender)) {
      boolean isFromServer =
          request instanceof CoordinateRequest coordinate && coordinate.hasServerHeartbeat();
      throw new ErrorCodeException(
          isFromServer ? ErrorCode.NO_MEMBER : ErrorCode.WRONG_STATE, // NO_MEMBER stops a server
          sender < CURRENT
              ? "the cluster runs a newer release, which does not accept this request from an older curvefs: install the metaservers' release on this host, and run that instead"
              : "the cluster runs a much older release than this curvefs: upgrade the metaservers first");
    }
  }

  /** Rejects a cluster whose coordinator this release does not talk to. */
  public static void requireSupported(Routing routing) throws ErrorCodeException {
    requireSupported(
        routing.getProtocol() == 0 ? UnnumberedPeers.protocolOf(routing) : routing.getProtocol(),
        "a metaserver of the cluster");
  }

  /**
   * Rejects a running metaserver that this release does not talk to.
   *
   * @param server names it in the message
   */
  public static void requireSupported(int protocol, String server) throws ErrorCodeException {
    if (!isSupported(protocol)) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          protocol < CURRENT
              ? "%s runs a release before %s: upgrade to %s first, or stop all mounts and metaservers, install this release, and start them"
                  .formatted(server, PREVIOUS_RELEASE, PREVIOUS_RELEASE)
              : server + " runs a much newer release: install that release on this host");
    }
  }
}
