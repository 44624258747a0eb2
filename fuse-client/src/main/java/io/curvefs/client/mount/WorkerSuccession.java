package io.curvefs.client.mount;

import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountControlClient.BacklogStatus;
import io.curvefs.client.control.MountSourceAddress;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.fuse.jnr.FuseConnection;
import io.curvefs.client.fuse.jnr.JnrFuseMount;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.FileSystem;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalInt;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This process's place among the workers of a mount: what it inherits from its predecessor, and how
 * it leaves the mount to a successor. See docs/internals/restarts.md. Thread-safe.
 */
public final class WorkerSuccession {
  /** The name of the memory file with a mount's state, as /proc shows it. */
  public static final String STATE_LABEL = "curvefs-state";

  private static final Logger log = LoggerFactory.getLogger(WorkerSuccession.class);
  private static final int UNMOUNT_POLL_MILLIS = 100;

  private final @Nullable SupervisorLink supervisor;

  /** Null if no other process can get the state. */
  private final @Nullable MemoryFile stateFile;

  private final MountState state;
  private final FuseConnection connection;

  /** Null for the first worker. */
  private final @Nullable MountIdentity inherited;

  private final @Nullable HandoverReceiver receiver;
  private volatile @Nullable HandoverSender sender;
  private volatile boolean isServing;

  private WorkerSuccession(
      @Nullable SupervisorLink supervisor,
      @Nullable MemoryFile stateFile,
      MountState state,
      FuseConnection connection,
      @Nullable MountIdentity inherited,
      @Nullable HandoverReceiver receiver) {
    this.supervisor = supervisor;
    this.stateFile = stateFile;
    this.state = state;
    this.connection = connection;
    this.inherited = inherited;
    this.receiver = receiver;
  }

  /** Starts as the first worker of a mount, or in place of one that has died. */
  public static WorkerSuccession start(@Nullable SupervisorLink supervisor) throws IOException {
    if (supervisor != null && supervisor.hasState()) {
      return inherit(supervisor, new MemoryFile(SupervisorLink.STATE), null);
    }
    try {
      MemoryFile file = MemoryFile.create(STATE_LABEL); // 'curvefs umount' reads it too
      OptionalInt anchor = OptionalInt.empty();
      if (supervisor != null) {
        supervisor.share(file);
        anchor = OptionalInt.of(SupervisorLink.FUSE);
      }
      FuseConnection connection = FuseConnection.unmounted(anchor);
      return new WorkerSuccession(
          supervisor, file, MountState.open(file.path()), connection, null, null);
    } catch (IOException e) {
      log.warn("cannot share the mount's state with other processes: {}", e.getMessage());
    }
    FuseConnection connection = FuseConnection.unmounted(OptionalInt.empty());
    return new WorkerSuccession(supervisor, null, MountState.inMemory(), connection, null, null);
  }

  /**
   * Takes a mount over from its running worker, which has exited when this returns. Whatever can be
   * checked is checked while that worker still serves.
   */
  public static WorkerSuccession takeOver(
      @Nullable SupervisorLink supervisor,
      MountSourceAddress spec,
      Path mountPoint,
      MountOptions options,
      MountStartup.StartupListener listener)
      throws IOException {
    if (supervisor == null) {
      throw new IOException("--take-over needs access to /dev/fuse, and excludes option norestart");
    }
    MountTable.MountEntry entry =
        MountTable.at(mountPoint)
            .filter(mounted -> mounted.isCurveFs() && mounted.isRootMount())
            .orElseThrow(() -> new IOException(mountPoint + " is not a CurveFS mount point"));
    MountControlClient mount = MountControlClient.containing(entry.point());
    mount.requireSupportedRelease();
    boolean isAuthenticated = mount.isAuthenticated();
    TokenSource tokens = options.meta().tokensOrDefault();
    tokens.exposedFiles().stream().map(TokenSource::describeExposed).forEach(listener::warning);
    FileSystem fileSystem =
        MountSessions.rehearse(
            spec, entry.point(), options, MountSessions.successorTokens(tokens, isAuthenticated));
    Runnable progress = listener::onProgress;
    progress.run();
    HandoverReceiver receiver = new HandoverReceiver(mount);
    MountState.requireNoRetiredRecords(receiver.stateFile().path());
    receiver.identity().requireFileSystem(fileSystem.getUuid());
    receiver.identity().requireSameOptions(options);
    BacklogStatus backlog = mount.backlog().orElse(null);
    if (backlog != null) {
      Path point = receiver.identity().entry().point();
      new JournalOpener(options, fileSystem, point, device -> 0, WallClock.SYSTEM, progress)
          .requireTakeOver(backlog);
    }
    MemoryFile file = receiver.stateFile();
    FileHandleRecord.requireNoHiddenLoss(file.path());
    if (!supervisor.hasState()) {
      FuseConnection.attach(SupervisorLink.FUSE, receiver.fuseDescriptors().get(0));
      supervisor.share(file);
    } else if (!Files.isSameFile(file.path(), new MemoryFile(SupervisorLink.STATE).path())) {
      throw new IOException("another mount is at " + mountPoint + " now");
    }
    supervisor.reportStopping();
    receiver.stopPredecessor(progress);
    WorkerSuccession succession = inherit(supervisor, file, receiver);
    if (isAuthenticated) {
      succession.state.markAuthenticated();
    }
    return succession;
  }

