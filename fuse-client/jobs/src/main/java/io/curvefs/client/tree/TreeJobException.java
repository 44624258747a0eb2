package io.curvefs.client.tree;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.TreeProblem;
import java.io.IOException;

/** A failure that ends a job, with the path that it concerns. */
public final class TreeJobException extends IOException {
  private static final long serialVersionUID = 1;

  private final TreeProblem problem;

  /**
   * Creates the exception.
   *
   * @param path relative to the tree; empty for the tree itself
   * @param detail empty if the error code says everything
   */
  public TreeJobException(ByteString path, ErrorCode code, String detail) {
    super(detail.isEmpty() ? code.text() : detail);
    this.problem =
        TreeProblem.newBuilder().setPath(path).setErrno(code.code()).setDetail(detail).build();
  }

  /** Adds a path to a failure. */
  public TreeJobException(ByteString path, ErrorCodeException cause) {
    this(
        path,
        cause.errorCode(),
        cause.errorCode().isErrno() && cause.errorCode().text().equals(cause.getMessage())
            ? ""
            : String.valueOf(cause.getMessage()));
  }

  public TreeProblem problem() {
    return problem;
  }
}
