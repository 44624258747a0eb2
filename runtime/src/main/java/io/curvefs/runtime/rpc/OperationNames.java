package io.curvefs.runtime.rpc;

/**
 * The names of requests and Raft log entries in metric labels and in the log of administrative
 * requests. Programs match these names, so a renamed operation keeps the one it was released with.
 */
public final class OperationNames {
  private OperationNames() {}

  /** Returns the name of an {@link RpcMethod} or of the case of a protobuf oneof, in capitals. */
  public static String of(Enum<?> operation) {
    return switch (operation.name()) {
      case "AUTHENTICATE" -> "ENTER";
      case "DRAIN_SERVER" -> "EMPTY_SERVER";
      case "FREE_TRUNCATED_CHUNKS" -> "FREE_CUT";
      case "GET_INODE_OR_DENTRY" -> "LOOK_AT";
      case "GET_SHARED_SLICES" -> "ASK_SHARED";
      case "PREALLOCATE" -> "PROMISE";
      case "RECONFIGURE_GROUP" -> "STEER";
      case "REMOVE_GARBAGE_ROWS" -> "FORGET_GARBAGE";
      case "REQUEST_LOAN" -> "ASK_LOAN";
      case "SERVER_HEARTBEAT" -> "SERVER_BEAT";
      case "SET_SECURITY_ATTRIBUTES" -> "SET_RIGHTS";
      default -> operation.name();
    };
  }
}
