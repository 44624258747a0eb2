package io.curvefs.e2e.posix;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.curvefs.e2e.fixture.KernelVersion;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The birth time of statx(2), and RENAME_WHITEOUT with the kernel's overlay, on two hosts. */
@Timeout(300)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Tag("extended")
class BirthTimeAndWhiteoutTest {
  private Mount here;
  private Mount there;

  @BeforeAll
  void mount() {
    String fileSystem = SharedCluster.newFileSystem();
    here = SharedCluster.get().mount(fileSystem, "dev");
    there = SharedCluster.get().mount(fileSystem, "dev");
  }

  @AfterAll
  void unmount() {
    Mount.unmountAll(here, there);
  }

  private String bash(Path directory, String script) {
    return Shell.bash(directory, "a=%s b=%s\n%s".formatted(here.root(), there.root(), script));
  }

  @Test
  void the_birth_time_never_changes_and_statx_agrees_with_stat() {
    assumeTrue(KernelVersion.isAtLeast(6, 6), "older kernels cannot ask for it");
    assertThat(
            bash(
                here.root(),
                """
        mkdir born; cd born; : > f; mkdir d; ln -s f l; mknod c c 300 70000
        for name in f d l c; do [ "$(stat -c %w $name)" = "$(stat -c %z $name)" ]; done
        born=$(stat -c %w f)
        echo data >> f; touch -a -d 2001-01-01 f; touch -m -d 2002-02-02 f; chown 5:6 f; mv f d/g
        [ "$(stat -c %w d/g)" = "$born" ]; [ "$(stat -c %z d/g)" != "$born" ]
        [ "$(stat -c %w $b/born/d/g)" = "$born" ]
        all='%i %f %h %u %g %s %b %o %t %T %x %y %z'
        for name in d/g d l c; do
          with=$(stat --cached=never -c "$all|%w" $name)
          [ "${with%|*}" = "$(stat --cached=never -c "$all" $name)" ]
        done
        stat -c %w $a
        """))
        .as("the root has none")
        .isEqualTo("-\n");
  }

  @Test
  void a_snapshot_keeps_birth_times_and_a_clone_has_its_own() {
    assumeTrue(KernelVersion.isAtLeast(6, 6), "older kernels cannot ask for it");
    bash(here.root(), "mkdir -p tree/d; touch tree/d/f");
    curvefs("snapshot", "create", here.path("tree"), "v1").ok();
    curvefs("clone", here.path("tree"), here.path("clone")).ok();

    for (String name : new String[] {"d", "d/f"}) {
      String born = bash(here.root(), "stat -c %.9W tree/" + name);
      assertThat(bash(here.root(), "stat -c %.9W tree.snapshots/v1/" + name)).isEqualTo(born);
      assertThat(bash(here.root(), "stat -c %.9W clone/" + name)).isGreaterThan(born);
    }
  }

  @Test
  void a_whiteout_takes_the_old_name_only_if_the_rename_succeeds() {
    assertThat(
            bash(
                here.root(),
                """
        mkdir -p white/{d,e}; cd white; echo one > f; echo two > g; ls -l . $b/white > /dev/null
        python3 - <<END
        import ctypes, os
        libc = ctypes.CDLL(None, use_errno=True)
        for flags, old, new in (5, b"f", b"g"), (4, b"no", b"g"), (4, b"f", b"g"), (5, b"d", b"e/d"):
            failed = libc.renameat2(-100, old, -100, new, flags)
            print(os.strerror(ctypes.get_errno()) if failed else "done")
        END
        for top in $a $b; do cd $top/white; stat -c '%n %F %t:%T %a' f d; echo * e/*; cat g; done
        """))
        .isEqualTo(
            "File exists\nNo such file or directory\ndone\ndone\n"
                + """
        f character special file 0:0 0
        d character special file 0:0 0
        d e f g e/d
        one
        """
                    .repeat(2));
  }

  @Test
  void an_overlay_continues_on_another_host(@TempDir Path local) {
    assertThat(
            bash(
                local,
                """
        mkdir -p image/old merged $a/layer/{upper,work}
        for name in edit drop move old/x; do echo $name > image/$name; done
        unshare --mount bash -e <<END
        mount -t overlay overlay -o lowerdir=image,upperdir=$a/layer/upper,workdir=$a/layer/work merged
        (cd merged; echo more >> edit; rm drop; mv move moved; rm -r old; mkdir old; echo z > old/z)
        umount merged
        mount -t overlay overlay -o lowerdir=image,upperdir=$b/layer/upper,workdir=$b/layer/work merged
        (cd merged; find . ! -type d | sort | xargs grep .)
        umount merged
        END
        """))
        .isEqualTo("./edit:edit\n./edit:more\n./moved:move\n./old/z:z\n");
  }
}
