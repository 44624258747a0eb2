package io.curvefs.csi;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountSourceAddress;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.MountTable.MountEntry;
import io.curvefs.client.file.writeback.journal.JournalSegmentDirectory;
import io.curvefs.client.mount.MountProcess;
import io.curvefs.csi.proto.Csi.NodeStageVolumeRequest;
import io.curvefs.csi.proto.Csi.NodeUnstageVolumeRequest;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.io.DirectoryTrees;
import io.curvefs.runtime.io.LocalFiles;
import io.grpc.Status;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stages volumes by running {@code mount.curvefs} as a child of this process. All state is in the
 * mount table and the state directory, so the process can restart while the mounts keep running:
 *
 * <ul>
 *   <li>{@code staged/PATH}: the volume last mounted at a staging path, and its access mode;
 *   <li>{@code logs/VOLUME/}: the mount's log, kept unless the mount exited cleanly;
 *   <li>{@code journals/VOLUME/}: its write-back journal, since mounts cannot share one.
 * </ul>
 */
final class LocalCsiVolumeStager implements CsiMountProcessLauncher {
  private static final Logger log = LoggerFactory.getLogger(LocalCsiVolumeStager.class);

  /**
   * The timeout for mount and umount. Both have their own timeouts, except while reading a large
   * journal.
   */
  static final Duration TIMEOUT = Duration.ofMinutes(11);

  private static final String MEMORY_LIMIT = "memory_limit=";

  private final StagerSettings settings;
  private final CsiSessionFactory sessions;
  private final PerVolumeLock locks = new PerVolumeLock();
  private final MountLogForwarder logForwarder = MountLogForwarder.start(System.err::println);
  private final AtomicBoolean hasNewMount = new AtomicBoolean();

  /** The memory limits of the mounts that this process started, by staging path. */
  private final Map<Path, Long> memoryLimits = new ConcurrentHashMap<>();

  LocalCsiVolumeStager(StagerSettings settings, CsiSessionFactory sessions) {
    this.settings = settings;
    this.sessions = sessions;
  }

  @Override
  public void stage(NodeStageVolumeRequest request) throws IOException {
    Path staging = NodeMounts.stagingPath(request);
    CsiVolumeAccess access = CsiVolumeAccess.of(request.getVolumeCapability());
    CsiVolumeHandle handle = CsiVolumeHandle.parse(request.getVolumeId());
    locks.run(staging, () -> stage(handle, staging, access, request));
  }

  private void stage(
      CsiVolumeHandle handle, Path staging, CsiVolumeAccess access, NodeStageVolumeRequest request)
      throws IOException {
    String wanted = handle + "\n" + (access.readOnly() ? "ro" : "rw") + "\n";
    MountEntry mounted = NodeMounts.at(staging, handle, Status.Code.ALREADY_EXISTS);
    if (mounted != null && !NodeMounts.isDead(mounted)) {
      String staged = readStagingRecord(staging);
      if (!staged.equals(wanted)) {
        throw new CsiException(
            Status.Code.ALREADY_EXISTS,
            ("%s is already staged with different settings (%s): give each PersistentVolume"
                    + " its own volumeHandle, LABEL:FSNAME/PATH")
                .formatted(staging, staged.strip().replace("\n", ", ")));
      }
      return;
    }
    try (CsiVolumeDirectory directory =
        new CsiVolumeDirectory(sessions, handle, request.getSecretsMap())) {
      directory.require(); // fails with a status code, where the mount would only print a message
    }
    if (mounted != null) {
      log.warn(
          "the mount of {} at {} is dead: staging it again; its log is in {}",
          handle,
          staging,
          logs(handle));
      NodeMounts.detach(mounted);
    }
    if (!Files.isDirectory(staging)) {
      throw new CsiException(
          Status.Code.FAILED_PRECONDITION,
          "the staging path " + staging + " is not a directory: the caller must create it");
    }
    LocalFiles.createPrivateDirectory(settings.state().resolve("staged"));
    Files.writeString(stagingRecordPath(staging), wanted);
    if (settings.handover() != null) {
      settings.handover().save(staging, request);
    }
    LocalFiles.makePrivate(settings.state().resolve("logs"));
    logForwarder.follow(handle.toString(), logFile(handle));
    try {
      mount(request);
    } catch (IOException e) {
      if (MountTable.at(staging).isEmpty()) {
        forget(handle, staging); // the kubelet does not unstage a volume that failed to stage
      }
      throw e;
    }
    hasNewMount.set(true);
    log.info("{} is staged at {}", handle, staging);
  }

