package io.curvefs.csi;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.paths.DirectoryPathResolver;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.remove.RemoveJob;
import io.curvefs.client.tree.snapshot.SnapshotDirectory;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.RemoveTree;
import io.curvefs.proto.SetXattr;
import io.grpc.Status;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The session of one call, with the directory operations that volumes and snapshots share. Symbolic
 * links are never followed.
 */
final class CsiSession implements AutoCloseable {
  /** The attribute with the ID of what a volume or snapshot was made from. */
  static final ByteString SOURCE = ByteString.copyFromUtf8("trusted.csi.source");

  static final int JOB_THREADS = 8;

  private static final Logger log = LoggerFactory.getLogger(CsiSession.class);
  private static final int OWNER_ONLY = 0700;

  /** Several sessions share a small heap, and a job visits each file once. */
  private static final int CACHED_FILES = 20_000;

  private final NamespaceClient namespace;
  private final MetaClient meta;

  CsiSession(CsiSessionFactory sessions, String fileSystem, Map<String, String> secrets)
      throws IOException {
    this.meta = sessions.open(fileSystem, CsiSessionFactory.token(secrets));
    this.namespace = new NamespaceClient(meta, MetaOptions.DEFAULTS.withKnownFiles(CACHED_FILES));
  }

  MetaClient meta() {
    return meta;
  }

  NamespaceClient namespace() {
    return namespace;
  }

  /** Returns a directory, or null if it does not exist. */
  @Nullable InodeId find(String path) throws ErrorCodeException {
    try {
      return new DirectoryPathResolver(namespace).find(ByteString.copyFromUtf8(path));
    } catch (ErrorCodeException e) {
      if (List.of(ErrorCode.ENOENT, ErrorCode.ENOTDIR, ErrorCode.ESTALE, ErrorCode.ENAMETOOLONG)
          .contains(e.errorCode())) {
        return null;
      }
      throw e;
    }
  }

  /**
   * Returns the directory of a volume.
   *
   * @throws CsiException NOT_FOUND if it does not exist
   */
  InodeId require(CsiVolumeHandle volume) throws IOException {
    InodeId directory = find(volume.path());
    if (directory == null) {
      throw new CsiException(
          Status.Code.NOT_FOUND,
          ("%s is not a directory in '%s': create it, or correct the volumeHandle; symbolic"
                  + " links are not followed")
              .formatted(volume.path(), volume.fileSystem()));
    }
    return directory;
  }

  /** Returns the top directory of the complete snapshot at a path, or null if there is none. */
  @Nullable Inode findSnapshot(String path) throws ErrorCodeException {
    InodeId id = find(path);
    Inode top = id == null ? null : namespace.remover().inodes(List.of(id)).get(id.value());
    return top != null && SnapshotDirectory.isPublished(namespace, top) ? top : null;
  }

  InodeId ensureDirectory(InodeId parent, String name, Create.Builder create) throws IOException {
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
          "'"
              + name
              + "' is not a directory: move it away, or choose another path; symbolic links are not followed");
    }
    return existing;
  }

  /**
   * Returns a directory that only root can enter, for copies of trees whose ancestors may be
   * private.
   */
  InodeId ensurePrivateDirectory(InodeId parent, String name) throws IOException {
    InodeId directory = ensureDirectory(parent, name, Create.newBuilder().setMode(OWNER_ONLY));
    if (namespace.attributes(directory).uid() != 0) {
      throw new CsiException(
          Status.Code.FAILED_PRECONDITION,
          "the driver's directory '"
              + name
              + "' does not belong to root: move it away, or restore its owner");
    }
    return directory;
  }

  /** Returns an extended attribute; empty if it is not set. */
  String attribute(InodeId inode, ByteString name) throws ErrorCodeException {
    BatchClient reads = namespace.batches();
    return reads.xattrNames(inode).contains(name) ? reads.xattr(inode, name).toStringUtf8() : "";
  }

  void setAttribute(InodeId inode, ByteString name, String value) throws ErrorCodeException {
    namespace.setXattr(
        SetXattr.newBuilder()
            .setInode(inode.value())
            .setName(name)
            .setValue(ByteString.copyFromUtf8(value)));
  }

  /** Removes a directory, if it exists, with its contents and the snapshots in it. */
  void remove(String path) throws IOException {
    InodeId directory = find(path);
    if (directory == null) {
      return;
    }
    InodeId parent = new InodeId(namespace.attributes(directory).parent());
    RemoveTree tree =
        RemoveTree.newBuilder()
            .setName(ByteString.copyFromUtf8(path.substring(path.lastIndexOf('/') + 1)))
            .build();
    new TreeJobContext(JobCaller.ROOT, parent, JOB_THREADS)
        .run(
            new RemoveJob(namespace, tree, (from, removed) -> {})
                .withSnapshots(SnapshotDirectory.deleter(namespace, meta)));
    if (find(path) != null) {
      throw new CsiException(
          Status.Code.FAILED_PRECONDITION,
          path + " is still being written to: stop its writers; a retry removes the rest");
    }
  }

  /** Cleans up after a failure, and therefore does not throw. */
  void removeIfEmpty(InodeId parent, String name) {
    try {
      namespace.mutator().removeDirectory(parent, ByteString.copyFromUtf8(name));
    } catch (ErrorCodeException e) {
      log.info("{} is kept for the next attempt: {}", name, e.getMessage());
    }
  }

  @Override
  public void close() {
    meta.close();
  }
}
