package io.curvefs.client.warmup;

import io.curvefs.error.RefusedException;
import io.curvefs.proto.FileType;
import java.io.IOException;

/** Why a file was not cached, or a job has not come to its end: in one line. */
final class Reasons {
  static final String VANISHED = "vanished meanwhile";
  static final String CHANGED = "changed meanwhile, again and again";

  /** Characters: several of them must go into one attribute, whatever a program has to say. */
  private static final int LENGTH_MAX = 1000;

  private Reasons() {}

  static String of(Throwable failure) {
    String message = failure instanceof IOException ? failure.getMessage() : "a defect: " + failure;
    String line = message == null ? failure.getClass().getSimpleName() : message.replace('\n', ' ');
    return line.length() <= LENGTH_MAX ? line : line.substring(0, LENGTH_MAX);
  }

  /** Whether it says that there is nothing at a path. */
  static boolean isAbsence(IOException failure) {
    return failure instanceof RefusedException refused
        && switch (refused.refusal()) {
          case ENOENT, ENOTDIR, ESTALE -> true; // the last: the directory is gone
          default -> false;
        };
  }

  /** Why what is no regular file is skipped. */
  static String ofIrregular(FileType type) {
    return switch (type) {
      case FIFO -> "a pipe";
      case SOCKET -> "a socket";
      case CHARACTER_DEVICE, BLOCK_DEVICE -> "a device";
      case REGULAR, DIRECTORY, SYMLINK, FILE_TYPE_UNKNOWN, UNRECOGNIZED -> "not a regular file";
    };
  }
}
