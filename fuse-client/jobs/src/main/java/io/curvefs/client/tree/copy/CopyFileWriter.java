package io.curvefs.client.tree.copy;

import com.google.protobuf.ByteString;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Xattr;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Copies a file through the mount's ordinary write path: large and sparse files, files that differ
 * only in content, and all files on volumes. The file is written under a temporary name and renamed
 * when it is durable. That name follows from the final one, so the next run removes what a killed
 * mount left. Used by the job's own thread; workers wait for the commits.
 */
final class CopyFileWriter {
  private static final Logger log = LoggerFactory.getLogger(CopyFileWriter.class);

  private static final String TEMPORARY_PREFIX = ".curvefs-copy.";
  private static final int OWNER_ONLY = 0600;

  /** Workers compare files up to this length, so that their reads from the store overlap. */
  private static final int COMPARED_WHOLE_BYTES_MAX = 8 << 20;

  private final CopyContext copy;
  private final Vfs vfs;
  private final byte[] buffer = new byte[CopyStreamWriter.SEGMENT_BYTES_MAX];

  CopyFileWriter(CopyContext copy) {
    this.copy = copy;
    this.vfs = copy.vfs;
  }

  /**
   * Reads the current entry's data. The file may be completed after this returns.
   *
   * @param replaces whether the name exists, and the caller may replace it
   */
  void write(
      CopyDirectory parent, ByteString name, Inode inode, boolean replaces, CopyStreamReader data)
      throws IOException {
    TemporaryFile file = new TemporaryFile(parent, name, inode, data.xattrs(), replaces);
    if (inode.getLength() <= buffer.length && !data.isSparse()) {
      byte[] whole = new byte[(int) inode.getLength()];
      data.readNBytes(whole, 0, whole.length);
      complete(file, () -> file.publishWhole(whole), () -> {});
    } else {
      writeRest(file, () -> {}, data);
    }
  }

  /**
   * Reads the current entry's data, which has no holes, and replaces the existing file unless it
   * has the same. Closes the comparison.
   *
   * @param beforeReplacing throws if the caller may not replace the file; may run on a worker
   */
  void writeIfDifferent(
      CopyDirectory parent,
      ByteString name,
      Inode inode,
      CopyComparison existing,
      TaskGroup.Task beforeReplacing,
      CopyStreamReader data)
      throws IOException {
    TemporaryFile file = new TemporaryFile(parent, name, inode, data.xattrs(), true);
    MemoryAllowance memory = copy.job.reservation().allowance(TreeJobContext.TASK_BYTES);
    if (inode.getLength() > COMPARED_WHOLE_BYTES_MAX || !memory.tryAdd(inode.getLength())) {
      try (existing) {
        compareLarge(file, existing, beforeReplacing, data);
      }
      return;
    }
    byte[] whole = new byte[(int) inode.getLength()];
    try {
      data.readNBytes(whole, 0, whole.length);
    } catch (IOException e) {
      memory.close();
      throw e;
    }
    complete(
        file,
        () -> {
          try (existing) {
            if (existing.matches(0, ByteBuffer.wrap(whole)) && existing.keep()) {
              return;
            }
          }
          beforeReplacing.run();
          file.publishWhole(whole);
        },
        memory::close);
  }

  /**
   * The input cannot be read twice, so the data before a difference comes from the existing file.
   */
  private void compareLarge(
      TemporaryFile file,
      CopyComparison existing,
      TaskGroup.Task beforeReplacing,
      CopyStreamReader data)
      throws IOException {
    int count;
    do {
      count = data.read(buffer);
    } while (count >= 0
        && existing.matches(data.position() - count, ByteBuffer.wrap(buffer, 0, count)));
    if (count < 0 && existing.keep()) {
      return;
    }
    beforeReplacing.run();
    ByteBuffer different = ByteBuffer.wrap(buffer, 0, Math.max(count, 0));
    long equalBytes = data.position() - different.remaining();
    writeRest(
        file,
        () -> {
          for (long at = 0; at < equalBytes; at += buffer.length) {
            copy.job.checkCancelled();
            file.write(at, existing.read(at, (int) Math.min(buffer.length, equalBytes - at)));
          }
          if (different.hasRemaining()) {
            file.write(equalBytes, different);
          }
        },
        data);
  }

  private void writeRest(TemporaryFile file, TaskGroup.Task writeStart, CopyStreamReader data)
      throws IOException {
    try {
      file.create();
      writeStart.run();
      for (int count = data.read(buffer); count >= 0; count = data.read(buffer)) {
        file.write(data.position() - count, ByteBuffer.wrap(buffer, 0, count));
      }
    } catch (IOException | RuntimeException e) {
      file.close();
      throw e;
    }
    complete(file, file::publish, () -> {});
  }

