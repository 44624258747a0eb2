package io.curvefs.cli.support;

import io.curvefs.client.text.FileNameCodec;
import io.curvefs.runtime.io.TextLines;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.StreamTokenizer;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Replaces {@code @FILE} with the arguments in that file, in picocli's syntax. Unlike picocli, it
 * never reads the name of an existing path as something else.
 */
final class ArgumentFiles {
  private static final int FILE_BYTES_MAX = 32 << 20;

  private ArgumentFiles() {}

  static String[] expand(String... arguments) throws IOException {
    List<String> expanded = new ArrayList<>();
    for (String argument : arguments) {
      expand(argument, new HashSet<>(), expanded);
    }
    return expanded.toArray(new String[0]);
  }

  private static void expand(String argument, Set<Path> visited, List<String> expanded)
      throws IOException {
    if (!argument.startsWith("@") || exists(argument)) {
      expanded.add(argument);
      return;
    }
    String name = argument.substring(1);
    Path file = FileNameCodec.path(name).toAbsolutePath();
    if (name.startsWith("@")) {
      expanded.add(name);
    } else if (!Files.isReadable(file) || Files.isDirectory(file)) {
      expanded.add(argument);
    } else if (visited.add(file)) {
      for (String line : lines(file)) {
        List<String> words = words(line);
        String whole = line.strip();
        if (!words.isEmpty() && !words.equals(List.of(whole)) && exists(whole)) {
          throw new IOException(
              "%s: the line '%s' names an existing path, but would be read as %s: put each argument in quotes"
                  .formatted(name, whole, words));
        }
        for (String word : words) {
          expand(word, visited, expanded);
        }
      }
    }
  }

  private static boolean exists(String path) {
    return !path.contains("\0")
        && Files.exists(FileNameCodec.path(path), LinkOption.NOFOLLOW_LINKS);
  }

  private static List<String> lines(Path file) throws IOException {
    try (InputStream in = Files.newInputStream(file)) {
      byte[] bytes = in.readNBytes(FILE_BYTES_MAX);
      if (in.read() >= 0) {
        throw new IOException(
            FileNameCodec.of(file) + ": an argument file may have at most 32 MiB: split it");
      }
      TextLines text =
          new TextLines(FileNameCodec.of(file), new ByteArrayInputStream(bytes), FILE_BYTES_MAX);
      List<String> lines = new ArrayList<>();
      for (byte[] line = text.nextBytes(); line != null; line = text.nextBytes()) {
        lines.add(FileNameCodec.of(line));
      }
      return lines;
    }
  }

  private static List<String> words(String line) throws IOException {
    StreamTokenizer tokens = new StreamTokenizer(new StringReader(line));
    tokens.resetSyntax();
    tokens.wordChars(' ' + 1, 255);
    tokens.whitespaceChars(1, ' ');
    tokens.quoteChar('"');
    tokens.quoteChar('\'');
    tokens.commentChar('#');
    List<String> words = new ArrayList<>();
    while (tokens.nextToken() != StreamTokenizer.TT_EOF) {
      words.add(tokens.sval);
    }
    return words;
  }
}
