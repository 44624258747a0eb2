package io.curvefs.hadoop;

import java.io.FileNotFoundException;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.Paths;
import org.apache.hadoop.fs.ParentNotDirectoryException;
import org.apache.hadoop.fs.PathIsNotEmptyDirectoryException;
import org.apache.hadoop.security.AccessControlException;
import org.jspecify.annotations.Nullable;

/** Converts Java's exceptions to those that Hadoop programs expect. */
final class HadoopErrors {
  private HadoopErrors() {}

  /** The message names {@code subject} instead of the path under {@code /proc}. */
  static IOException translate(FileSystemException cause, String subject) {
    IOException error;
    if (isBelowFile(cause.getFile()) || isBelowFile(cause.getOtherFile())) {
      error = new ParentNotDirectoryException(subject + ": Not a directory");
    } else if (cause instanceof NoSuchFileException) {
      error = new FileNotFoundException(subject + ": No such file or directory");
    } else if (cause instanceof FileAlreadyExistsException) {
      error = new org.apache.hadoop.fs.FileAlreadyExistsException(subject + ": File exists");
    } else if (cause instanceof AccessDeniedException) {
      error = new AccessControlException(subject + ": Permission denied");
    } else if (cause instanceof DirectoryNotEmptyException) {
      return new PathIsNotEmptyDirectoryException(subject);
    } else {
      error = new IOException(subject + ": " + cause.getReason());
    }
    error.initCause(cause);
    return error;
  }

  /** Java reports ENOTDIR only as localized text. */
  private static boolean isBelowFile(@Nullable String path) {
    Path ancestor = path == null ? null : Paths.get(path).getParent();
    while (ancestor != null && !Files.exists(ancestor)) {
      ancestor = ancestor.getParent();
    }
    return ancestor != null && Files.isRegularFile(ancestor);
  }
}
