package io.curvefs.cli.copy;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import picocli.CommandLine;

class CopyCommandTest {
  @ParameterizedTest
  @CsvSource({
    "--include=*/ --include=*.jpg --exclude=*, leaves out everything",
    "--check --include=*.jpg --exclude=** --exclude=tmp, leaves out everything",
    "--exclude=* --include=*.jpg, is not in a CurveFS mount",
    "--include=* --exclude=*.tmp, is not in a CurveFS mount"
  })
  void filters_that_can_select_nothing_are_refused(String options, String error) {
    CopyCommand command =
        CommandLine.populateCommand(new CopyCommand(), (options + " /source /copy").split(" "));

    assertThatThrownBy(command::call).hasMessageContaining(error);
  }
}
