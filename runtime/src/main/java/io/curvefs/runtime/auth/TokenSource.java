package io.curvefs.runtime.auth;

import io.curvefs.runtime.io.HomeDirectory;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.io.TextLines;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The source of a process's tokens. A file has one token per line; empty lines and {@code #}
 * comments are ignored.
 */
public interface TokenSource {
  String VARIABLE = "CURVEFS_TOKEN";

  /**
   * Reads the current tokens, newest first.
   *
   * @throws IOException with a one-line message that names the source and the fix
   */
  List<AccessToken> read() throws IOException;

  /**
   * Lists the tokens that a mount had before those of the last {@link #read}. They prove that its
   * session is its own, but give it no rights. Does not block.
   */
  default List<AccessToken> formerTokens() {
    return List.of();
  }

  /** Describes the malformed lines that {@link #read} skips, each with its file and line number. */
  default List<String> skippedLines() {
    return List.of();
  }

  /** Describes the source for messages. */
  String location();

  /** Whether the tokens were named for this process, rather than found in the default places. */
  default boolean isExplicit() {
    return true;
  }

  /**
   * Lists the token files in default places that every user of this host can read. A client does
   * not start while there is one.
   */
  default List<Path> exposedFiles() {
    return List.of();
  }

  /** Whether a client may talk to a server without the cluster key although it has tokens. */
  default boolean allowsNoAuth() {
    return false;
  }

  /** Returns the same tokens with the given answer to {@link #allowsNoAuth}. */
  default TokenSource allowingNoAuth(boolean isAllowed) {
    return isAllowed == allowsNoAuth() ? this : new RelaxedTokenSource(this, isAllowed, false);
  }

  /** Returns the same tokens for a client that must start in spite of {@link #exposedFiles}. */
  default TokenSource allowingExposedFiles() {
    return new RelaxedTokenSource(this, allowsNoAuth(), true);
  }

  /** Describes one of the {@link #exposedFiles}, and the fix. */
  static String describeExposed(Path file) {
    return ("every user of this host can read the token file %s: its owner must run 'chmod 600"
            + " %s', and an administrator should replace its tokens")
        .formatted(file, file);
  }

  /** Returns a source that has no tokens. */
  static TokenSource none() {
    return new Keyring(List.of());
  }

  /**
   * Selects the given file, else the environment variable, else the user's keyring.
   *
   * @param file the file named by an option; null if none
   */
  static TokenSource of(@Nullable Path file) {
    if (file != null) {
      return new FileSource(file);
    }
    String text = System.getenv(VARIABLE);
    return text == null || text.isBlank()
        ? Keyring.ofThisUser()
        : new TextSource(text, "$" + VARIABLE);
  }

  record FileSource(Path file) implements TokenSource {
    /** Enough for several thousand tokens. */
    private static final int BYTES_MAX = 1 << 20;

    @Override
    public List<AccessToken> read() throws IOException {
      return new TextSource(text(), location()).read();
    }

    String text() throws IOException {
      return String.join("\n", lines().remaining());
    }

    private TextLines lines() throws IOException {
      try (InputStream in = Files.newInputStream(file)) {
        return new TextLines(
            location(), new ByteArrayInputStream(in.readNBytes(BYTES_MAX)), BYTES_MAX);
      } catch (IOException e) {
        String why = Files.notExists(file) ? "there is no such file" : "this user cannot read it";
        throw new IOException("no token in " + file + ": " + why, e);
      }
    }

    @Override
    public String location() {
      return file.toString();
    }
  }

  record TextSource(String text, String location) implements TokenSource {
    @Override
    public List<AccessToken> read() throws IOException {
      ParsedTokens parsed = ParsedTokens.parse(text, location);
      if (!parsed.errors().isEmpty()) {
        throw new IOException(parsed.errors().get(0) + ": copy the token's whole line");
      }
      List<AccessToken> tokens = parsed.tokens();
      if (tokens.isEmpty()) {
        throw new IOException("no token in " + location + ": ask your administrator");
      }
      return tokens;
    }

    /** Omits the tokens, so that they never reach a log. */
    @Override
    public String toString() {
      return location;
    }
  }

  /**
   * The tokens that a host stores for any number of clusters: in each directory, the file {@code
   * tokens} and all files in {@code tokens.d}. Unreadable files are skipped, because they may
   * belong to another user.
   *
   * @param directories the directories to search, the user's own first; if empty, there are no
   *     tokens
   */
  record Keyring(List<Path> directories) implements TokenSource {
    private static final String FILE = "tokens";
    private static final String DROP_IN_DIRECTORY = "tokens.d";

