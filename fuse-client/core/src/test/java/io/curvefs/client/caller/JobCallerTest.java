package io.curvefs.client.caller;

import static io.curvefs.client.caller.JobCaller.READ;
import static io.curvefs.client.caller.JobCaller.WRITE;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Comparator;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class JobCallerTest {
  private static final JobCaller USER = new JobCaller(10, 20, Set.of(21), 0, true);
  private static final JobCaller GROUPS_UNKNOWN = new JobCaller(10, 20, null, 0, true);

  private static Inode.Builder file(int uid, int gid, int mode) {
    return Inode.newBuilder().setType(FileType.REGULAR).setUid(uid).setGid(gid).setMode(mode);
  }

  /** A file of others whose ACL has one named entry, and gives the owning group nothing. */
  private static Inode withAcl(int mode, int tag, int id, int permissions) {
    ByteBuffer acl = ByteBuffer.allocate(44).order(ByteOrder.LITTLE_ENDIAN).putInt(2);
    Stream.of(
            new int[] {1, 7, -1},
            new int[] {tag, permissions, id},
            new int[] {4, 0, -1},
            new int[] {0x10, 7, -1},
            new int[] {0x20, 7, -1})
        .sorted(Comparator.comparingInt(entry -> entry[0]))
        .forEach(e -> acl.putShort((short) e[0]).putShort((short) e[1]).putInt(e[2]));
    return file(1, 2, mode)
        .setExtras(InodeExtras.newBuilder().setAcl(ByteString.copyFrom(acl.array())))
        .build();
  }

  @Test
  void the_first_matching_class_of_the_mode_decides() {
    assertThat(USER.may(file(10, 20, 0077).build(), READ)).isFalse();
    assertThat(USER.may(file(1, 21, 0040).build(), READ)).isTrue();
    assertThat(USER.may(file(1, 21, 0604).build(), READ)).isFalse();
    assertThat(USER.may(file(1, 2, 0604).build(), READ)).isTrue();
    assertThat(USER.may(file(1, 2, 0604).build(), READ | WRITE)).isFalse();
    assertThat(JobCaller.ROOT.may(file(1, 2, 0).build(), READ | WRITE)).isTrue();
    assertThat(new JobCaller(0, 0, Set.of(), 0, true).may(file(1, 2, 0660).build(), READ))
        .isFalse();
  }

  @Test
  void an_acl_grants_and_denies_within_its_mask() {
    assertThat(USER.may(withAcl(0640, 2, 10, 4), READ)).isTrue();
    assertThat(USER.may(withAcl(0640, 2, 10, 6), WRITE)).isFalse();
    assertThat(USER.may(withAcl(0644, 2, 10, 0), READ)).isFalse();
    assertThat(USER.may(withAcl(0640, 8, 21, 4), READ)).isTrue();
    assertThat(USER.may(withAcl(0644, 8, 21, 0), READ)).isFalse();
    assertThat(USER.may(withAcl(0644, 8, 22, 0), READ)).isTrue();
    assertThat(USER.may(withAcl(0640, 8, 22, 4), READ)).isFalse();
    assertThat(new JobCaller(10, 20, Set.of(), 0, false).may(withAcl(0640, 2, 10, 4), READ))
        .as("with noacl")
        .isFalse();
  }

  @Test
  void a_caller_with_unknown_groups_gets_only_what_no_group_is_denied() {
    assertThat(GROUPS_UNKNOWN.may(file(1, 2, 0644).build(), READ)).isTrue();
    assertThat(GROUPS_UNKNOWN.may(file(1, 2, 0604).build(), READ)).isFalse();
    assertThat(GROUPS_UNKNOWN.may(file(1, 20, 0640).build(), READ)).isTrue();
    assertThat(GROUPS_UNKNOWN.may(withAcl(0644, 8, 22, 0), READ)).isFalse();
    assertThat(GROUPS_UNKNOWN.may(withAcl(0640, 2, 10, 4), READ)).isTrue();
  }

  @Test
  void setuid_and_setgid_are_lost_with_the_owner_or_group() {
    Inode.Builder own = file(10, 21, 06755);
    assertThat(USER.restrict(own)).isFalse();
    assertThat(own.build()).isEqualTo(file(10, 21, 06755).build());

    Inode.Builder foreign = file(1, 21, 06755);
    assertThat(USER.restrict(foreign)).isTrue();
    assertThat(foreign.build()).isEqualTo(file(10, 21, 0755).build());

    Inode.Builder directory = file(1, 21, 02755).setType(FileType.DIRECTORY);
    assertThat(USER.restrict(directory)).isTrue();
    assertThat(directory.getMode()).isEqualTo(02755);

    Inode.Builder inherited = file(10, 5, 02755);
    assertThat(USER.restrict(inherited, 5)).isFalse();
    assertThat(inherited.build()).isEqualTo(file(10, 5, 0755).build());
  }
}
