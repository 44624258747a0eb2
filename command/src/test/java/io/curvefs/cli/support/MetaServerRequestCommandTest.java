package io.curvefs.cli.support;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cli.cluster.ClusterCommand;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.rpc.HostPort;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

/** Which cluster a command is about. */
class MetaServerRequestCommandTest {
  private static MetaServerRequestCommand parsed(String line) {
    List<CommandLine> commands =
        new CommandLine(new ClusterCommand()).parseArgs(line.split(" ")).asCommandLineList();
    return commands.get(commands.size() - 1).getCommand();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "enable-auth --meta meant:1 --token-file meant",
        "--meta meant:1 --token-file meant enable-auth",
        "--meta meant:1 --token-file meant token create",
        "--meta other:1 --token-file other remove 1 --meta meant:1 --token-file meant"
      })
  void its_options_count_before_a_subcommand_as_well_as_behind_it(String line) {
    assertThat(parsed(line).metaservers()).containsExactly(new HostPort("meant", 1));
    assertThat(parsed(line).tokens()).isEqualTo(new TokenSource.FileSource(Path.of("meant")));
  }

  @ParameterizedTest
  @ValueSource(strings = {"--no-auth token list", "token list --no-auth"})
  void no_auth_counts_before_a_subcommand_as_well_as_behind_it(String line) {
    assertThat(parsed(line).tokens().allowsNoAuth()).isTrue();
  }
}
