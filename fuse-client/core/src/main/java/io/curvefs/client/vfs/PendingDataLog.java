package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.lease.EntryName;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.namespace.UploadWaiter.Upload;
import io.curvefs.client.paths.DirectoryPathResolver;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Logs which files programs are waiting for, and which they cannot read. A checkpoint has hundreds
 * of shards, so it logs one line a minute for each directory, writer and state. Thread-safe.
 */
final class PendingDataLog {
  private static final Logger log = LoggerFactory.getLogger(PendingDataLog.class);
  private static final int FILES_MAX = 10_000;
  private static final Duration QUIET_PERIOD = Duration.ofMinutes(1);

  private final NamespaceClient namespace;
  private final InodeId root;

  /** The names under which files with marks were looked up, because an inode has none. */
  private final Cache<InodeId, Name> names =
      Caffeine.newBuilder().maximumSize(FILES_MAX).executor(Runnable::run).build();

  private final Cache<Subject, Boolean> logged =
      Caffeine.newBuilder()
          .maximumSize(FILES_MAX)
          .expireAfterWrite(QUIET_PERIOD)
          .executor(Runnable::run)
          .build();

  private volatile String mountPoint = "";

  private record Name(InodeId parent, ByteString name) {}

  private record Subject(@Nullable InodeId directory, long writer, boolean isLost) {}

  private record Location(String file, String directory) {}

  PendingDataLog(NamespaceClient namespace, InodeId root) {
    this.namespace = namespace;
    this.root = root;
  }

  void setMountPoint(String path) {
    mountPoint = path;
  }

  void onName(InodeId parent, ByteString name, Attributes file) {
    if (!file.pending().isEmpty()) {
      names.put(file.id(), new Name(parent, name));
    }
  }

  void onWaiting(InodeId inode, Upload upload) {
    if (isFirst(inode, upload)) {
      log.info("{} {}: its readers wait for that", locate(inode).file, upload.describe());
    }
  }

  /** Returns the error for the reader. */
  ErrorCodeException onLost(InodeId inode, Upload upload) {
    if (!isFirst(inode, upload)) {
      return new ErrorCodeException(ErrorCode.EHOSTDOWN);
    }
    Location location = locate(inode);
    ErrorCodeException error = upload.error(location.file, location.directory);
    log.error("{}", error.getMessage());
    return error;
  }

  private boolean isFirst(InodeId inode, Upload upload) {
    Name name = names.getIfPresent(inode);
    Subject subject =
        new Subject(name == null ? null : name.parent, upload.mark().getWriter(), upload.isLost());
    // A long wait renews its entry, and so is logged once.
    return (upload.isLost()
            ? logged.asMap().putIfAbsent(subject, true)
            : logged.asMap().put(subject, true))
        == null;
  }

  private Location locate(InodeId inode) {
    Name name = names.getIfPresent(inode);
    String directory = name == null ? null : pathOf(name.parent);
    if (name == null || directory == null) {
      return new Location("inode " + inode, "DIR");
    }
    String file = directory + "/" + FileNameCodec.of(name.name);
    return new Location(
        file, CheckpointNames.runDirectory(mountPoint, file.substring(mountPoint.length())));
  }

  /** Returns the path of an entry for a message, or null if it is unknown. */
  @Nullable String pathOf(@Nullable EntryName entry) {
    String directory = entry == null ? null : pathOf(entry.parent());
    return entry == null || directory == null
        ? null
        : TerminalEscaper.escape(directory + "/" + FileNameCodec.of(entry.name()));
  }

  private @Nullable String pathOf(InodeId directory) {
    try {
      DirectoryPathResolver paths = new DirectoryPathResolver(namespace);
      ByteString top = paths.of(root);
      ByteString path = paths.of(directory);
      return top == null || path == null || !path.startsWith(top)
          ? null
          : mountPoint + FileNameCodec.of(path.substring(top.size()));
    } catch (ErrorCodeException e) {
      return null; // the message names the inode instead
    }
  }
}
