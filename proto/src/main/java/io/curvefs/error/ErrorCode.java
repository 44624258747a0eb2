package io.curvefs.error;

import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The error codes with which a request can fail. Codes below 1000 are Linux errno values (errno(3))
 * and are passed to the application unchanged; the others are internal to CurveFS processes.
 */
public enum ErrorCode {
  EPERM(1, "operation not permitted"),
  ENOENT(2, "no such file or directory"),
  EINTR(4, "interrupted"),
  EIO(5, "input/output error"),
  ENXIO(6, "no such device or address"),
  E2BIG(7, "argument too long"),
  EBADF(9, "bad file descriptor"),
  EAGAIN(11, "resource temporarily unavailable"),
  ENOMEM(12, "out of memory"),
  EACCES(13, "permission denied"),
  EBUSY(16, "device or resource busy"),
  EEXIST(17, "file exists"),
  EXDEV(18, "cross-device link"),
  ENODEV(19, "no such device"),
  ENOTDIR(20, "not a directory"),
  EISDIR(21, "is a directory"),
  EINVAL(22, "invalid argument"),
  EFBIG(27, "file too large"),
  ENOSPC(28, "no space left on device"),
  EROFS(30, "read-only file system"),
  EMLINK(31, "too many links"),
  ERANGE(34, "result too large"),
  EDEADLK(35, "resource deadlock avoided"),
  ENAMETOOLONG(36, "file name too long"),
  ENOLCK(37, "no locks available"),
  ENOSYS(38, "function not implemented"),
  ENOTEMPTY(39, "directory not empty"),
  ELOOP(40, "too many levels of symbolic links"),
  ENODATA(61, "no data available"),
  EOPNOTSUPP(95, "operation not supported"),
  EHOSTDOWN(112, "host is down"),
  ESTALE(116, "stale file handle"),
  EDQUOT(122, "disk quota exceeded"),

  /** Another server leads the group. The reply names it if it is known. */
  NOT_LEADER(1000, "not the leader"),
  /** This server does not host the group or partition: the caller's routing table is stale. */
  WRONG_GROUP(1001, "not served here"),
  /** The session has expired; a new session is needed. */
  SESSION_EXPIRED(1002, "session expired"),
  /** A transient condition; retry after a short delay. */
  BUSY(1003, "busy"),
  /** No response arrived before the timeout. Whether the request was executed is unknown. */
  TIMED_OUT(1004, "timed out"),
  /** No server is listening at the address. The request was not executed. */
  UNREACHABLE(1005, "unreachable"),
  NO_SUCH_FILE_SYSTEM(1006, "no such file system"),
  NAME_TAKEN(1007, "the name is already in use"),
  MOUNTED(1008, "it is mounted"),
  /** The target is currently being created or deleted. */
  WRONG_STATE(1009, "not possible in the current state"),
  /** The request is malformed, which is a bug in the caller. */
  BAD_REQUEST(1010, "malformed request"),
  OTHER_CLUSTER(1011, "belongs to another cluster"),
  /** The file system's bucket cannot be used; the detail says why. */
  BAD_OBJECT_STORE(1012, "object store not usable"),
  /** A bug in the server; its log has the cause. */
  INTERNAL(1013, "internal error"),
  NO_SUCH_CACHE_CLUSTER(1014, "no such memcached cluster"),
  /** The target is still referenced; the detail says by what. */
  IN_USE(1015, "in use"),
  /**
   * The volumes have no free space now, but quarantined or reserved blocks may be released soon.
   */
  SPACE_QUARANTINED(1016, "freed or reserved blocks may come free soon"),
  /** A volume cannot be used; the detail says why. */
  BAD_VOLUME(1017, "volume not usable"),
  /** The blocks are not, or no longer, reserved by the session: they must not be written to. */
  NOT_RESERVED(1018, "the blocks are not reserved by this session"),
  /** The file's version differs from the one that the change was based on. */
  CHANGED(1019, "the file was changed concurrently"),
  /** Like ENOSPC, but deleted files that are still open hold blocks until their last close. */
  SPACE_HELD_OPEN(1020, "no space left, except in deleted files that are still open"),
  /** The leader accepts no inline blocks now: the sender must upload them and commit again. */
  INLINE_DECLINED(1021, "small writes are not accepted now"),
  /** The file has a pending mark: wait for its upload, and try again. */
  UPLOAD_PENDING(1022, "the file is still being uploaded from a write-back journal"),
  /** A slice of an append would span two chunks: upload a copy of it, and try again. */
  SPANS_CHUNKS(1023, "the appended data spans two chunks"),
  /** The file no longer has the extents that a commit expects: merge it, and try again. */
  OVERWRITTEN(1025, "another host has written to the same range"),
  /** The rows or the hold of a view are gone: start again with a new view. */
  VIEW_LOST(1030, "the consistent view was lost"),
  /** The metaserver is not, or is no longer, a member of the cluster. */
  NO_MEMBER(1040, "not a metaserver of the cluster"),
  /** A state that the caller has seen is not in the Raft group's past. Nothing was executed. */
  HISTORY_LOST(1041, "the metadata has returned to an earlier state"),
  /** Authentication is enabled, and the client presented no token for this cluster. */
  NO_TOKEN(1050, "authentication required"),
  /**
   * The token is forged, expired or revoked, or the server cannot prove that it belongs to the
   * token's cluster.
   */
  BAD_TOKEN(1051, "the token is not valid"),
  NOT_GRANTED(1052, "the token does not permit this operation");

  private static final Map<Integer, ErrorCode> BY_CODE =
      Stream.of(values())
          .collect(Collectors.toUnmodifiableMap(ErrorCode::code, Function.identity()));

  private final int code;
  private final String text;

  ErrorCode(int code, String text) {
    this.code = code;
    this.text = text;
  }

  /** Returns the wire code. Codes below 1000 are Linux errno values. */
  public int code() {
    return code;
  }

  /** Returns a description for messages. */
  public String text() {
    return text;
  }

  /** Whether an application may see the code as its errno. */
  public boolean isErrno() {
    return code < 1000;
  }

  /** Decodes a wire code. An unknown code from a newer peer maps to {@link #INTERNAL}. */
  public static ErrorCode ofCode(int code) {
    return BY_CODE.getOrDefault(code, INTERNAL);
  }
}
