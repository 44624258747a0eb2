package io.curvefs.client.text;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.util.List;

/**
 * One line of /proc/PID/mountinfo; see proc(5). Its paths are encoded by {@link FileNameCodec}.
 *
 * @param parent the id of the mount on which this one is mounted
 * @param root the directory or file of the file system that is visible at the mount point
 */
public record MountInfoLine(
    String id,
    String parent,
    String device,
    String root,
    String point,
    boolean isReadOnly,
    String type,
    String source) {
  /**
   * Parses a whole file.
   *
   * @param text has one character per byte, since names may contain arbitrary bytes
   */
  public static List<MountInfoLine> parseAll(String text) {
    return ProcFiles.lines(text).filter(line -> !line.isEmpty()).map(MountInfoLine::parse).toList();
  }

  private static MountInfoLine parse(String line) {
    String[] halves = line.split(" - ", 2);
    String[] place = halves[0].split(" ", -1);
    String[] what = halves[1].split(" ", -1);
    return new MountInfoLine(
        place[0],
        place[1],
        place[2],
        unescape(place[3]),
        unescape(place[4]),
        place[5].startsWith("ro"),
        what[0],
        unescape(what[1]));
  }

  /** Decodes the three-digit octal escapes for spaces, tabs, newlines and backslashes. */
  private static String unescape(String text) {
    StringBuilder plain = new StringBuilder();
    for (int i = 0; i < text.length(); i++) {
      char c = text.charAt(i);
      if (c == '\\' && i + 3 < text.length()) {
        plain.append((char) Integer.parseInt(text.substring(i + 1, i + 4), 8));
        i += 3;
      } else {
        plain.append(c);
      }
    }
    return FileNameCodec.of(plain.toString().getBytes(ISO_8859_1));
  }
}
