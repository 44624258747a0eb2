package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.vfs.ControlXattrs.CallerCredentials;
import io.curvefs.client.warmup.WarmupProtocol;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.InodeExtras;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** Who may command warmups. */
class MountControlAuthorizerTest {
  private static final int MOUNTER = 500;
  private static final int OWNER = 600;
  private static final int GROUP = 700;
  private static final int OTHER = 800;

  private static Attributes root(int mode) {
    return new Attributes(
        InodeId.ROOT,
        FileType.DIRECTORY,
        mode,
        OWNER,
        GROUP,
        2,
        0,
        0,
        0,
        0,
        0,
        0,
        0,
        0,
        ByteString.EMPTY,
        1,
        1,
        1,
        0,
        "",
        0,
        InodeExtras.getDefaultInstance());
  }

  private record User(int uid, Set<Integer> groups) implements CallerCredentials {
    @Override
    public int gid() {
      return uid;
    }

    @Override
    public int thread() {
      return 0;
    }

    @Override
    public boolean isInGroup(int gid) {
      return groups.contains(gid);
    }
  }

  private static boolean may(int mode, int uid, Integer... groups) {
    try {
      new MountControlAuthorizer(MOUNTER, () -> root(mode)).require(new User(uid, Set.of(groups)));
      return true;
    } catch (ErrorCodeException e) {
      assertThat(e.errorCode()).isEqualTo(ErrorCode.EACCES);
      return false;
    }
  }

  @Test
  void root_and_who_has_mounted_may_always() {
    assertThat(may(0, 0)).isTrue();
    assertThat(may(0, MOUNTER)).isTrue();
  }

  @Test
  void others_may_who_may_write_to_the_root_directory() {
    assertThat(may(0755, OWNER)).isTrue();
    assertThat(may(0577, OWNER, GROUP)).as("the owner's class decides").isFalse();
    assertThat(may(0775, OTHER, GROUP)).isTrue();
    assertThat(may(0757, OTHER, GROUP)).as("the group's class decides").isFalse();
    assertThat(may(0755, OTHER)).isFalse();
    assertThat(may(0777, OTHER)).isTrue();
  }

  @Test
  void an_unknown_caller_may_only_if_every_user_may() {
    assertThat(may(0777, CallerCredentials.UNKNOWN)).isTrue();
    for (int mode : new int[] {0577, 0757, 0775, 01777}) {
      assertThat(may(mode, CallerCredentials.UNKNOWN)).as("mode %o", mode).isFalse();
    }
  }

  @Test
  void in_a_shared_directory_only_its_owner_may() {
    assertThat(may(01777, OWNER)).isTrue();
    assertThat(may(01777, OTHER)).isFalse();
    assertThat(may(01775, OTHER, GROUP)).isFalse();
  }

  @Test
  void a_root_that_cannot_be_looked_at_is_no_permission() {
    MountControlAuthorizer rights =
        new MountControlAuthorizer(
            MOUNTER,
            () -> {
              throw new ErrorCodeException(ErrorCode.TIMED_OUT);
            });
    assertThatThrownBy(() -> rights.require(new User(OTHER, Set.of())))
        .isInstanceOf(ErrorCodeException.class);
  }

  @Test
  void what_commands_or_names_files_is_more_than_reading() {
    assertThat(WarmupProtocol.isPrivileged("say.cancel.MQ")).isTrue();
    assertThat(WarmupProtocol.isPrivileged("failed.1.0")).isTrue();
    assertThat(WarmupProtocol.isPrivileged("skipped.1.0")).isTrue();
    assertThat(WarmupProtocol.isPrivileged("jobs")).isFalse();
  }
}
