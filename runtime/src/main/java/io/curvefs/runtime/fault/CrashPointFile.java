package io.curvefs.runtime.fault;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Collection;
import java.util.Optional;

/**
 * A file that arms crash points in a running process. The process halts at the first listed point
 * that it reaches. It renames the file before halting, so a concurrent disarm either takes effect
 * in time or detects the crash. Thread-safe.
 */
public record CrashPointFile(Path file) implements CrashPoint.CrashTrigger {
  private Path withSuffix(String ending) {
    return file.resolveSibling(file.getFileName() + "." + ending);
  }

  /** Arms the points: from now on the process halts when it reaches one of them. */
  public void arm(Collection<CrashPoint> points) throws IOException {
    Path whole = withSuffix("new");
    Files.write(whole, points.stream().map(Enum::name).toList());
    Files.move(whole, file, StandardCopyOption.ATOMIC_MOVE);
  }

  /**
   * Disarms all points.
   *
   * @return the point at which the process has halted or is about to halt, if any
   */
  public Optional<CrashPoint> disarm() throws IOException {
    if (!Files.deleteIfExists(file)) {
      for (CrashPoint point : CrashPoint.values()) {
        if (Files.deleteIfExists(withSuffix(point.name()))) {
          return Optional.of(point);
        }
      }
    }
    return Optional.empty();
  }

  /** Called by the target process itself. */
  @Override
  public boolean shouldCrash(CrashPoint at) {
    try {
      if (!Files.exists(file) || !Files.readAllLines(file).contains(at.name())) {
        return false;
      }
      Files.move(file, withSuffix(at.name()), StandardCopyOption.ATOMIC_MOVE);
      return true;
    } catch (IOException e) {
      return false; // just disarmed, or another thread renamed the file first
    }
  }

  @Override
  public String toString() {
    return "what " + file + " says";
  }
}
