package io.curvefs.client.fuse.jnr;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.file.IoAction;
import io.curvefs.client.fuse.jnr.FuseCallbackTable.FuseOperation;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.session.DeleterScope;
import io.curvefs.client.tree.control.CallerProcess;
import io.curvefs.client.vfs.ControlXattrs.CallerCredentials;
import io.curvefs.client.vfs.KernelNodes;
import io.curvefs.client.vfs.NameResolver;
import io.curvefs.client.vfs.SnapshotCachePolicy;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.time.Duration;
import java.util.function.Supplier;

/** Maps the FUSE requests that resolve or change names to VFS calls. Thread-safe. */
final class FuseNameCallbacks {
  /** RENAME_NOREPLACE, RENAME_EXCHANGE and RENAME_WHITEOUT, renameat2(2). */
  private static final int NO_REPLACE = 1;

  private static final int EXCHANGE = 2;
  private static final int WHITEOUT = 4;

  /**
   * For the Hadoop client, because Java has no RENAME_NOREPLACE: a rename to a header and a name is
   * such a rename to that name. The header starts with this text, and is longer than any valid
   * name.
   */
  private static final ByteString NO_REPLACE_PREFIX = ByteString.copyFromUtf8("curvefs-noreplace-");

  private static final int NO_REPLACE_HEADER_BYTES = 256;

  private static final ByteString DOT = ByteString.copyFromUtf8(".");
  private static final ByteString DOT_DOT = ByteString.copyFromUtf8("..");

  private final Vfs vfs;
  private final KernelNodes nodes;
  private final FuseReplies replies;
  private final WallClock clock;
  private final boolean noOpen;
  private final boolean acls;
  private final FuseOpcodeTranslator opcodeShim;
  private final MappedPageSync pageSync;

  FuseNameCallbacks(
      Vfs vfs,
      FuseReplies replies,
      WallClock clock,
      boolean acls,
      FuseOpcodeTranslator opcodeShim,
      KernelNotifier kernel) {
    this.vfs = vfs;
    this.nodes = vfs.nodes();
    this.replies = replies;
    this.clock = clock;
    this.noOpen = kernel.skipsOpens();
    this.acls = acls;
    this.opcodeShim = opcodeShim;
    this.pageSync = kernel.pageSync;
  }

  void install(FuseCallbackTable callbacks) {
    callbacks.set(FuseOperation.LOOKUP, this::lookup);
    callbacks.set(FuseOperation.READLINK, this::readlink);
    callbacks.set(FuseOperation.MKNOD, this::mknod);
    callbacks.set(FuseOperation.MKDIR, this::mkdir);
    callbacks.set(FuseOperation.UNLINK, this::unlink);
    callbacks.set(FuseOperation.RMDIR, this::rmdir);
    callbacks.set(FuseOperation.SYMLINK, this::symlink);
    callbacks.set(FuseOperation.RENAME, this::rename);
    callbacks.set(FuseOperation.LINK, this::link);
  }