  private void complete(TemporaryFile file, TaskGroup.Task task, Runnable cleanup)
      throws IOException {
    CompletableFuture<Void> ended = new CompletableFuture<>();
    file.parent.inFlight.put(file.name, ended);
    copy.start(
        () -> {
          try {
            task.run();
          } catch (ErrorCodeException e) {
            copy.skipOrFail(file.parent.pathOf(file.name), e);
          }
        },
        () -> {
          try {
            file.close();
          } finally {
            file.parent.inFlight.remove(file.name);
            ended.complete(null);
            cleanup.run();
          }
        });
  }

  private final class TemporaryFile {
    final CopyDirectory parent;
    final ByteString name;

    private final ByteString temporary;
    private final Inode inode;
    private final List<Xattr> xattrs;
    private final boolean replaces;

    /** Null until the file is created. */
    private @Nullable InodeId id;

    private long handle;
    private long end;
    private boolean isPublished;

    TemporaryFile(
        CopyDirectory parent, ByteString name, Inode inode, List<Xattr> xattrs, boolean replaces) {
      this.parent = parent;
      this.name = name;
      this.inode = inode;
      this.xattrs = xattrs;
      this.replaces = replaces;
      this.temporary =
          ByteString.copyFromUtf8(TEMPORARY_PREFIX + UUID.nameUUIDFromBytes(name.toByteArray()));
    }

    void create() throws IOException {
      CallerIdentity owner = new CallerIdentity(inode.getUid(), inode.getGid());
      try {
        handle = vfs.handles().createOpenInternal(owner, parent.id, temporary, OWNER_ONLY).handle();
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.EEXIST) {
          throw e;
        }
        Attributes stale = vfs.attributes().get(copy.namespace.fetchChild(parent.id, temporary));
        copy.unlink(parent, temporary, stale);
        handle = vfs.handles().createOpenInternal(owner, parent.id, temporary, OWNER_ONLY).handle();
      }
      id = vfs.handles().inodeOf(handle);
      Inode closed = inode.toBuilder().setMode(OWNER_ONLY).build(); // the final mode sets the mask
      if (!CopyPermissions.hasSameAcls(closed, CopyContext.inode(copy.namespace.lastKnown(id)))) {
        copy.setAcls(id, closed);
      }
      copy.setXattrs(id, xattrs);
    }

    void write(long offset, ByteBuffer data) throws IOException {
      end = offset + data.remaining();
      vfs.writes().writeFully(handle, offset, data);
    }

    void publishWhole(byte[] data) throws IOException {
      create();
      for (int at = 0; at < data.length; at += buffer.length) {
        write(at, ByteBuffer.wrap(data, at, Math.min(buffer.length, data.length - at)));
      }
      publish();
    }

    void publish() throws IOException {
      InodeId file = vfs.handles().inodeOf(handle);
      if (end < inode.getLength()) {
        vfs.attributes()
            .set(SetAttributes.newBuilder().setInode(file.value()).setLength(inode.getLength()));
      }
      vfs.attributes()
          .set(
              CopyContext.permissions(file, inode)
                  .setAtime(inode.getAtime())
                  .setMtime(inode.getMtime()));
      vfs.writes().flushOnClose(handle);
      vfs.trees().drain(file);
      if (!hasTemporaryName()) {
        throw new ErrorCodeException(ErrorCode.EBUSY, "another process is copying the same file");
      }
      if (replaces) {
        vfs.entries().rename(parent.id, temporary, parent.id, name);
        vfs.trees().invalidateKernelEntry(parent.id, name);
      } else {
        vfs.entries().renameNoReplace(parent.id, temporary, parent.id, name);
      }
      isPublished = true;
      copy.created(file, inode);
    }

    private boolean hasTemporaryName() throws ErrorCodeException {
      try {
        return copy.namespace.fetchChild(parent.id, temporary).equals(id);
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.ENOENT) {
          throw e;
        }
        return false;
      }
    }

    /** Closes the file, and removes it unless it is published. */
    void close() {
      InodeId file = id;
      if (file == null) {
        return;
      }
      try {
        try {
          if (!isPublished && hasTemporaryName()) {
            vfs.entries().unlink(parent.id, temporary);
          }
        } finally {
          vfs.handles().release(handle);
        }
      } catch (IOException e) {
        log.warn("inode {}: cannot close a file of a copy: {}", file, e.getMessage());
      }
      vfs.trees().invalidateKernelAttributes(file);
      copy.added(parent, List.of(name));
    }
  }
}
