package io.curvefs.cli.support;

import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.util.Locale;
import java.util.Map;

/** Adds a one-line reason to java.nio exceptions that convey it only through their class. */
public final class NioExceptionMessages {
  private static final Map<Class<?>, String> REASONS =
      Map.of(
          NoSuchFileException.class,
          "does not exist",
          FileAlreadyExistsException.class,
          "already exists",
          AccessDeniedException.class,
          "permission denied",
          NotDirectoryException.class,
          "is not a directory");

  private NioExceptionMessages() {}

  /** Returns the cause of a failed file operation, without the path. */
  public static String reason(IOException failure) {
    if (failure instanceof NoSuchFileException) {
      return "no such file or directory";
    }
    if (failure instanceof AccessDeniedException) {
      return "permission denied";
    }
    String reason =
        failure instanceof FileSystemException known && known.getReason() != null
            ? known.getReason().toLowerCase(Locale.ROOT)
            : String.valueOf(failure.getMessage());
    return reason.equalsIgnoreCase("host is down")
        ? reason + "; if the file is in a CurveFS mount, see 'curvefs writeback status'"
        : reason;
  }

  public static IOException withReason(IOException failure) {
    if (!(failure instanceof FileSystemException known) || known.getReason() != null) {
      return failure;
    }
    String reason = REASONS.getOrDefault(failure.getClass(), failure.getClass().getSimpleName());
    return new IOException(known.getFile() + ": " + reason, failure);
  }
}
