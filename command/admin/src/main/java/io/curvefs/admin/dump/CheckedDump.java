package io.curvefs.admin.dump;

import io.curvefs.metaserver.state.NamespaceRows;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.LongConsumer;

/**
 * The tree of a dump file or of a backup's rows, which has been read once without an error and can
 * be read again. Each {@code progress} receives the number of inodes read.
 */
public record CheckedDump(
    DumpHeader header,
    DumpTotals totals,
    DumpObjectReferences objects,
    boolean hasImports,
    UnuploadedFiles unuploaded,
    EntrySource source) {
  @FunctionalInterface
  public interface EntryConsumer {
    void accept(DumpEntry entry) throws IOException;
  }

  /** Passes all entries in order. They are valid only if it returns normally. */
  @FunctionalInterface
  public interface EntrySource {
    void read(EntryConsumer entries) throws IOException;
  }

  /**
   * Reads and validates a whole dump file.
   *
   * @param name its name in messages
   * @throws IOException as for {@link DumpReader}
   */
  public static CheckedDump ofFile(String name, Path file, LongConsumer progress)
      throws IOException {
    Survey survey = new Survey();
    DumpReader first = readFile(name, file, counting(survey, progress));
    DumpTotals totals = first.totals();
    return survey.end(
        first.header(),
        totals,
        entries -> {
          if (!readFile(name, file, entries).totals().equals(totals)) {
            throw new IOException(name + " was replaced while it was read: load it again");
          }
        });
  }

  /**
   * Walks the rows of a file system.
   *
   * @param rows must stay open and unchanged while the result is used
   */
  public static CheckedDump ofRows(DumpHeader header, NamespaceRows rows, LongConsumer progress)
      throws IOException {
    EntrySource source = entries -> new TreeDumper(header, rows, entries).write();
    Survey survey = new Survey();
    DumpTotals.TotalsAccumulator totals = new DumpTotals.TotalsAccumulator();
    try {
      source.read(
          counting(
              entry -> {
                survey.accept(entry);
                totals.add(entry);
              },
              progress));
    } catch (IllegalArgumentException
        | IllegalStateException
        | IndexOutOfBoundsException
        | ArithmeticException e) {
      throw new IOException(
          "the metadata of '%s' is damaged (%s): use another backup".formatted(header.name(), e),
          e);
    }
    return survey.end(header, totals.totals(), source);
  }

  private static DumpReader readFile(String name, Path file, EntryConsumer entries)
      throws IOException {
    try (InputStream in = Files.newInputStream(file)) {
      DumpReader reader = new DumpReader(name, in);
      for (DumpEntry entry = reader.next(); entry != null; entry = reader.next()) {
        entries.accept(entry);
      }
      return reader;
    }
  }

  /** Reads the tree again. The entries are valid only if this returns normally. */
  public void read(EntryConsumer entries, LongConsumer progress) throws IOException {
    source.read(counting(entries, progress));
  }

  public static EntryConsumer counting(EntryConsumer entries, LongConsumer progress) {
    return new EntryConsumer() {
      private long inodes;

      @Override
      public void accept(DumpEntry entry) throws IOException {
        entries.accept(entry);
        if (entry instanceof DumpEntry.InodeEntry) {
          progress.accept(++inodes);
        }
      }
    };
  }

  /** Collects what a load must know before it changes anything. */
  private static final class Survey implements EntryConsumer {
    private final DumpObjectReferences.ObjectCollector objects =
        new DumpObjectReferences.ObjectCollector();
    private final UnuploadedFiles unuploaded = new UnuploadedFiles();
    private boolean hasImports;

    @Override
    public void accept(DumpEntry entry) {
      objects.add(entry);
      unuploaded.add(entry);
      hasImports =
          hasImports
              || (entry instanceof DumpEntry.ExtentsEntry extents
                  && extents.pieces().stream().anyMatch(piece -> piece.extent().hasImported()));
    }

    CheckedDump end(DumpHeader header, DumpTotals totals, EntrySource source) {
      return new CheckedDump(
          header, totals, objects.end(header.nextSession()), hasImports, unuploaded, source);
    }
  }
}
