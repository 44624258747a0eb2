package io.curvefs.cli.dump;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.LongConsumer;

/**
 * A dump file that has been validated and can be read again.
 *
 * @param source its name in messages
 */
public record DumpFile(
    String source,
    Path file,
    DumpHeader header,
    DumpTotals totals,
    DumpObjectReferences objects,
    boolean hasSnapshots) {
  @FunctionalInterface
  public interface EntryConsumer {
    void accept(DumpEntry entry) throws IOException;
  }

  /**
   * Reads and validates the whole dump.
   *
   * @param progress receives the number of lines read
   * @throws IOException as for {@link DumpReader}
   */
  public static DumpFile check(String source, Path file, LongConsumer progress) throws IOException {
    DumpObjectReferences.ObjectCollector objects = new DumpObjectReferences.ObjectCollector();
    DumpReader read = read(source, file, objects::add, progress);
    return new DumpFile(
        source,
        file,
        read.header(),
        read.totals(),
        objects.end(read.header().nextSession()),
        read.hasSnapshots());
  }

  private static DumpReader read(
      String source, Path file, EntryConsumer entries, LongConsumer progress) throws IOException {
    try (InputStream in = Files.newInputStream(file)) {
      DumpReader reader = new DumpReader(source, in);
      long lines = 1;
      for (DumpEntry entry = reader.next(); entry != null; entry = reader.next()) {
        entries.accept(entry);
        progress.accept(++lines);
      }
      return reader;
    }
  }

  /**
   * Reads the dump again. The entries are valid only if this returns normally.
   *
   * @param progress receives the number of lines read
   */
  public void read(EntryConsumer entries, LongConsumer progress) throws IOException {
    if (!read(source, file, entries, progress).totals().equals(totals)) {
      throw new IOException(source + " was replaced while it was read: load it again");
    }
  }
}
