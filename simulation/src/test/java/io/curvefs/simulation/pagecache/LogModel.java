package io.curvefs.simulation.pagecache;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.curvefs.id.InodeId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.IntPredicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/** The records that were appended to a log. Each is a line that begins with its number. */
final class LogModel {
  private static final Pattern NUMBER = Pattern.compile("[0-9]{1,6}");

  final InodeId inode;

  /** The length of the hole with which the log begins. */
  final long start;

  private final List<Line> lines = new ArrayList<>();
  private final List<Integer> acknowledged = new ArrayList<>();

  private record Line(int writer, String text) {}

  LogModel(InodeId inode, long start) {
    this.inode = inode;
    this.start = start;
  }

  /** Returns the number of a new record, which has this size unless its number needs more. */
  int add(int writer, int size) {
    int number = lines.size();
    String head = number + " ";
    String letter = Character.toString('a' + number % 26);
    lines.add(new Line(writer, head + letter.repeat(Math.max(0, size - head.length() - 1)) + "\n"));
    return number;
  }

  byte[] bytes(int number) {
    return lines.get(number).text.getBytes(ISO_8859_1);
  }

  void acknowledge(List<Integer> numbers) {
    acknowledged.addAll(numbers);
  }

  List<Integer> acknowledged() {
    return List.copyOf(acknowledged);
  }

  void checkVisible(byte[] content, List<Integer> required) {
    checkVisible(content, required, writer -> false);
  }

  /**
   * Holds even for a reader that has seen its host's journaled appends at provisional offsets. If
   * they move between two of its reads, it gets a part of one record twice.
   *
   * @param mayMove whether a writer has appended through the journal of the reader's host
   */
  void checkVisible(byte[] content, List<Integer> required, IntPredicate mayMove) {
    String text = new String(content, ISO_8859_1);
    if (text.indexOf(0) >= 0) {
      throw violation("has zeros at " + (start + text.indexOf(0)));
    }
    boolean hasMoved = false;
    for (int number : required) {
      Line line = lines.get(number);
      if (text.contains(line.text)) {
        continue;
      }
      if (hasMoved
          || !mayMove.test(line.writer)
          || text.lines().noneMatch(read -> repeatsPart(read + "\n", line.text))) {
        throw violation("hides record " + number + ", and ends at " + (start + content.length));
      }
      hasMoved = true;
    }
  }

  /** Whether a line is the start of a record, followed by an end of it that overlaps that start. */
  private static boolean repeatsPart(String read, String record) {
    return read.length() > record.length()
        && IntStream.range(read.length() - record.length(), record.length())
            .anyMatch(
                cut ->
                    read.regionMatches(0, record, 0, cut) && record.endsWith(read.substring(cut)));
  }

  /**
   * Checks that the content after the hole consists of whole records, each at most once and in its
   * writer's order, and includes the required ones.
   *
   * @param mayEndEarly whether the last record may be incomplete, as a kernel's length may cut it
   */
  void check(byte[] content, List<Integer> required, boolean mayEndEarly) {
    String text = new String(content, ISO_8859_1);
    Set<Integer> found = new HashSet<>();
    Map<Integer, Integer> lastOfWriter = new HashMap<>();
    for (int at = 0; at < text.length(); ) {
      int end = text.indexOf('\n', at) + 1;
      String line = text.substring(at, end == 0 ? text.length() : end);
      int number = numberOf(line);
      if (number < 0 || (end == 0 && !mayEndEarly)) {
        throw violation("has a torn record or a hole at " + (start + at) + ": " + abridge(line));
      }
      if (end > 0) {
        Integer last = lastOfWriter.put(lines.get(number).writer, number);
        if (!found.add(number) || (last != null && last > number)) {
          throw violation("has record " + number + " twice, or after its writer's " + last);
        }
      }
      at += line.length();
    }
    for (int number : required) {
      if (!found.contains(number)) {
        throw violation("lacks record " + number + ", and ends at " + (start + content.length));
      }
    }
  }

  /** Returns a record that begins with this text, or -1. */
  private int numberOf(String prefix) {
    Matcher head = NUMBER.matcher(prefix);
    int number = head.lookingAt() ? Integer.parseInt(head.group()) : lines.size();
    return number < lines.size() && lines.get(number).text.startsWith(prefix) ? number : -1;
  }

  private static String abridge(String line) {
    return line.replace('\0', '_').replaceAll("(.)\\1{8,}+", "$1...").strip();
  }

  private AssertionError violation(String text) {
    return new AssertionError("the log with inode " + inode + " " + text);
  }
}
