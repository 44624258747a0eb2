package io.curvefs.metaserver.raft;

import io.curvefs.id.GroupId;
import io.curvefs.metaserver.store.Disk;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Which log of the {@link LogStore} is a group's: a file in its directory says so. A group whose
 * directory was moved away begins with an empty log, and has its own again when it is moved back.
 *
 * <p>The file is named as that with which RocksDB begins to read. Older versions kept a RocksDB
 * there; they refuse to start the group instead of beginning an empty log. Replacing the file is
 * the one step by which a log of theirs is taken over.
 *
 * @param directory of the link; missing at the first start of the group
 */
record LogLink(GroupId group, Path directory, LogStore store) {
  private static final Logger log = LoggerFactory.getLogger(LogLink.class);
  private static final String FILE = "CURRENT";
  private static final Pattern CONTENT = Pattern.compile("log (\\d+) .*\n");

  /**
   * Finds the group's log. It is begun if the group is new, and taken over if an older version has
   * written it; interrupted, that begins anew at the next start.
   *
   * @param hasRows whether entries were applied, so that there must be a log
   * @return its number
   * @throws IOException one line that names what is wrong
   */
  int follow(boolean hasRows) throws IOException {
    String content = read();
    if (content == null) {
      if (hasRows) {
        throw new LostLogException(
            "group " + group + " has data, but its log " + directory + " is missing");
      }
      return begin();
    }
    Matcher link = CONTENT.matcher(content);
    int number = link.matches() ? Integer.parseInt(link.group(1)) : takeOver();
    LogHead head = store.head(number);
    if (head == null || !head.group().equals(group)) {
      throw new LostLogException(
          "%s refers to log %s, which is not in %s: restore both from the same backup"
              .formatted(directory, number, store.directory()));
    }
    removeFormer();
    return number;
  }

  private @Nullable String read() throws IOException {
    Path file = directory.resolve(FILE);
    return Files.exists(file) ? Files.readString(file) : null;
  }

  /** The last log that the group had stays, in case that its directory is moved back. */
  private int begin() throws IOException {
    List<Integer> others = store.of(group);
    for (int number : others.subList(0, Math.max(0, others.size() - 1))) {
      store.delete(number);
    }
    int number = store.create(new LogHead(group, 1));
    write(number);
    return number;
  }

  private int takeOver() throws IOException {
    for (int unfinished : store.of(group)) {
      store.delete(unfinished);
    }
    log.info("group {}: migrating its log from {} to {}", group, directory, store.directory());
    try {
      int number = FormerLog.copy(directory, group, store);
      write(number);
      return number;
    } catch (LostLogException e) {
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
    Disk.publish(next, directory.resolve(FILE));
    Disk.force(directory.resolveSibling("."));
  }

  /** The words are for people who wonder why an older version does not start. */
  static String content(int number) {
    return "log " + number + " of the raft logs of all groups, which a newer curvefs keeps\n";
  }

  /** What is left of a log that was taken over. */
  private void removeFormer() throws IOException {
    for (Path file : Disk.list(directory)) {
      if (!file.endsWith(FILE)) {
        Files.delete(file);
      }
    }
  }
}