  /** Returns whether a volume was mounted since the last call. */
  boolean pollNewMount() {
    return hasNewMount.getAndSet(false);
  }

  /**
   * Moves a volume's mount to a new process in this container, with this version, this stager's
   * options and the current memory limit. Does nothing if the mount is here and within that limit,
   * dead or gone. After a failure it continues where it was.
   */
  void takeOver(NodeStageVolumeRequest request) throws IOException {
    Path staging = NodeMounts.stagingPath(request);
    CsiVolumeHandle handle = CsiVolumeHandle.parse(request.getVolumeId());
    logForwarder.follow(handle.toString(), logFile(handle));
    if (!needsTakeover(request)) {
      return; // without waiting for a call that holds the lock
    }
    locks.run(
        staging,
        () -> {
          MountEntry mounted = NodeMounts.at(staging, handle, Status.Code.FAILED_PRECONDITION);
          if (mounted != null && needsTakeover(request) && !NodeMounts.isDead(mounted)) {
            mount(request, "--take-over");
            log.info("took over the mount of {} at {}", handle, staging);
          }
        });
  }

  private boolean needsTakeover(NodeStageVolumeRequest request) throws IOException {
    Path staging = NodeMounts.stagingPath(request);
    if (!NodeMounts.runsHere(staging)) {
      return true;
    }
    MounterMemory memory = settings.memory();
    return memory != null
        && memoryLimits.getOrDefault(staging, Long.MAX_VALUE)
            > memory.bytesPerMount(countMountsWith(staging))
        && CsiVolumeAccess.of(request.getVolumeCapability()).mergedWith(settings.options()).stream()
            .noneMatch(option -> option.startsWith("norestart") || option.startsWith(MEMORY_LIMIT));
  }

  /** Counts the node's mounts, including one that may not have started yet. */
  private int countMountsWith(Path staging) throws IOException {
    int count = 1;
    for (NodeStageVolumeRequest other : Objects.requireNonNull(settings.handover()).requests()) {
      Path path = NodeMounts.stagingPath(other);
      if (!path.equals(staging) && MountTable.at(path).isPresent()) {
        count++;
      }
    }
    return count;
  }

  private void mount(NodeStageVolumeRequest request, String... flags) throws IOException {
    Path staging = NodeMounts.stagingPath(request);
    CsiVolumeHandle handle = CsiVolumeHandle.parse(request.getVolumeId());
    List<String> defaults = new ArrayList<>();
    long limit = Long.MAX_VALUE;
    if (settings.memory() != null) {
      int mounts = countMountsWith(staging);
      limit = settings.memory().bytesPerMount(mounts);
      logWarnings(handle, settings.memory().warning(mounts));
      defaults.add(MEMORY_LIMIT + limit);
    }
    ProcessBuilder mount = mountCommand(request, defaults);
    mount.command().addAll(List.of(flags));
    logWarnings(handle, NodeCommandRunner.run(mount, TIMEOUT));
    memoryLimits.put(staging, limit);
  }

  private ProcessBuilder mountCommand(NodeStageVolumeRequest request, List<String> defaults)
      throws IOException {
    CsiVolumeHandle handle = CsiVolumeHandle.parse(request.getVolumeId());
    CsiVolumeAccess access = CsiVolumeAccess.of(request.getVolumeCapability());
    String token = CsiSessionFactory.token(request.getSecretsMap());
    List<String> options = new ArrayList<>(defaults);
    options.add("subdir=" + handle.path());
    options.add("log_file=" + logFile(handle));
    options.add("writeback_dir=" + journals(handle));
    if (token.isEmpty() && settings.tokenFile() != null) {
      options.add("token_file=" + settings.tokenFile());
    }
    options.addAll(access.mergedWith(settings.options()));
    ProcessBuilder mount =
        NodeCommandRunner.command(
            settings.commands().resolve("mount.curvefs"),
            new MountSourceAddress(settings.metaservers(), handle.fileSystem()).display(),
            NodeMounts.stagingPath(request),
            "-o",
            String.join(",", options));
    mount.environment().put(MountProcess.CSI_VOLUME_VARIABLE, handle.toString());
    if (!token.isEmpty()) {
      // command-line arguments are visible to all users
      mount.environment().put(TokenSource.VARIABLE, token);
    }
    if (settings.handover() != null) {
      mount.environment().put("CURVEFS_HANDOVER_DIR", settings.handover().path().toString());
    }
    return mount;
  }

