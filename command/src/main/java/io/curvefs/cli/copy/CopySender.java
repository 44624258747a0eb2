package io.curvefs.cli.copy;

import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.tree.copy.CopyPermissions;
import io.curvefs.client.tree.copy.CopyStreamWriter;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.Inode;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import org.jspecify.annotations.Nullable;

/**
 * Streams a source to a job, on a thread of its own. If the source fails, the input ends in an
 * orderly way, so that the job still creates the files that were complete.
 */
final class CopySender {
  private static final int MESSAGE_BYTES = 64 << 10;

  private final CopySource source;
  private final TreeJobHandle job;
  private final CopyAclPolicy acls;
  private final OutputStream messages;
  private final CopyStreamWriter out;
  private final byte[] buffer = new byte[CopyStreamWriter.SEGMENT_BYTES_MAX];
  private volatile @Nullable Throwable failure;
  private volatile @Nullable Inode root;

  /** Takes ownership of the source. */
  CopySender(CopySource source, TreeJobHandle job, CopyAclPolicy acls) {
    this.acls = acls;
    this.source = source;
    this.job = job;
    this.messages =
        new BufferedOutputStream(
            new OutputStream() {
              @Override
              public void write(int one) throws IOException {
                write(new byte[] {(byte) one}, 0, 1);
              }

              @Override
              public void write(byte[] data, int offset, int length) throws IOException {
                job.send(data, offset, length);
              }
            },
            MESSAGE_BYTES);
    this.out = new CopyStreamWriter(messages);
  }

  /** Returns why the input ended early, if it did. Final once the job has ended successfully. */
  @Nullable Throwable failure() {
    return failure;
  }

  void start() {
    Thread thread = new Thread(this::run, "copy-sender");
    thread.setDaemon(true); // it may be waiting for its source when the job fails
    thread.start();
  }

  private void run() {
    try (source) {
      for (CopyEntry entry = source.next(); entry != null; entry = source.next()) {
        sendEntry(entry);
        if (CopyStreamWriter.hasData(entry)) {
          sendData(entry);
        }
      }
    } catch (IOException | RuntimeException | Error e) {
      failure = e;
    }
    try {
      messages.flush();
      job.endInput();
    } catch (IOException e) {
      if (failure == null) {
        failure = e;
      }
      job.cancel(); // usually it has already ended, and its status says why
    }
  }

  /** Returns the source's top directory, which an archive need not list. */
  @Nullable Inode root() {
    return root;
  }

  private void sendEntry(CopyEntry entry) throws IOException {
    if (!entry.getOmitted().isEmpty() && entry.getProblem().isEmpty()) {
      out.entry(
          CopyEntry.newBuilder().setPath(entry.getPath()).setProblem(entry.getOmitted()).build());
    }
    acls.onEntry(entry);
    if (CopyAclPolicy.isRoot(entry)) {
      root = entry.getInode();
    }
    Inode source = entry.getInode();
    if (!acls.inherits()
        && source.hasExtras()
        && !CopyPermissions.hasAcls(source)
        && entry.getOmitted().isEmpty()) {
      out.entry(entry); // most entries, which are not worth three copies
      return;
    }
    Inode inode = CopyPermissions.withoutAcls(source);
    if (!acls.inherits()) {
      inode = inode.toBuilder().setExtras(source.getExtras()).build();
    }
    out.entry(entry.toBuilder().setInode(inode).clearOmitted().build());
  }

  private void sendData(CopyEntry entry) throws IOException {
    try {
      for (CopySource.Segment next = source.read(buffer);
          next != null;
          next = source.read(buffer)) {
        out.segment(next.offset(), buffer, next.length());
      }
    } catch (CopySource.UnreadableFileException e) {
      out.endData(false);
      out.entry(entry.toBuilder().setProblem(String.valueOf(e.getMessage())).build());
      return;
    } catch (IOException e) {
      out.endData(false);
      throw e;
    }
    out.endData(true);
  }
}
