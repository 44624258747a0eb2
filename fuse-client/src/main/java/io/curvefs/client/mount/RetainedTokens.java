package io.curvefs.client.mount;

import com.google.protobuf.ByteString;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.TokenSource;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A mount's tokens. A restarted worker keeps the tokens of its predecessor that were removed from
 * the source without a replacement. Thread-safe.
 */
final class RetainedTokens implements TokenSource {
  private static final Logger log = LoggerFactory.getLogger(RetainedTokens.class);
  private static final String NAME = "tokens";

  private final TokenSource source;
  private final String fileSystem;
  private final RetainedFiles files;
  private volatile boolean isUnreadable;

  RetainedTokens(TokenSource source, String fileSystem, RetainedFiles files) {
    this.source = source;
    this.fileSystem = fileSystem;
    this.files = files;
  }

  @Override
  public List<AccessToken> read() throws IOException {
    ByteString copy = files.fallback(NAME);
    List<AccessToken> tokens =
        copy == null
            ? source.read()
            : refresh(copy.toStringUtf8().lines().map(AccessToken::parse).toList());
    String text =
        tokens.stream()
            .filter(this::coversFileSystem)
            .map(AccessToken::text)
            .collect(Collectors.joining("\n"));
    files.retain(NAME, ByteString.copyFromUtf8(text));
    return tokens;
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
