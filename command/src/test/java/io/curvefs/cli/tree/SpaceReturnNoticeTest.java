package io.curvefs.cli.tree;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.tree.trash.TrashEmptyJob;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectHold;
import org.junit.jupiter.api.Test;

class SpaceReturnNoticeTest {
  private final FileSystem.Builder fileSystem =
      FileSystem.newBuilder().setBackupIntervalSeconds(3600);

  private String notice() {
    return SpaceReturnNotice.of(TrashEmptyJob.spaceReturn(fileSystem.build()));
  }

  @Test
  void it_names_what_holds_the_space() {
    assertThat(notice()).contains("within minutes").doesNotContain("backup");
    fileSystem.getVolumeStorageBuilder().setQuarantineSeconds(600);
    assertThat(notice()).contains("quarantine of 10m");
    fileSystem.getHoldsBuilder().addHoldsBuilder().setComplete(true);
    assertThat(notice()).contains("after the next backup (one is taken every 1h)");
    fileSystem.getHoldsBuilder().addHoldsBuilder().setKind(ObjectHold.Kind.SALVAGE);
    assertThat(notice()).contains("fs release-held");
  }
}
