package io.curvefs.cli.support;

import io.curvefs.admin.support.AdminClient;
import picocli.CommandLine.Option;

/** The option of every command that can give a token the keys of another file system. */
public final class ShareKeysOption {
  @Option(
      names = "--share-keys",
      description =
          "Continue even if a token for one file system then receives keys that reach another, or"
              + " that cannot be tested. Applies only to this command.")
  private boolean isGiven;

  public boolean isGiven() {
    return isGiven;
  }

  /** Returns the same client, whose requests now carry the option. */
  public AdminClient appliedTo(AdminClient client) {
    if (isGiven) {
      client.shareKeys();
    }
    return client;
  }
}
