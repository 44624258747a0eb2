package io.curvefs.access;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Where a process gets its tokens from. A file has one a line; empty lines and comments, from
 * {@code #} on, are passed over.
 */
public sealed interface TokenSource {
  String VARIABLE = "CURVEFS_TOKEN";

  /**
   * All as they are now, the newest first.
   *
   * @throws IOException one line that names the place and the remedy
   */
  List<Token> read() throws IOException;

  /** For people. */
  String place();

  /** Whether they were named for this use: a server that they do not fit is not talked to. */
  default boolean isGiven() {
    return true;
  }

  /**
   * @param file as an option names it; null: none does
   */
  static TokenSource of(@Nullable Path file) {
    if (file != null) {
      return new InFile(file);
    }
    String text = System.getenv(VARIABLE);
    return text == null || text.isBlank() ? Keyring.ofThisUser() : new InText(text, "$" + VARIABLE);
  }

  /** Those of a file. */
  record InFile(Path file) implements TokenSource {
    /** Some thousand tokens. */
    private static final int BYTES_MAX = 1 << 20;

    @Override
    public List<Token> read() throws IOException {
      return new InText(text(), place()).read();
    }

    /** Editors put a byte order mark before it, and PowerShell writes UTF-16. */
    String text() throws IOException {
      try (InputStream in = Files.newInputStream(file)) {
        return new String(in.readNBytes(BYTES_MAX), StandardCharsets.ISO_8859_1)
            .replace("\0", "")
            .replaceFirst("^(\u00ef\u00bb\u00bf|\u00ff\u00fe|\u00fe\u00ff)", "");
      } catch (IOException e) {
        String why = Files.notExists(file) ? "there is no such file" : "this user cannot read it";
        throw new IOException("no token in " + file + ": " + why, e);
      }
    }

    @Override
    public String place() {
      return file.toString();
    }
  }

  /** Those of a text. */
  record InText(String text, String place) implements TokenSource {
    @Override
    public List<Token> read() throws IOException {
      List<Token> tokens = new ArrayList<>();
      try {
        words().forEach(word -> tokens.add(0, Token.parse(word)));
      } catch (IllegalArgumentException e) {
        throw new IOException(
            "what %s holds is no token (%s): copy the whole line that 'curvefs cluster token create' prints"
                .formatted(place, e.getMessage()),
            e);
      }
      if (tokens.isEmpty()) {
        throw new IOException(
            "no token in " + place + ": 'curvefs cluster token create' prints one");
      }
      return tokens;
    }

    Stream<String> words() {
      return text.lines()
          .map(line -> line.replaceAll("#.*|[\"'\\s\u00c2\u00a0]", ""))
          .filter(word -> !word.isEmpty());
    }

    /** No secret gets into a log. */
    @Override
    public String toString() {
      return place;
    }
  }

  /**
   * The tokens that a host keeps for any number of clusters: in each directory the file {@code
   * tokens} and all in {@code tokens.d}. What cannot be read is passed over: it may be another's.
   *
   * @param directories the user's own first; none: there are no tokens
   */
  record Keyring(List<Path> directories) implements TokenSource {
    private static final String FILE = "tokens";
    private static final String MORE = "tokens.d";

    public Keyring {
      directories = List.copyOf(directories);
    }

    public static Keyring ofThisUser() {
      String named = Objects.requireNonNullElse(System.getenv("XDG_CONFIG_HOME"), "");
      return new Keyring(
          Stream.of(named, System.getProperty("user.home") + "/.config", "/etc")
              .filter(parent -> parent.startsWith("/"))
              .map(parent -> Path.of(parent, "curvefs"))
              .distinct()
              .toList());
    }

    /** Where a token is found that is kept under a name. */
    public Path fileFor(String name) {
      return directories.get(0).resolve(MORE).resolve(name);
    }

    @Override
    public List<Token> read() {
      List<Token> tokens = new ArrayList<>();
      for (Path directory : directories) {
        tokens.addAll(readable(directory.resolve(FILE)));
        try (Stream<Path> files = Files.list(directory.resolve(MORE))) {
          files.sorted().forEach(file -> tokens.addAll(readable(file)));
        } catch (IOException | UncheckedIOException e) {
          // there is none
        }
      }
      return tokens;
    }

    /** Those of a file that are whole. */
    public static List<Token> readable(Path file) {
      List<Token> tokens = new ArrayList<>();
      try {
        for (String word : new InText(new InFile(file).text(), "").words().toList()) {
          try {
            tokens.add(0, Token.parse(word));
          } catch (IllegalArgumentException e) {
            // the other lines may be whole
          }
        }
      } catch (IOException e) {
        // there is none, or it is another user's
      }
      return tokens;
    }

    /** Appends a token to a file; a new one is for its owner's eyes alone. */
    public static void keep(Path file, Token token, String comment) throws IOException {
      Files.createDirectories(file.toAbsolutePath().getParent());
      try (FileChannel out =
          FileChannel.open(
              file,
              Set.of(StandardOpenOption.CREATE, StandardOpenOption.APPEND),
              PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")))) {
        String lines =
            (out.size() == 0 ? "" : "\n")
                + "# "
                + comment.replaceAll("\\R", " ")
                + "\n"
                + token.text()
                + "\n";
        Channels.newOutputStream(out).write(lines.getBytes(StandardCharsets.UTF_8));
        out.force(true);
      }
    }

    @Override
    public String place() {
      return directories.stream()
          .map(directory -> directory.resolve(FILE).toString())
          .collect(Collectors.joining(" or "));
    }

    @Override
    public boolean isGiven() {
      return false;
    }
  }
}
