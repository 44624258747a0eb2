package io.curvefs.metaserver.raft;

import io.curvefs.id.RaftGroupId;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A file in a group's directory that identifies the group's log in the {@link SharedRaftLogStore}.
 * If the directory is moved away, the group starts with an empty log; moving it back restores the
 * old log.
 *
 * <p>The file has the name of the first file that RocksDB reads. Older versions kept a RocksDB in
 * this directory, so they fail to start the group instead of starting an empty log. Replacing the
 * file is the atomic step that completes the migration of such a log.
 *
 * @param directory the link's directory, which does not exist at the group's first start
 */
record RaftLogLinkFile(RaftGroupId group, Path directory, SharedRaftLogStore store) {
  private static final Logger log = LoggerFactory.getLogger(RaftLogLinkFile.class);
  private static final String FILE = "CURRENT";
  private static final Pattern CONTENT = Pattern.compile("log (\\d{1,9}) .*\n");
  private static final Pattern LEGACY_CONTENT = Pattern.compile("MANIFEST-\\d+\n");

  /**
   * Resolves the group's log. Creates the log if the group is new, and migrates it if an older
   * version wrote it. An interrupted migration restarts at the next start.
   *
   * @param hasRun whether the replica has run before, in which case a log must exist
   * @return the log's number
   * @throws IOException with a one-line description of the problem
   */
  int resolve(boolean hasRun) throws IOException {
    String content = read();
    if (content == null) {
      if (hasRun) {
        throw new RaftLogLostException(
            "group " + group + " has data, but its log " + directory + " is missing");
      }
      return createLog();
    }
    Matcher link = CONTENT.matcher(content);
    if (!link.matches() && !LEGACY_CONTENT.matcher(content).matches()) {
      throw new RaftLogLostException(directory.resolve(FILE) + " is corrupt");
    }
    int number = link.matches() ? Integer.parseInt(link.group(1)) : migrate();
    RaftLogHeader head = store.head(number);
    if (head == null || !head.group().equals(group)) {
      throw new RaftLogLostException(
          "%s refers to log %s, which is not in %s"
              .formatted(directory, number, store.directory()));
    }
    deleteLegacyFiles();
    return number;
  }

  private @Nullable String read() throws IOException {
    Path file = directory.resolve(FILE);
    return Files.exists(file) ? Files.readString(file, StandardCharsets.ISO_8859_1) : null;
  }

  /** Creates a new log. Keeps the group's previous log in case its directory is moved back. */
  private int createLog() throws IOException {
    List<Integer> others = store.logsOf(group);
    for (int number : others.subList(0, Math.max(0, others.size() - 1))) {
      store.delete(number);
    }
    int number = store.create(new RaftLogHeader(group, 1));
    write(number);
    return number;
  }

  private int migrate() throws IOException {
    for (int unfinished : store.logsOf(group)) {
      store.delete(unfinished);
    }
    log.info("group {}: migrating its log from {} to {}", group, directory, store.directory());
    try {
      int number = LegacyRaftLog.copy(directory, group, store);
      write(number);
      return number;
    } catch (RaftLogLostException e) {
      throw e;
    } catch (IOException e) {
      throw new IOException(
          e.getMessage()
              + ". The log of group "
              + group
              + " is copied there before the old one is deleted: free up space on that disk if"
              + " it is full",
          e);
    }
  }

  private void write(int number) throws IOException {
    Files.createDirectories(directory);
    Path next = directory.resolve(FILE + ".new");
    Files.writeString(next, content(number));
    LocalFiles.publish(next, directory.resolve(FILE));
    LocalFiles.force(directory.resolveSibling("."));
  }

  /**
   * Returns the file's content. The text explains to an operator why an older version does not
   * start.
   */
  static String content(int number) {
    return "log " + number + " of the raft logs of all groups, which a newer curvefs keeps\n";
  }

  private void deleteLegacyFiles() throws IOException {
    for (Path file : LocalFiles.list(directory)) {
      if (!file.endsWith(FILE)) {
        Files.delete(file);
      }
    }
  }
}
