package io.curvefs.hadoop;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A line of {@code /proc/self/mountinfo}. */
final class MountInfoEntry {
  final String id;
  final String parentId;
  final String point;
  final String source;
  final boolean readOnly;
  private final String type;

  private MountInfoEntry(String line) {
    List<String> fields = Arrays.asList(line.split(" ", -1));
    int separator = fields.indexOf("-");
    id = fields.get(0);
    parentId = fields.get(1);
    point =
        fields
            .get(4)
            .replace("\\040", " ")
            .replace("\\011", "\t")
            .replace("\\012", "\n")
            .replace("\\134", "\\");
    type = fields.get(separator + 1);
    source = fields.get(separator + 2);
    readOnly = fields.get(5).startsWith("ro") || fields.get(separator + 3).startsWith("ro");
  }

  static List<MountInfoEntry> readAll() throws IOException {
    String table = new String(Files.readAllBytes(Paths.get("/proc/self/mountinfo")), UTF_8);
    return Stream.of(table.split("\n")).map(MountInfoEntry::new).collect(Collectors.toList());
  }

  boolean isOf(String fileSystem) {
    return type.equals("fuse.curvefs") && source.endsWith("/" + fileSystem);
  }
}
