package io.curvefs.csi;

import io.curvefs.client.tree.TreeJobException;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.grpc.Status;
import java.io.IOException;
import java.io.Serial;
import java.nio.file.FileSystemException;

/** A failed CSI call, with the gRPC status code that the specification requires. */
final class CsiException extends IOException {
  @Serial private static final long serialVersionUID = 1;

  private final Status.Code code;

  CsiException(Status.Code code, String text) {
    super(text);
    this.code = code;
  }

  static CsiException invalid(String text) {
    return new CsiException(Status.Code.INVALID_ARGUMENT, text);
  }

  static void require(boolean isGiven, String field) throws CsiException {
    if (!isGiven) {
      throw invalid(field + " is missing");
    }
  }

  /** Maps any failure to a gRPC status. */
  static Status status(IOException failure) {
    if (failure instanceof ErrorCodeException refused
        && refused.errorCode() == ErrorCode.NO_TOKEN) {
      return Status.UNAUTHENTICATED.withDescription(
          "authentication required: reference a secret with the key 'token' in the storage"
              + " class, the snapshot class or the volume; see docs/operating/kubernetes.md");
    }
    if (failure instanceof TreeJobException job) {
      String path = job.problem().getPath().toStringUtf8();
      return code(ErrorCode.ofCode(job.problem().getErrno()))
          .toStatus()
          .withDescription((path.isEmpty() ? "" : path + ": ") + job.getMessage());
    }
    Status.Code code = Status.Code.INTERNAL;
    if (failure instanceof CsiException refusal) {
      code = refusal.code;
    } else if (failure instanceof ErrorCodeException refused) {
      code = code(refused.errorCode());
    }
    boolean namesOnlyAFile =
        failure instanceof FileSystemException file && file.getReason() == null;
    return code.toStatus()
        .withDescription(namesOnlyAFile ? failure.toString() : failure.getMessage());
  }

  private static Status.Code code(ErrorCode refusal) {
    return switch (refusal) {
      case NO_SUCH_FILE_SYSTEM, ENOENT -> Status.Code.NOT_FOUND;
      case NO_TOKEN, BAD_TOKEN -> Status.Code.UNAUTHENTICATED;
      case NOT_GRANTED, EACCES, EPERM, EROFS -> Status.Code.PERMISSION_DENIED;
      case ENOSPC, EDQUOT -> Status.Code.RESOURCE_EXHAUSTED;
      case EINVAL -> Status.Code.INVALID_ARGUMENT;
      case EOPNOTSUPP -> Status.Code.FAILED_PRECONDITION;
      case EAGAIN, TIMED_OUT, UNREACHABLE, BUSY, WRONG_STATE -> Status.Code.UNAVAILABLE;
      default -> Status.Code.INTERNAL;
    };
  }
}
