package io.curvefs.client.mount;

import com.google.protobuf.ByteString;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.TokenSource;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A mount's tokens. A restarted worker keeps the tokens of its predecessor that were removed from
 * the source without a replacement. All workers keep the replaced ones as {@link #formerTokens},
 * because the mount's session may still belong to one of them. Thread-safe.
 */
final class RetainedTokens implements TokenSource {
  private static final Logger log = LoggerFactory.getLogger(RetainedTokens.class);
  private static final String NAME = "tokens";
  private static final String FORMER_NAME = "former-tokens";
  private static final int FORMER_TOKENS_MAX = 16;

  private final TokenSource source;
  private final String fileSystem;
  private final RetainedFiles files;
  private volatile boolean isUnreadable;
  private volatile List<AccessToken> former = List.of();

  RetainedTokens(TokenSource source, String fileSystem, RetainedFiles files) {
    this.source = source;
    this.fileSystem = fileSystem;
    this.files = files;
  }

  @Override
  public List<AccessToken> read() throws IOException {
    ByteString copy = files.fallback(NAME);
    List<AccessToken> tokens = copy == null ? source.read() : refresh(decode(copy));
    retain(tokens.stream().filter(this::coversFileSystem).toList());
    return tokens;
  }

  /** Saves the former tokens first, so that a crash in between loses none. */
  private synchronized void retain(List<AccessToken> current) {
    List<AccessToken> removed =
        Stream.of(NAME, FORMER_NAME)
            .flatMap(name -> decode(files.copy(name)).stream())
            .filter(token -> !current.contains(token))
            .distinct()
            .limit(FORMER_TOKENS_MAX)
            .toList();
    if (!removed.equals(former)) {
      files.retain(FORMER_NAME, encode(removed));
      former = removed;
    }
    files.retain(NAME, encode(current));
  }

  private static List<AccessToken> decode(@Nullable ByteString copy) {
    return copy == null ? List.of() : copy.toStringUtf8().lines().map(AccessToken::parse).toList();
  }

  private static ByteString encode(List<AccessToken> tokens) {
    return ByteString.copyFromUtf8(
        tokens.stream().map(AccessToken::text).collect(Collectors.joining("\n")));
  }

  @Override
  public List<AccessToken> formerTokens() {
    return former;
  }

  private List<AccessToken> refresh(List<AccessToken> retained) {
    try {
      List<AccessToken> current = RetainedFiles.readOriginal(location(), source::read);
      isUnreadable = false;
      return Stream.concat(
              current.stream(),
              retained.stream()
                  .filter(old -> current.stream().noneMatch(it -> supersedes(it, old))))
          .toList();
    } catch (IOException e) {
      if (!isUnreadable) {
        log.warn("{}; using the tokens that were read earlier", e.getMessage());
      }
      isUnreadable = true;
      return retained;
    }
  }

  private boolean supersedes(AccessToken current, AccessToken retained) {
    return coversFileSystem(current)
        && (current.cluster().equals(retained.cluster()) || current.replaces(retained.cluster()));
  }

  private boolean coversFileSystem(AccessToken token) {
    return token.grant().getFileSystem() == 0
        || token.grant().getFileSystemName().equals(fileSystem);
  }

  @Override
  public List<String> skippedLines() {
    return isUnreadable ? List.of() : source.skippedLines();
  }

  @Override
  public String location() {
    return source.location();
  }

  @Override
  public boolean isExplicit() {
    return source.isExplicit();
  }

  @Override
  public List<Path> exposedFiles() {
    return source.exposedFiles();
  }

  @Override
  public boolean allowsNoAuth() {
    return source.allowsNoAuth();
  }
}
