package io.curvefs.e2e.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.InProcessCommand;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class EmptyPathTest {
  @ParameterizedTest
  @ValueSource(
      strings = {
        "copy '' /absent",
        "copy /absent ''",
        "clone '' /absent",
        "clone /absent ''",
        "import s3://bucket/a ''",
        "export '' s3://bucket/a",
        "remove ''",
        "warmup add /absent ''",
        "warmup evict ''",
        "warmup add --filelist ''",
        "stats ''",
        "profile ''",
        "umount ''",
        "upgrade ''",
        "info '' --meta=127.0.0.1:1",
        "trash list fs '' --meta=127.0.0.1:1",
        "trash empty '' --meta=127.0.0.1:1",
        "trash empty fs '' --meta=127.0.0.1:1",
        "trash retention '' 1h",
        "trash restore fs /a --to= --meta=127.0.0.1:1",
        "dump fs '' --meta=127.0.0.1:1",
        "metaserver --data-dir ''"
      })
  void an_empty_path_is_an_error(String line) {
    Object[] arguments = line.replace("''", "").split(" ", -1);

    assertThat(InProcessCommand.curvefs(arguments).oneLineError()).contains("is empty");
  }
}