    public Keyring {
      directories = List.copyOf(directories);
    }

    public static Keyring ofThisUser() {
      String named = Objects.requireNonNullElse(System.getenv("XDG_CONFIG_HOME"), "");
      return new Keyring(
          Stream.of(
                  named,
                  HomeDirectory.current() + "/.config",
                  HomeDirectory.ofAccount() + "/.config",
                  "/etc")
              .filter(parent -> parent.startsWith("/"))
              .map(parent -> Path.of(parent, "curvefs"))
              .distinct()
              .toList());
    }

    /** Returns the path at which a token with the given name is stored. */
    public Path fileFor(String name) {
      return directories.get(0).resolve(DROP_IN_DIRECTORY).resolve(name);
    }

    @Override
    public List<AccessToken> read() {
      return files().stream().flatMap(file -> readValid(file).stream()).toList();
    }

    @Override
    public List<String> skippedLines() {
      return files().stream().flatMap(file -> parse(file).errors().stream()).toList();
    }

    @Override
    public List<Path> exposedFiles() {
      return files().stream()
          .filter(file -> LocalFiles.isWorldReadable(file) && !readValid(file).isEmpty())
          .toList();
    }

    private List<Path> files() {
      List<Path> files = new ArrayList<>();
      for (Path directory : directories) {
        files.add(directory.resolve(FILE));
        try (Stream<Path> dropIns = Files.list(directory.resolve(DROP_IN_DIRECTORY))) {
          dropIns.sorted().forEach(files::add);
        } catch (IOException | UncheckedIOException e) {
          // the directory does not exist
        }
      }
      return files;
    }

    /** Returns the well-formed tokens of a file. */
    public static List<AccessToken> readValid(Path file) {
      return parse(file).tokens();
    }

    private static ParsedTokens parse(Path file) {
      try {
        return ParsedTokens.parse(new FileSource(file).text(), file.toString());
      } catch (TextLines.InvalidTextException e) {
        return new ParsedTokens(List.of(), List.of(String.valueOf(e.getMessage())));
      } catch (IOException e) {
        // the file does not exist or belongs to another user
        return new ParsedTokens(List.of(), List.of());
      }
    }

    /**
     * Creates a file that only its owner can access, or restricts an existing one.
     *
     * @throws IOException if a token could not be appended to it
     */
    public static void createPrivate(Path file) throws IOException {
      if (Files.exists(file) && !Files.isRegularFile(file)) {
        throw new IOException(file + " is not a regular file: name a file for the token");
      }
      Path directory = Objects.requireNonNull(file.toAbsolutePath().getParent());
      if (!Files.isDirectory(directory)) {
        Files.createDirectories(directory);
      }
      FileChannel.open(
              file,
              Set.of(StandardOpenOption.CREATE, StandardOpenOption.APPEND),
              LocalFiles.OWNER_ONLY_FILE)
          .close();
      Set<PosixFilePermission> mode = Files.getPosixFilePermissions(file);
      if (mode.retainAll(PosixFilePermissions.fromString("rw-------"))) {
        Files.setPosixFilePermissions(file, mode);
      }
    }

    /** Appends a token to a file. A new or world-readable file becomes private to its owner. */
    public static void append(Path file, AccessToken token, String comment) throws IOException {
      Files.createDirectories(file.toAbsolutePath().getParent());
      try (FileChannel out =
          FileChannel.open(
              file,
              Set.of(StandardOpenOption.CREATE, StandardOpenOption.APPEND),
              LocalFiles.OWNER_ONLY_FILE)) {
        if (Files.getPosixFilePermissions(file).contains(PosixFilePermission.OTHERS_READ)) {
          LocalFiles.makePrivate(file);
        }
        String lines =
            (out.size() == 0 ? "" : "\n")
                + "# "
                + comment.replaceAll("\\R", " ")
                + "\n"
                + token.text()
                + "\n";
        Charset charset = new FileSource(file).lines().charset();
        Channels.newOutputStream(out).write(lines.getBytes(charset));
        out.force(true);
      }
    }

    @Override
    public String location() {
      return directories.stream()
          .map(directory -> directory.resolve(FILE).toString())
          .collect(Collectors.joining(" or "));
    }

    @Override
    public boolean isExplicit() {
      return false;
    }
  }
}
