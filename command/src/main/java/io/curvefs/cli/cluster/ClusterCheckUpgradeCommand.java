package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.UpgradeCheck;
import io.curvefs.admin.cluster.UpgradeReport;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.runtime.auth.TokenSource;
import java.io.IOException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Prints the result of an {@link UpgradeCheck}. */
@Command(
    name = "check-upgrade",
    description = {
      "List the tokens, mounts and token files that this release will refuse.",
      "Run it with an admin token before you upgrade the metaservers. It also lists tokens whose"
          + " storage keys allow too much, which it tests with requests to the stores. Of the token"
          + " files, it sees only those of this user on this host.",
      "Exits with 1 if something will be refused or is unsafe."
    })
final class ClusterCheckUpgradeCommand extends MetaServerRequestCommand {
  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  /** An exposed file is a finding, and must not prevent the others. */
  @Override
  public TokenSource tokens() {
    return super.tokens().allowingExposedFiles();
  }

  @Override
  public Integer call() throws IOException {
    UpgradeReport report;
    try (AdminClient client = connect()) {
      report = UpgradeCheck.run(client, TokenSource.Keyring.ofThisUser());
    }
    if (json) {
      JsonOutput.print(report.toJson());
    } else {
      report.lines().forEach(line -> System.out.println(TerminalEscaper.escape(line)));
    }
    return report.isClean() ? 0 : 1;
  }
}
