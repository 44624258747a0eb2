package io.curvefs.tools.quickstart;

import io.curvefs.admin.cluster.MetaServerTokenFiles;
import io.curvefs.client.mount.MountPointOperations;
import io.curvefs.client.process.CurvefsHome;
import io.curvefs.client.text.ByteSize;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import io.curvefs.runtime.io.DirectoryTrees;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** Stops the processes of a {@link Quickstart}, and optionally deletes its data. */
public final class QuickstartTeardown {
  private final QuickstartPaths paths;
  private final Unmounter unmounter;

  /** Does what {@code curvefs umount} does. */
  public interface Unmounter {
    void unmount(Path point) throws Exception;
  }

  public QuickstartTeardown(QuickstartPaths paths, Unmounter unmounter) {
    this.paths = paths;
    this.unmounter = unmounter;
  }

  /**
   * Unmounts, then stops the servers. If the mount is busy, it and the servers keep running.
   *
   * @param purge also delete the data and the token
   * @param home used to print the command that deletes the data
   */
  public void run(boolean purge, CurvefsHome home) throws Exception {
    Optional<QuickstartSettings> settings = QuickstartSettings.load(paths.data());
    if (settings.isEmpty()) {
      System.out.println("There is no quickstart in " + paths.data() + ": nothing to stop");
      return;
    }
    FileChannel lock = paths.lock();
    try {
      stopProcesses(settings.get());
      Quickstart.removeMountPoint(paths);
    } finally {
      lock.close();
    }
    if (purge) {
      purge();
      return;
    }
    System.out.printf(
        "%s still holds %s of objects, metadata, caches and logs; 'curvefs quickstart'"
            + " reuses them.%nTo delete them:%n  %s stop --purge%s%n",
        paths.data(), ByteSize.text(bytes()), home.curvefs(), paths.dataOption());
  }

  void stopProcesses(QuickstartSettings settings) throws Exception {
    unmount(settings);
    stop(BackgroundProcess.metaserver(paths, settings));
    stop(BackgroundProcess.s3(paths, settings));
  }

  private void unmount(QuickstartSettings settings) throws Exception {
    Path point = paths.mount();
    if (!settings.isMounted(point) && settings.isMounted(settings.mount())) {
      throw new IOException("this quickstart is mounted at " + settings.mount() + ": omit --mount");
    }
    BackgroundProcess process = BackgroundProcess.mount(paths, settings);
    if (!settings.isMounted(point)) {
      stop(process);
      return;
    }
    if (BackgroundProcess.metaserver(paths, settings).running().isEmpty()) {
      System.out.println(
          "The metaserver is dead, so the mount cannot be flushed: its unwritten data is lost");
      stop(process);
      if (settings.isMounted(point)) {
        MountPointOperations.detach(point);
      }
      return;
    }
    unmounter.unmount(point);
    process.stop(); // in case the mount was only detached
    System.out.printf("%-12s unmounted from %s%n", process.title(), point);
  }

  private void stop(BackgroundProcess process) throws IOException {
    String pid = process.running().map(p -> " (process " + p.pid() + ")").orElse("");
    String how =
        switch (process.stop()) {
          case NOT_RUNNING -> "was not running";
          case IN_ORDER -> "stopped";
          case KILLED -> "did not stop on request and was killed";
        };
    System.out.printf("%-12s %s%s%n", process.title(), how, pid);
  }

  private long bytes() throws IOException {
    long bytes = 0;
    for (Path part : paths.owned()) {
      bytes += DirectoryTrees.files(part).values().stream().mapToLong(Long::longValue).sum();
    }
    return bytes;
  }

  /**
   * Deletes the tokens that the metaserver has saved, because a host that has any token refuses
   * clusters without authentication. Call it before the metaserver's data is deleted.
   */
  void deleteTokens() throws IOException {
    List<Path> files;
    try {
      files = MetaServerTokenFiles.of(QuickstartSettings.SERVER, paths.metaserver());
    } catch (IOException e) { // damaged data must not prevent its own deletion
      System.out.printf(
          "The cluster key in %s is unreadable, so its token is kept: delete it from %s%n",
          paths.metaserver(), Keyring.ofThisUser().fileFor(""));
      return;
    }
    for (Path file : files) {
      if (Files.isRegularFile(file)) {
        Files.delete(file);
        System.out.println("The token " + file + " is deleted");
      }
    }
  }

  /** Deletes only the files that quickstart created, the settings file last. */
  private void purge() throws IOException {
    deleteTokens();
    String size = ByteSize.text(bytes());
    for (Path part : paths.owned()) {
      DirectoryTrees.remove(part);
    }
    try {
      Files.deleteIfExists(paths.data());
      System.out.println(paths.data() + " is deleted (" + size + ")");
    } catch (DirectoryNotEmptyException e) {
      System.out.println(
          "Deleted " + size + "; " + paths.data() + " contains other files and is kept");
    }
  }
}
