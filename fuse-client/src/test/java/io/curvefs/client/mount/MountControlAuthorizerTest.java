package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.vfs.ControlXattrs.CallerCredentials;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.InodeExtras;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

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
        0,
        ByteString.EMPTY,
        1,
        1,
        1,
        0,
        0,
        "",
        0,
        InodeExtras.getDefaultInstance(),
        List.of());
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
      new MountControlAuthorizer(MOUNTER, InodeId.ROOT, inode -> root(mode))
          .require(new User(uid, Set.of(groups)));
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
            InodeId.ROOT,
            inode -> {
              throw new ErrorCodeException(ErrorCode.TIMED_OUT);
            });
    assertThatThrownBy(() -> rights.require(new User(OTHER, Set.of())))
        .isInstanceOf(ErrorCodeException.class);
  }

  private static String outcome(int uid, String name, boolean sets) {
    try {
      new MountControlAuthorizer(MOUNTER, InodeId.ROOT, inode -> root(0755))
          .check(new User(uid, Set.of()), InodeId.ROOT, name, sets);
      return "ok";
    } catch (ErrorCodeException e) {
      return e.errorCode().name();
    }
  }

  @ParameterizedTest
  @CsvSource({
    "curvefs.stats, false, ok, ok",
    "curvefs.handover.1, false, ok, ok",
    "curvefs.drop_caches, true, EACCES, EACCES",
    "curvefs.drop_caches.memory, false, EACCES, EACCES",
    "curvefs.warmup.op, false, ok, ok",
    "curvefs.warmup.op, true, ok, EACCES",
    "system.curvefs.tree.warmups.EAE=, false, ok, ok",
    "system.curvefs.tree.start.a, true, ok, ENXIO",
    "system.curvefs.tree.snapshot, false, ok, ENXIO",
    "system.curvefs.tree.locations.b/p, false, ok, ok",
    "trusted.curvefs.tree.ticket, false, ok, ENXIO",
  })
  void the_attribute_decides_which_callers_are_admitted(
      String name, boolean sets, String otherUser, String unknownCaller) {
    assertThat(outcome(OWNER, name, sets)).isEqualTo("ok");
    assertThat(outcome(OTHER, name, sets)).isEqualTo(otherUser);
    assertThat(outcome(CallerCredentials.UNKNOWN, name, sets)).isEqualTo(unknownCaller);
  }

  @Test
  void write_access_to_a_subdirectory_permits_only_requests_that_are_confined_to_it()
      throws ErrorCodeException {
    InodeId project = new InodeId(77);
    MountControlAuthorizer authorizer =
        new MountControlAuthorizer(
            MOUNTER, InodeId.ROOT, inode -> root(inode.equals(project) ? 0775 : 0755));
    User member = new User(OTHER, Set.of(GROUP));

    authorizer.requireWarmups(member, project);
    assertThat(authorizer.admits(member)).isFalse();
    for (String name : Set.of("curvefs.drop_caches", "curvefs.writeback")) {
      assertThatThrownBy(() -> authorizer.check(member, project, name, true))
          .hasMessageContaining("only root");
    }
    assertThatThrownBy(
            () -> authorizer.requireWarmups(new User(CallerCredentials.UNKNOWN, Set.of()), project))
        .hasMessageContaining("requires write access");
  }
}
