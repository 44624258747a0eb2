package io.curvefs.runtime.rpc;

import io.curvefs.error.ErrorCode;
import io.curvefs.proto.ServerInfo;
import java.io.Serial;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Rejects a request and names the server to send it to instead. Has no stack trace. */
public final class NotLeaderException extends Exception {
  @Serial private static final long serialVersionUID = 1;
  private final transient @Nullable ServerInfo leader;

  public NotLeaderException(@Nullable ServerInfo leader) {
    super(ErrorCode.NOT_LEADER.text(), null, false, false);
    this.leader = leader;
  }

  /** Returns the leader; empty during an election. */
  public Optional<ServerInfo> leader() {
    return Optional.ofNullable(leader);
  }
}
