package io.curvefs.csi;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.csi.proto.Csi.VolumeContentSource;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.Quota;
import io.grpc.Status;
import java.io.IOException;
import java.util.Map;

/**
 * Accesses the directory of a CSI volume through its own session. A dynamic volume's directory has
 * a marker, an extended attribute with the volume ID, before it gets its final name. A directory
 * without the marker is never returned as a new volume, resized or deleted. Symbolic links are
 * never followed.
 */
final class CsiVolumeDirectory implements AutoCloseable {
  private static final ByteString MARK = ByteString.copyFromUtf8("trusted.csi.volume");

  /** Keeps the users of other mounts out of the volumes. A volume's own mount begins below it. */
  private static final int PARENT_MODE = 0700;

  private final CsiVolumeHandle handle;
  private final CsiSession session;
  private final NamespaceClient namespace;
  private final MetaClient meta;

  CsiVolumeDirectory(
      CsiSessionFactory sessions, CsiVolumeHandle handle, Map<String, String> secrets)
      throws IOException {
    this.handle = handle;
    this.session = new CsiSession(sessions, handle.fileSystem(), secrets);
    this.namespace = session.namespace();
    this.meta = session.meta();
  }

  /**
   * Returns the directory.
   *
   * @throws CsiException NOT_FOUND if it does not exist
   */
  @CanIgnoreReturnValue
  InodeId require() throws IOException {
    return session.require(handle);
  }

  /**
   * Creates the volume unless it exists. It is built under a hidden name, where a retried call
   * resumes.
   *
   * @return the volume's actual limit in bytes; 0 for none
   */
  long create(StorageClassParameters parameters, Quota quota) throws IOException {
    if (session.find(handle.path()) == null) {
      InodeId parent = ensureParent();
      String hidden = "." + name().toStringUtf8() + ".new";
      Create.Builder create =
          Create.newBuilder()
              .setMode(parameters.mode())
              .setUid(parameters.uid())
              .setGid(parameters.gid());
      mark(session.ensureDirectory(parent, hidden, create), quota);
      namespace.mutator().renameNoReplace(parent, ByteString.copyFromUtf8(hidden), parent, name());
    }
    return capacityIfMadeFrom("");
  }

  /** Like {@link #create}, with the contents, mode and owner of a snapshot or another volume. */
  long createFrom(VolumeContentSource content, Quota quota, CsiCopyRunner copies)
      throws IOException {
    CsiVolumeCopy copy = new CsiVolumeCopy(session, handle, content);
    if (session.find(handle.path()) == null) {
      copies.run(
          handle,
          session,
          jobs -> {
            InodeId parent = ensureParent();
            InodeId work = copy.build(parent, quota, jobs);
            ByteString tree = ByteString.copyFromUtf8(CsiVolumeCopy.TREE);
            InodeId directory = namespace.fetchChild(work, tree);
            session.setAttribute(directory, CsiSession.SOURCE, copy.source().toString());
            mark(directory, quota);
            namespace.mutator().renameNoReplace(work, tree, parent, name());
          });
    }
    copy.cleanUp();
    return capacityIfMadeFrom(copy.source().toString());
  }

  private InodeId ensureParent() throws IOException {
    InodeId parent = InodeId.ROOT;
    for (String name : handle.names().subList(0, handle.names().size() - 1)) {
      parent = session.ensureDirectory(parent, name, Create.newBuilder().setMode(PARENT_MODE));
    }
    return parent;
  }

  private void mark(InodeId directory, Quota quota) throws IOException {
    new QuotaClient(meta).set(directory, quota);
    session.setAttribute(directory, MARK, handle.toString());
  }

  private long capacityIfMadeFrom(String source) throws IOException {
    InodeId directory = require();
    requireMark(directory, Status.Code.ALREADY_EXISTS);
    if (!session.attribute(directory, CsiSession.SOURCE).equals(source)) {
      throw new CsiException(
          Status.Code.ALREADY_EXISTS, handle + " already exists with a different data source");
    }
    return quota(directory).getBytesMax();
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
      new QuotaClient(meta).set(directory, quota.toBuilder().setBytesMax(bytesMax).build());
    }
    return Math.max(bytesMax, quota.getBytesMax());
  }

  /** Removes the volume and its contents, if it exists. The marker is removed last. */
  void delete() throws IOException {
    InodeId directory = session.find(handle.path());
    if (directory != null) {
      requireMark(directory, Status.Code.FAILED_PRECONDITION);
      session.remove(handle.path());
    }
  }

  private void requireMark(InodeId directory, Status.Code otherwise) throws IOException {
    if (!handle.isDynamic() || !session.attribute(directory, MARK).equals(handle.toString())) {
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

  private ByteString name() {
    return ByteString.copyFromUtf8(handle.names().get(handle.names().size() - 1));
  }

  @Override
  public void close() {
    session.close();
  }
}
