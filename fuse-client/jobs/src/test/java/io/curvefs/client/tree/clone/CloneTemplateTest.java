package io.curvefs.client.tree.clone;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.proto.FileType;
import io.curvefs.proto.InodeContents;
import java.util.Set;
import org.junit.jupiter.api.Test;

class CloneTemplateTest {
  private static int clonedMode(int mode, int group) {
    InodeContents.Builder source = InodeContents.newBuilder();
    source.getInodeBuilder().setType(FileType.REGULAR).setUid(5).setGid(group).setMode(mode);
    JobCaller caller = new JobCaller(5, 100, Set.of(6), 0, true);
    return CloneTemplate.of(ByteString.EMPTY, source.build(), caller, 100)
        .entry()
        .getInode()
        .getMode();
  }

  @Test
  void neither_group_gains_access_when_one_replaces_the_other() {
    assertThat(clonedMode(0660, 6)).isEqualTo(0660);
    assertThat(clonedMode(0660, 7)).isEqualTo(0600);
    assertThat(clonedMode(0604, 7)).isEqualTo(0600);
    assertThat(clonedMode(06775, 7)).isEqualTo(0755);
  }
}
