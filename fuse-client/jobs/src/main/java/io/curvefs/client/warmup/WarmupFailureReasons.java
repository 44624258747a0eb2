package io.curvefs.client.warmup;

import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.file.object.ImportedReadException;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** One-line explanations of why a file was not cached or a job did not complete. */
final class WarmupFailureReasons {
  static final String VANISHED = "vanished meanwhile";
  static final String DENIED = "permission denied";
  static final String CHANGED = "changed meanwhile, again and again";
  static final String OUTSIDE = "leads out of the mount";
  static final String NO_COMMAND =
      OUTSIDE + ": if it leads back in, run 'curvefs warmup add' without --detached";
  static final String TOO_MANY_LINKED =
      "too many symbolic links to directories for the job's memory";
  static final String DIRECTORY_IN_ORDER = "a directory: an order is made of files";

  /** The reasons for skipping a path at which a program may still find data. */
  static final Set<String> LEAVING_DATA =
      Set.of(CHANGED, OUTSIDE, NO_COMMAND, TOO_MANY_LINKED, DIRECTORY_IN_ORDER, MountPoints.REASON);

  /**
   * Maximum length in characters. Several reasons must fit in one xattr, however long an error
   * message is.
   */
  private static final int LENGTH_MAX = 1000;

  private WarmupFailureReasons() {}

  static String of(Throwable failure) {
    String message =
        failure instanceof IOException
            ? ImportedReadException.messageWithoutSource(failure)
            : "a defect: " + failure;
    String line = message == null ? failure.getClass().getSimpleName() : message.replace('\n', ' ');
    return line.length() <= LENGTH_MAX ? line : line.substring(0, LENGTH_MAX);
  }

  /**
   * Returns null unless a transfer from volumes failed only because of what happened to its file.
   */
  static @Nullable String skipReasonOf(IOException failure, boolean isLastAttempt) {
    ErrorCode code = failure instanceof ErrorCodeException refused ? refused.errorCode() : null;
    if (code == ErrorCode.ENOENT) {
      return VANISHED;
    }
    return code == ErrorCode.CHANGED && isLastAttempt ? CHANGED : null;
  }

  /** Whether the error means that the path does not exist. */
  static boolean isNotFound(IOException failure) {
    return failure instanceof ErrorCodeException refused
        && switch (refused.errorCode()) {
          case ENOENT, ENOTDIR, ESTALE -> true; // ESTALE: the directory is gone
          default -> false;
        };
  }

  /** Returns the reason for skipping an inode that is not a regular file. */
  static String ofIrregular(FileType type) {
    return switch (type) {
      case FIFO -> "a pipe";
      case SOCKET -> "a socket";
      case CHARACTER_DEVICE, BLOCK_DEVICE -> "a device";
      case REGULAR, DIRECTORY, SYMLINK, FILE_TYPE_UNKNOWN, UNRECOGNIZED -> "not a regular file";
    };
  }
}
