package io.curvefs.metaserver.store;

import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The file {@code damaged} in the directory of a replica or of the Raft logs. It holds the cause,
 * so that a server still knows of the damage after a restart. A repair moves the directory's
 * contents into a subdirectory {@code damaged-MILLIS}, which is on the same disk even if the
 * directory is a symbolic link.
 */
public record DamageMarker(Path directory) {
  private static final String FILE = "damaged";
  private static final Pattern ASIDE = Pattern.compile(FILE + "-\\d{1,18}");

  /**
   * The C library's texts for EIO, EBADMSG and EUCLEAN, which are all that RocksDB reports of them.
   * With the last two, ext4 and XFS report their own damage. The launcher selects English.
   */
  private static final Pattern READ_ERROR =
      Pattern.compile("Input/output error|Bad message|Structure needs cleaning");

  /** Ends a problem that a sound disk can have too, although the replica needs the same repair. */
  public static final String LAGGING_LOG =
      ", as after the crash of a leader whose followers had committed the rest";

  /**
   * Whether a problem is only that the disk has failed a request, so that the files may be sound.
   */
  public static boolean isReadError(String problem) {
    return READ_ERROR.matcher(problem).find();
  }

  /** Rewords a problem so that it is no {@linkplain #isReadError read error}, which could end. */
  public static String asPermanent(String problem) {
    return READ_ERROR.matcher(problem).replaceAll("persistent read errors");
  }

  /** Whether a problem may be only a {@link #LAGGING_LOG}. */
  public static boolean isLaggingLog(String problem) {
    return problem.endsWith(LAGGING_LOG);
  }

  /** The contents that a repair has set aside, with their own marker. */
  public record SetAside(Path directory, long millis) {
    public String problem() throws IOException {
      String problem = new DamageMarker(directory).problem();
      return problem == null ? "unknown" : problem;
    }

    /** Frees the space, but keeps the record of the repair. */
    public void deleteFiles() throws IOException {
      for (Path entry : LocalFiles.list(directory)) {
        if (!entry.endsWith(FILE)) {
          LocalFiles.deleteTree(entry);
        }
      }
    }
  }

  public Path file() {
    return directory.resolve(FILE);
  }

  /** Returns what is damaged, or null if the directory is not marked. */
  public @Nullable String problem() throws IOException {
    return Files.exists(file())
        ? new String(Files.readAllBytes(file()), StandardCharsets.UTF_8).strip()
        : null;
  }

  /** Marks the directory durably. */
  public void set(String problem) throws IOException {
    Path next = directory.resolve(FILE + ".new");
    Files.writeString(next, problem + "\n");
    LocalFiles.publish(next, file());
  }

  public void clear() throws IOException {
    Files.deleteIfExists(file());
    LocalFiles.force(directory);
  }

  /**
   * Moves the directory's contents aside, and deletes those of earlier repairs. The directory stays
   * marked until {@link #clear}, so that nothing uses what a crash leaves of it.
   */
  public void setAside(String cause, long nowMillis) throws IOException {
    String problem = asPermanent(cause);
    set(problem);
    List<SetAside> earlier = repairs();
    if (!earlier.isEmpty()
        && LocalFiles.list(directory).stream().allMatch(entry -> name(entry).startsWith(FILE))) {
      return; // the server crashed after the last repair had moved everything
    }
    for (SetAside repair : earlier) {
      repair.deleteFiles();
    }
    long millis =
        earlier.stream().mapToLong(repair -> repair.millis + 1).reduce(nowMillis, Math::max);
    Path aside = Files.createDirectory(directory.resolve(FILE + "-" + millis));
    new DamageMarker(aside).set(problem);
    for (Path entry : LocalFiles.list(directory)) {
      if (!name(entry).startsWith(FILE)) {
        Files.move(entry, aside.resolve(name(entry)));
      }
    }
    LocalFiles.force(directory);
  }

  /** Returns what earlier repairs have set aside, oldest first. */
  public List<SetAside> repairs() throws IOException {
    return LocalFiles.list(directory).stream()
        .filter(entry -> ASIDE.matcher(name(entry)).matches())
        .map(entry -> new SetAside(entry, Long.parseLong(name(entry).substring(FILE.length() + 1))))
        .toList();
  }

  private static String name(Path entry) {
    return String.valueOf(entry.getFileName());
  }
}
