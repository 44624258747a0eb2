package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.control.MountTable;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class MountIdentityTest {
  private static final String OPTIONS = "writeback,noexec,subdir=/a=b";

  /** As version 1 of the state has it, with a line break for each NUL. Never change it. */
  private static final String GOLDEN =
      """
      device=0:53
      local_locks=false
      option.allow_other=on
      option.flags=noexec
      option.local_locks=off
      option.no_open=off
      option.noacl=off
      option.noleases=off
      option.norestart=off
      option.passthrough=off
      option.ro=off
      option.subdir=/a=b
      option.writeback=on
      option.writeback_dir=/var/cache/curvefs/writeback
      point=/mnt/a b
      root=77
      source=host:1/train
      type=fuse.curvefs
      uuid=some-uuid
      """
          .replace('\n', '\0');

  private final MountIdentity identity =
      new MountIdentity(
          new MountTable.MountEntry(
              Path.of("/mnt/a b"), "fuse.curvefs", "host:1/train", "0:53", "/"),
          "some-uuid",
          new InodeId(77),
          false,
          MountIdentity.fixedOptions(parse(OPTIONS)));

  private static MountOptions parse(String options) {
    return MountOptions.parse(options, true, Path.of("/root"));
  }

  @Test
  void the_encoding_is_stable_and_unknown_fields_are_ignored() {
    assertThat(identity.encode()).isEqualTo(GOLDEN);
    assertThat(MountIdentity.decode(GOLDEN + "later=1\0")).isEqualTo(identity);
  }

  @Test
  void caches_and_timeouts_may_change() throws IOException {
    identity.requireSameOptions(parse(OPTIONS + ",cache_size=1T,attr_timeout=9,threads=4"));
  }

  @ParameterizedTest
  @CsvSource({
    "noleases, option noleases cannot change from off to on",
    "noacl, option noacl cannot change from off to on",
    "idmap, option idmap cannot change from off to on",
    "noallow_other, option allow_other",
    "local_locks, option local_locks",
    "norestart, option norestart",
    "subdir=/c, option subdir",
    "cache_dir=/ssd, option writeback_dir",
    "suid, mount -o remount"
  })
  void fixed_options_are_rejected_by_name(String added, String message) {
    assertThatThrownBy(() -> identity.requireSameOptions(parse(OPTIONS + "," + added)))
        .hasMessageContaining(message);
  }

  @Test
  void idmap_stays_on() throws IOException {
    MountIdentity mapped = mountedWith("idmap");
    mapped.requireSameOptions(parse("idmap"));
    assertThatThrownBy(() -> mapped.requireSameOptions(parse("")))
        .hasMessageContaining("option idmap cannot change from on to off");
  }

  @Test
  void another_file_system_is_rejected() {
    assertThatThrownBy(() -> identity.requireFileSystem("other"))
        .hasMessageContaining("another file system");
  }

  @Test
  void allow_writeback_can_be_added_but_not_removed_or_moved() throws IOException {
    mountedWith("").requireSameOptions(parse("allow_writeback,writeback_dir=/ssd"));
    MountIdentity added = mountedWith("allow_writeback,writeback_dir=/ssd");
    assertThatThrownBy(() -> added.requireSameOptions(parse("")))
        .hasMessageContaining("from allow_writeback to off");
    assertThatThrownBy(() -> added.requireSameOptions(parse("allow_writeback")))
        .hasMessageContaining("option writeback_dir");
  }

  private MountIdentity mountedWith(String options) {
    return new MountIdentity(
        identity.entry(), "", InodeId.ROOT, false, MountIdentity.fixedOptions(parse(options)));
  }
}