  private static WorkerSuccession inherit(
      SupervisorLink supervisor, MemoryFile file, @Nullable HandoverReceiver receiver)
      throws IOException {
    MountState state = MountState.open(file.path());
    List<Integer> handedOver = receiver == null ? List.of() : receiver.fuseDescriptors();
    FuseConnection connection = FuseConnection.inherit(SupervisorLink.FUSE, handedOver, state);
    MountIdentity identity =
        state.inherited(RecordKind.FIXED_SETTINGS).stream()
            .map(saved -> MountIdentity.decode(FileNameCodec.of(saved.bytes())))
            .findFirst()
            .orElseThrow(() -> new IOException("the mount's state lacks its settings"));
    WorkerSuccession succession =
        new WorkerSuccession(supervisor, file, state, connection, identity, receiver);
    succession.exitIfUnmounted(0);
    AbandonableCallRunner.daemon("unmount-watch", succession::watchStartup).start();
    return succession;
  }

  private void watchStartup() {
    while (!isServing) {
      exitIfUnmounted(UNMOUNT_POLL_MILLIS);
    }
  }

  /**
   * Abandons the startup if nothing is left to serve. As after any crash, the session expires and
   * the next mount finds the journal.
   */
  private void exitIfUnmounted(int millisMax) {
    if (connection.awaitUnmounted(millisMax) && !isServing) {
      log.info("the file system was unmounted while its worker was restarting; exiting");
      end();
      Runtime.getRuntime().halt(0);
    }
  }

  MountState state() {
    return state;
  }

  FuseConnection connection() {
    return connection;
  }

  /** Returns what earlier workers have fixed, or null if this is the first. */
  @Nullable MountIdentity inherited() {
    return inherited;
  }

  /**
   * Whether this worker replaces one that has exited. Unlike a mount or an upgrade, a restart has
   * no user to correct a problem and no other worker to fall back on.
   */
  boolean isRestart() {
    return inherited != null && receiver == null;
  }

  /** Whether this worker takes over from one without write-back, and has a journal itself. */
  boolean addsJournal(MountOptions options) {
    return receiver != null && receiver.identity().gainsJournal(options);
  }

  /** Whether there is a supervisor that would be unable to restart this worker. */
  boolean isSupervisionBroken() {
    return supervisor != null && !connection.isAnchored();
  }

  /** Makes this worker the one that is responsible for the mount, before its first request. */
  void commit(MountIdentity identity, JnrFuseMount fuse) {
    isServing = true;
    if (supervisor == null || stateFile == null || !connection.isAnchored()) {
      return;
    }
    if (inherited == null) {
      state.addBytes(RecordKind.FIXED_SETTINGS, FileNameCodec.bytes(identity.encode()));
    }
    state.setSupervisor(supervisor.id());
    state.markServing();
    if (receiver != null) {
      receiver.finish();
    }
    sender = new HandoverSender(supervisor, state, stateFile, identity, fuse);
  }

  /** See {@link HandoverSender#begin}. */
  void beginHandover(int callerUid, String token) throws IOException {
    HandoverSender current = sender;
    if (current == null) {
      throw new ErrorCodeException(ErrorCode.ENODATA);
    }
    current.begin(callerUid, token);
  }

  void reportServing(String device) {
    if (supervisor != null) {
      supervisor.reportServing(device);
    }
  }

  /** Makes this worker the last one. */
  void end() {
    HandoverSender current = sender;
    if (current != null) {
      current.disable();
    }
    if (supervisor != null) {
      supervisor.reportEnding();
    }
  }
}
