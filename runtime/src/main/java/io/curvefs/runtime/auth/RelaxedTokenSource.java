package io.curvefs.runtime.auth;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/** The tokens of another source, for a client that is exempt from some of its checks. */
record RelaxedTokenSource(TokenSource source, boolean allowsNoAuth, boolean allowsExposedFiles)
    implements TokenSource {
  @Override
  public List<AccessToken> read() throws IOException {
    return source.read();
  }

  @Override
  public List<AccessToken> formerTokens() {
    return source.formerTokens();
  }

  @Override
  public List<String> skippedLines() {
    return source.skippedLines();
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
    return allowsExposedFiles ? List.of() : source.exposedFiles();
  }
}
