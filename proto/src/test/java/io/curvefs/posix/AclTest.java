package io.curvefs.posix;

import static io.curvefs.posix.Acls.GROUP;
import static io.curvefs.posix.Acls.MASK;
import static io.curvefs.posix.Acls.OTHERS;
import static io.curvefs.posix.Acls.OWNER;
import static io.curvefs.posix.Acls.USER;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.util.Arrays;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;

class AclTest {
  private static void assertRefused(ByteString bytes, ErrorCode expected) {
    assertThatThrownBy(() -> Acl.checked(bytes))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(expected));
  }

  @Test
  void the_bytes_are_those_of_linux() throws Exception {
    // user::rw-, user:1000:r-x, group::r--, mask::r-x, other::---
    String hex =
        "02000000 01000600ffffffff 02000500e8030000 04000400ffffffff 10000500ffffffff 20000000ffffffff";
    Acl acl = Acl.checked(ByteString.copyFrom(HexFormat.of().parseHex(hex.replace(" ", ""))));

    assertThat(acl.permissions()).isEqualTo(0650);
    assertThat(acl.isMinimal()).isFalse();
  }

  @Test
  void the_middle_bits_of_a_mode_are_the_mask_or_without_one_the_group() {
    for (int mode = 0; mode <= 0777; mode++) {
      assertThat(Acls.plain(mode).permissions()).isEqualTo(mode);
      assertThat(Acls.withUser(mode, 5).permissions()).isEqualTo(mode);
      assertThat(Acls.plain(0123).withMode(mode | 07000)).isEqualTo(Acls.plain(mode));
      assertThat(Acls.withUser(0123, 5).withMode(mode)).isEqualTo(Acls.withUser(mode, 5));
    }
  }

  @Test
  void a_mask_alone_is_more_than_a_mode_can_say() {
    assertThat(Acls.plain(0640).isMinimal()).isTrue();
    assertThat(Acls.of(OWNER, 6, GROUP, 4, MASK, 4, OTHERS, 0).isMinimal()).isFalse();
  }

  @Test
  void what_is_cut_short_lacks_an_entry_or_has_another_version_is_refused() {
    ByteString whole = Acls.withUser(0640, 4).bytes();
    for (int length = 0; length < whole.size(); length++) {
      assertRefused(whole.substring(0, length), ErrorCode.EINVAL);
    }
    assertRefused(Acls.of(GROUP, 4, MASK, 4, OTHERS, 0).bytes(), ErrorCode.EINVAL);
    assertRefused(Acls.of(OWNER, 4, MASK, 4, OTHERS, 0).bytes(), ErrorCode.EINVAL);
    assertRefused(ByteString.copyFrom(new byte[] {1}).concat(whole.substring(1)), ErrorCode.EINVAL);
  }

  @Test
  void a_list_is_at_most_as_long_as_on_ext4() throws Exception {
    assertThat(Acl.checked(withEntries(Acl.ENTRIES_MAX)).permissions()).isEqualTo(0640);
    assertRefused(withEntries(Acl.ENTRIES_MAX + 1), ErrorCode.ENOSPC);
  }

  private static ByteString withEntries(int count) {
    int[] entries = new int[2 * count];
    Arrays.fill(entries, USER);
    System.arraycopy(new int[] {OWNER, 6}, 0, entries, 0, 2);
    System.arraycopy(new int[] {GROUP, 0, MASK, 4, OTHERS, 0}, 0, entries, entries.length - 6, 6);
    return Acls.of(entries).bytes();
  }
}
