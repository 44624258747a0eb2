package io.curvefs.metaserver.rebuild;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * Writes a file with one line for each path that a salvage has affected, and keeps the first lines
 * for the report. Not thread-safe.
 */
final class LossList implements GroupReconciler.LossListener, AutoCloseable {
  private static final int FIRST_LINES_MAX = 100;

  private final Writer file;
  private final List<String> first = new ArrayList<>();
  private long count;

  LossList(Path file) throws IOException {
    this.file = Files.newBufferedWriter(file);
  }

  @Override
  public void onLoss(String fileSystem, String path, FileLoss loss) {
    String line =
        "%s:%s\t%s".formatted(fileSystem, path.replaceAll("\\p{Cc}", "?"), loss.description());
    if (count++ < FIRST_LINES_MAX) {
      first.add(line);
    }
    try {
      file.write(line + "\n");
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /**
   * @param published the name that the file gets when the rebuild is committed
   */
  RebuildReport.Salvage summary(List<Integer> groups, Path published) {
    return new RebuildReport.Salvage(groups, count, List.copyOf(first), published);
  }

  @Override
  public void close() throws IOException {
    file.close();
  }
}