  @Override
  public void unstage(NodeUnstageVolumeRequest request) throws IOException {
    Path staging = NodeMounts.path(request.getStagingTargetPath(), "staging_target_path");
    CsiVolumeHandle handle = CsiVolumeHandle.parse(request.getVolumeId());
    locks.run(staging, () -> unstage(handle, staging));
  }

  private void unstage(CsiVolumeHandle handle, Path staging) throws IOException {
    String staged = readStagingRecord(staging);
    if (!staged.isEmpty() && !staged.startsWith(handle + "\n")) {
      return; // this volume is not staged there
    }
    MountEntry mounted = NodeMounts.at(staging, handle, Status.Code.FAILED_PRECONDITION);
    if (mounted != null && NodeMounts.isDead(mounted)) {
      NodeMounts.detach(mounted);
      log.warn("the mount of {} was dead; its log is in {}", handle, logs(handle));
    } else if (mounted != null && settings.handover() != null && !NodeMounts.runsHere(staging)) {
      unmountInOtherContainer(handle, mounted);
    } else if (mounted != null) {
      logWarnings(
          handle,
          NodeCommandRunner.run(
              NodeCommandRunner.command(settings.commands().resolve("curvefs"), "umount", staging),
              TIMEOUT));
      DirectoryTrees.remove(logs(handle));
    }
    forget(handle, staging);
    if (Files.deleteIfExists(stagingRecordPath(staging))) {
      warnOfJournal(handle);
      log.info("{} is unstaged from {}", handle, staging);
    }
  }

  private void forget(CsiVolumeHandle handle, Path staging) throws IOException {
    if (settings.handover() != null) {
      settings.handover().remove(staging);
    }
    logForwarder.unfollow(handle.toString());
    memoryLimits.remove(staging);
  }

  /** Replaces {@code curvefs umount}, which cannot wait for a process that it may not see. */
  private static void unmountInOtherContainer(CsiVolumeHandle handle, MountEntry mounted)
      throws IOException {
    if (MountControlClient.containing(mounted.point())
        .backlog()
        .filter(journal -> journal.bytes() > 0)
        .isPresent()) {
      throw new CsiException(
          Status.Code.ABORTED,
          "the write-back journal of " + handle + " is still being uploaded: try again later");
    }
    NodeCommandRunner.run("umount", "-i", "-c", mounted.point());
  }

  private void warnOfJournal(CsiVolumeHandle handle) throws IOException {
    if (!Files.isDirectory(journals(handle))) {
      return;
    }
    try (Stream<Path> ofFileSystems = Files.list(journals(handle))) {
      for (Path journal : ofFileSystems.toList()) {
        long bytes = JournalSegmentDirectory.bytesIn(journal);
        if (bytes > 0) {
          log.warn(
              "up to {} bytes of {} remain in {}: start a pod with this volume on this node to"
                  + " upload them",
              bytes,
              handle,
              journal);
        }
      }
    }
  }

  private static void logWarnings(CsiVolumeHandle handle, String warnings) {
    if (!warnings.isEmpty()) {
      log.warn("{}: {}", handle, warnings);
    }
  }

  /** Reads the record of the volume staged at this path; empty if there is none. */
  private String readStagingRecord(Path staging) throws IOException {
    return Files.exists(stagingRecordPath(staging))
        ? Files.readString(stagingRecordPath(staging))
        : "";
  }

  private Path stagingRecordPath(Path staging) {
    return settings
        .state()
        .resolve("staged")
        .resolve(CsiVolumeHandle.shortened(staging.toString()));
  }

  private Path logs(CsiVolumeHandle handle) {
    return settings.state().resolve("logs").resolve(handle.fileName());
  }

  private Path logFile(CsiVolumeHandle handle) {
    return logs(handle).resolve("mount.log");
  }

  private Path journals(CsiVolumeHandle handle) {
    return settings.state().resolve("journals").resolve(handle.fileName());
  }
}
