package io.curvefs.csi;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.cli.paths.DirectoryPathResolver;
import io.curvefs.client.job.JobCaller;
import io.curvefs.client.meta.MetaClient;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.tree.RemoveJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Quota;
import io.curvefs.proto.RemoveTree;
import io.curvefs.proto.SetXattr;
import io.grpc.Status;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Accesses the directory of a CSI volume through its own session. A dynamic volume's directory has
 * a marker, an extended attribute with the volume ID, before it gets its final name. A directory
 * without the marker is never returned as a new volume, resized or deleted. Symbolic links are
 * never followed.
 */
final class CsiVolumeDirectory implements AutoCloseable {
  private static final ByteString MARK = ByteString.copyFromUtf8("trusted.csi.volume");
  private static final int PARENT_MODE = 0755;
  private static final int REMOVAL_THREADS = 8;

  private final CsiVolumeHandle handle;
  private final MetaClient meta;
  private final NamespaceClient namespace;

  CsiVolumeDirectory(
      CsiSessionFactory sessions, CsiVolumeHandle handle, Map<String, String> secrets)
      throws IOException {
    this.handle = handle;
    this.meta = sessions.open(handle.fileSystem(), CsiSessionFactory.token(secrets));
    this.namespace = new NamespaceClient(meta, MetaOptions.DEFAULTS);
  }

  /** Returns the directory, or null if it does not exist. */
  private @Nullable InodeId find() throws ErrorCodeException {
    try {
      return new DirectoryPathResolver(namespace).find(ByteString.copyFromUtf8(handle.path()));
    } catch (ErrorCodeException e) {
      if (List.of(ErrorCode.ENOENT, ErrorCode.ENOTDIR, ErrorCode.ESTALE, ErrorCode.ENAMETOOLONG)
          .contains(e.errorCode())) {
        return null;
      }
      throw e;
    }
  }

  /**
   * Returns the directory.
   *
   * @throws CsiException NOT_FOUND if it does not exist
   */
  @CanIgnoreReturnValue
  InodeId require() throws IOException {
    InodeId directory = find();
    if (directory == null) {
      throw new CsiException(
          Status.Code.NOT_FOUND,
          ("%s is not a directory in '%s': create it, or correct the volumeHandle; symbolic"
                  + " links are not followed")
              .formatted(handle.path(), handle.fileSystem()));
    }
    return directory;
  }

  /**
   * Creates the volume unless it exists. It is built under a hidden name, where a retried call
   * resumes.
   *
   * @param bytesMax 0 for no limit
   * @return the volume's actual limit
   */
  long create(StorageClassParameters parameters, long bytesMax) throws IOException {
    InodeId existing = find();
    if (existing != null) {
      requireMark(existing, Status.Code.ALREADY_EXISTS);
      return quota(existing).getBytesMax();
    }
    if (!meta.supportsExtendedFeatures()) {
      throw new CsiException(
          Status.Code.FAILED_PRECONDITION,
          "some metaservers run an older version without quotas: upgrade all of them");
    }
    InodeId parent = InodeId.ROOT;
    for (String name : handle.names().subList(0, handle.names().size() - 1)) {
      parent = ensureDirectory(parent, name, Create.newBuilder().setMode(PARENT_MODE));
    }
    String hidden = "." + name().toStringUtf8() + ".new";
    InodeId directory =
        ensureDirectory(
            parent,
            hidden,
            Create.newBuilder()
                .setMode(parameters.mode())
                .setUid(parameters.uid())
                .setGid(parameters.gid()));
    meta.quotas()
        .set(
            directory,
            Quota.newBuilder().setBytesMax(bytesMax).setInodesMax(parameters.inodesMax()).build());
    namespace.setXattr(
        SetXattr.newBuilder().setInode(directory.value()).setName(MARK).setValue(mark()));
    namespace.mutator().renameNoReplace(parent, ByteString.copyFromUtf8(hidden), parent, name());
    return bytesMax;
  }

  private InodeId ensureDirectory(InodeId parent, String name, Create.Builder create)
      throws IOException {
    ByteString bytes = ByteString.copyFromUtf8(name);
    try {
      return namespace
          .mutator()
          .create(create.setParent(parent.value()).setName(bytes).setType(FileType.DIRECTORY))
          .id();
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.EEXIST) {
        throw e;
      }
    }
    InodeId existing = namespace.fetchChild(parent, bytes);
    if (!namespace.attributes(existing).isDirectory()) {
      throw CsiException.invalid(
          ("'%s' in the path of %s is not a directory: choose another path; symbolic links"
                  + " are not followed")
              .formatted(name, handle));
    }
    return existing;
  }

  /**
   * Raises the limit. Never lowers it, and leaves an unlimited volume unlimited.
   *
   * @return the capacity in bytes that the volume has at least
   */
  long expand(long bytesMax) throws IOException {
    InodeId directory = require();
    requireMark(directory, Status.Code.FAILED_PRECONDITION);
    Quota quota = quota(directory);
    if (quota.getBytesMax() != 0 && quota.getBytesMax() < bytesMax) {
      meta.quotas().set(directory, quota.toBuilder().setBytesMax(bytesMax).build());
    }
    return Math.max(bytesMax, quota.getBytesMax());
  }

  /** Removes the volume and its contents, if it exists. The marker is removed last. */
  void delete() throws IOException {
    InodeId directory = find();
    if (directory != null) {
      requireMark(directory, Status.Code.FAILED_PRECONDITION);
      InodeId parent = new InodeId(namespace.attributes(directory).parent());
      RemoveTree tree = RemoveTree.newBuilder().setName(name()).build();
      try {
        new TreeJobContext(JobCaller.ROOT, parent, REMOVAL_THREADS)
            .run(new RemoveJob(namespace, tree, (from, removed) -> {}));
      } catch (TreeJobException e) {
        throw new ErrorCodeException(
            ErrorCode.ofCode(e.problem().getErrno()), String.valueOf(e.getMessage()));
      }
      if (find() != null) {
        throw new CsiException(
            Status.Code.FAILED_PRECONDITION,
            "%s is still being written to: stop its writers; a retry removes the rest"
                .formatted(handle));
      }
    }
  }

  private void requireMark(InodeId directory, Status.Code otherwise) throws IOException {
    if (!handle.isDynamic()
        || !meta.reads().xattrNames(directory).contains(MARK)
        || !meta.reads().xattr(directory, MARK).equals(mark())) {
      throw new CsiException(
          otherwise,
          ("%s in '%s' was not created by the driver and is left untouched: move it away,"
                  + " or use it as a static volume")
              .formatted(handle.path(), handle.fileSystem()));
    }
  }

  private Quota quota(InodeId directory) throws ErrorCodeException {
    return namespace.freshAttributes(directory).extras().getQuota();
  }

  private ByteString mark() {
    return ByteString.copyFromUtf8(handle.toString());
  }

  private ByteString name() {
    return ByteString.copyFromUtf8(handle.names().get(handle.names().size() - 1));
  }

  @Override
  public void close() {
    meta.close();
  }
}