  private void lookup(long request, long parent, long nameAddress) throws IOException {
    InodeId directory = nodes.inodeOf(parent);
    ByteString name = FuseRequestRunner.name(nameAddress);
    if (hasNoReplaceHeader(name)) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    InodeId synced = pageSync.resolve(replies, request, name);
    if (synced != null) {
      Attributes file = vfs.attributes().get(synced);
      vfs.pageCache().beforeReply(file);
      replies.entry(request, synced.value(), file, Duration.ZERO);
      return;
    }
    boolean isDots = name.equals(DOT) || name.equals(DOT_DOT);
    boolean staysMissing = !noOpen && !isDots && vfs.snapshots().areMissingNamesFinal(directory);
    Attributes found;
    try {
      found =
          isDots
              ? vfs.paths().lookupDots(directory, name.equals(DOT_DOT))
              : vfs.paths().lookup(directory, name);
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.ESTALE && !noOpen && vfs.paths().areNamesCurrent()) {
        // The directory was removed during this call, so it was empty. Linux would not retry the
        // last lookup of mkdir, mknod, symlink or link after ESTALE.
        throw new ErrorCodeException(ErrorCode.ENOENT);
      }
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      if (staysMissing) {
        replies.negativeEntry(request, (double) SnapshotCachePolicy.TIMEOUT.toSeconds());
      } else {
        replies.negativeEntry(request);
      }
      return;
    }
    vfs.pageCache().beforeReply(found);
    if (isDots) {
      replies.entry(request, nodes.assignParent(parent, found.id()), found, Duration.ZERO);
    } else if (found.id().equals(vfs.root())) {
      replies.entry(request, KernelNodes.ROOT, found, Duration.ZERO);
    } else {
      replyEntry(request, parent, name, found);
    }
  }

  private void replyEntry(long request, long parent, ByteString name, Attributes child) {
    long node = nodes.assign(parent, name, child);
    replies.entry(request, node, child, entryTimeouts(parent).grant(name, child));
  }

  NameResolver.EntryTimeouts entryTimeouts(long parent) {
    return vfs.paths().entryTimeouts(parent, clock.now(), noOpen);
  }

  private void mknod(long request, long parent, long nameAddress, long mode, long device)
      throws IOException {
    make(request, parent, nameAddress, StatLayout.typeOf((int) mode), (int) mode, (int) device);
  }

  private void mkdir(long request, long parent, long nameAddress, long mode) throws IOException {
    make(request, parent, nameAddress, FileType.DIRECTORY, (int) mode, 0);
  }

  private void make(
      long request, long parent, long nameAddress, FileType type, int mode, int device)
      throws IOException {
    ByteString name = FuseRequestRunner.name(nameAddress);
    Attributes made =
        vfs.entries()
            .make(
                replies.caller(request),
                nodes.inodeOf(parent),
                name,
                type,
                StatLayout.permissions(mode),
                device);
    replyEntry(request, parent, name, made);
  }

  private void symlink(long request, long target, long parent, long nameAddress)
      throws IOException {
    ByteString name = FuseRequestRunner.name(nameAddress);
    Attributes made =
        vfs.entries()
            .symlink(
                replies.caller(request),
                nodes.inodeOf(parent),
                name,
                FuseRequestRunner.name(target));
    replyEntry(request, parent, name, made);
  }

  private void link(long request, long inode, long newParent, long newName) throws IOException {
    ByteString name = FuseRequestRunner.name(newName);
    vfs.entries().link(nodes.inodeOf(inode), nodes.inodeOf(newParent), name);
    // The kernel takes the file length from this reply, so the attributes must include uncommitted
    // writes.
    Attributes linked = vfs.attributes().get(nodes.inodeOf(inode));
    vfs.pageCache().beforeReply(linked);
    replyEntry(request, newParent, name, linked);
  }

  /** Runs a removal, for which the trash records the request's caller. */
  private void asCaller(long request, DeleterScope.Work<IOException> removal) throws IOException {
    DeleterScope.run(replies.credentials(request).asDeleter(), removal);
  }

  /** Root keeps its privileges in another pid namespace, where they cannot be verified. */
  private Supplier<JobCaller> credentials(long request) {
    return () -> {
      CallerCredentials caller = replies.credentials(request);
      return CallerProcess.of(caller, caller.uid() == 0, acls).credentials();
    };
  }

  private void unlink(long request, long parent, long nameAddress) throws IOException {
    ByteString name = FuseRequestRunner.name(nameAddress);
    asCaller(request, () -> vfs.entries().unlink(nodes.inodeOf(parent), name));
    vfs.paths().awaitOtherNodes(parent);
    replies.done(request);
  }

  private void rmdir(long request, long parent, long nameAddress) throws IOException {
    ByteString name = FuseRequestRunner.name(nameAddress);
    asCaller(
        request,
        () -> vfs.entries().removeDirectory(credentials(request), nodes.inodeOf(parent), name));
    nodes.onRemoved(parent, name);
    vfs.paths().awaitOtherNodes(parent);
    replies.done(request);
  }

  private void rename(long request, long parent, long nameAddress, long newParent, long newName)
      throws IOException {
    InodeId from = nodes.inodeOf(parent);
    InodeId to = nodes.inodeOf(newParent);
    ByteString source = FuseRequestRunner.name(nameAddress);
    ByteString given = FuseRequestRunner.name(newName);
    boolean hasHeader = opcodeShim.renameFlags() == 0 && hasNoReplaceHeader(given);
    ByteString target = hasHeader ? given.substring(NO_REPLACE_HEADER_BYTES) : given;
    int flags = hasHeader ? NO_REPLACE : opcodeShim.renameFlags();
    if (target.equals(DOT) || target.equals(DOT_DOT)) {
      throw new ErrorCodeException(ErrorCode.EEXIST);
    }
    if (hasHeader) {
      rejectDirectory(from, source);
    }
    IoAction change =
        switch (flags) {
          case 0 ->
              () ->
                  asCaller(
                      request,
                      () -> vfs.entries().rename(credentials(request), from, source, to, target));
          case NO_REPLACE -> () -> vfs.entries().renameNoReplace(from, source, to, target);
          case EXCHANGE -> () -> vfs.entries().exchange(from, source, to, target);
          case WHITEOUT, WHITEOUT | NO_REPLACE ->
              () ->
                  asCaller(
                      request,
                      () ->
                          vfs.entries()
                              .renameWithWhiteout(
                                  replies.caller(request),
                                  from,
                                  source,
                                  to,
                                  target,
                                  flags == WHITEOUT));
          default -> throw new ErrorCodeException(ErrorCode.EINVAL);
        };
    nodes.rename(parent, source, newParent, target, flags == EXCHANGE, change);
    vfs.paths().awaitOtherNodes(parent);
    vfs.paths().awaitOtherNodes(newParent);
    replies.done(request);
  }

  /** The kernel later drops the name with the header, and would detach all mounts below it. */
  private void rejectDirectory(InodeId parent, ByteString name) throws IOException {
    try {
      if (vfs.paths().lookup(parent, name).isDirectory()) {
        throw new ErrorCodeException(ErrorCode.EINVAL);
      }
    } catch (ErrorCodeException e) {
      // The source is also missing if a new worker replays a rename that was applied.
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
    }
  }

  private static boolean hasNoReplaceHeader(ByteString name) {
    return name.size() > NO_REPLACE_HEADER_BYTES && name.startsWith(NO_REPLACE_PREFIX);
  }

  private void readlink(long request, long inode) throws IOException {
    ByteString target = vfs.requests().readlink(nodes.inodeOf(inode));
    replies.link(request, target.toByteArray());
  }
}
