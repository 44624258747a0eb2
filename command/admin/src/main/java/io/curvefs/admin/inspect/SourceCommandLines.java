package io.curvefs.admin.inspect;

import io.curvefs.client.text.ShellQuoter;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.ImportSource;
import io.curvefs.slice.ImportSources;

/** The commands that reports suggest for an import source, escaped for a terminal. */
public final class SourceCommandLines {
  private SourceCommandLines() {}

  /** Returns the command that replaces the source's keys. */
  public static String setKeys(String fileSystem, ImportSource source) {
    return "curvefs source set %s %s%s --access-key KEY"
        .formatted(fileSystem, word(ImportSources.url(source)), endpoint(source));
  }

  /** Returns the command that registers the source unchanged, with the caller's token. */
  public static String register(String fileSystem, ImportSource source) {
    return "curvefs source set %s %s --endpoint %s"
        .formatted(
            fileSystem, word(ImportSources.url(source)), word(source.getStore().getEndpoint()));
  }

  /** Returns the command that moves the source to an endpoint. */
  public static String move(String fileSystem, ImportSource source, String newEndpoint) {
    return "curvefs source set %s %s --endpoint %s --new-endpoint %s"
        .formatted(
            fileSystem,
            word(ImportSources.url(source)),
            word(source.getStore().getEndpoint()),
            word(newEndpoint));
  }

  /**
   * Returns the command that refreshes imported files.
   *
   * @param keyPrefix relative to the source's prefix
   * @param directory a path within the file system
   */
  public static String refresh(ImportSource source, String keyPrefix, String directory) {
    return "curvefs import %s MOUNT%s"
        .formatted(word(ImportSources.url(source) + keyPrefix), word(directory));
  }

  private static String endpoint(ImportSource source) {
    String endpoint = source.getStore().getEndpoint();
    return endpoint.isEmpty() ? "" : " --endpoint " + word(endpoint);
  }

  private static String word(String argument) {
    return TerminalEscaper.escape(ShellQuoter.quote(argument));
  }
}
