package io.curvefs.e2e.posix;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OnBuckets;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;

/** What POSIX says of a file system, asked of a real mount by ordinary programs. */
@Timeout(300)
@Tag("volumes")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("extended")
class PosixTest {
  private Mount mount;
  private Path dir;

  @BeforeAll
  void mount() {
    mount = SharedCluster.get().mount(SharedCluster.newFileSystem(Storage.of(getClass())));
  }

  @AfterAll
  void unmount() {
    mount.unmount();
  }

  @BeforeEach
  void directory(TestInfo test) throws IOException {
    dir = Files.createDirectory(mount.path(test.getTestMethod().orElseThrow().getName()));
  }

  private String bash(String script) {
    return Shell.bash(dir, script);
  }

  @Test
  void every_type_of_file_can_be_made() {
    assertThat(
            bash(
                """
                touch f; mkdir d; ln -s f l; mkfifo p; mknod c c 1 3; mknod b b 7 0
                python3 -c 'import socket; socket.socket(socket.AF_UNIX).bind("s")' || mknod s p
                stat -c '%n %F %t:%T' f d l p c b
                """))
        .contains(
            "f regular empty file 0:0",
            "d directory 0:0",
            "l symbolic link 0:0",
            "p fifo 0:0",
            "c character special file 1:3",
            "b block special file 7:0");
  }

  @Test
  void hard_links_share_everything_and_count() {
    assertThat(
            bash(
                """
                echo one > a; mkdir d; ln a d/b
                stat -c %h a d/b
                echo two >> d/b; cat a
                chmod 600 d/b; stat -c %a a
                rm a; stat -c %h d/b; cat d/b
                """))
        .isEqualTo("2\n2\none\ntwo\n600\n1\none\ntwo\n");
  }

  @Test
  void a_link_to_a_file_that_is_being_written_takes_nothing_from_it() {
    assertThat(bash("exec 3>> f; echo one >&3; ln f g; echo two >&3; exec 3>&-; cat g"))
        .isEqualTo("one\ntwo\n");
  }

  @Test
  void a_rename_replaces_its_target_and_moves_directories() {
    assertThat(
            bash(
                """
                mkdir -p x/y z; echo new > x/y/f; echo old > z/f
                mv x/y/f z/f; cat z/f; ls x/y
                mv x/y z/y; ls z; [ ! -e x/y ]; stat -c %h x z
                mkdir empty full; touch full/f
                mv -T z/y empty && echo replaced
                mv -T empty full 2>/dev/null || echo refused
                mv z z/below 2>/dev/null || echo refused
                """))
        .isEqualTo("new\nf\ny\n2\n3\nreplaced\nrefused\nrefused\n");
  }

  @Test
  void a_rename_that_may_not_replace_anything_does_not() {
    assertThat(
            bash(
                """
                cat > r.py <<END
                import ctypes, os, sys
                libc = ctypes.CDLL(None, use_errno=True)
                flags, old, new = int(sys.argv[1]), sys.argv[2].encode(), sys.argv[3].encode()
                failed = libc.renameat2(-100, old, -100, new, flags)
                print(os.strerror(ctypes.get_errno()) if failed else "done")
                END
                echo one > a; echo two > b; mkdir d; ln a c
                python3 r.py 1 a b; python3 r.py 1 a c; python3 r.py 1 a d; python3 r.py 1 no e
                python3 r.py 1 a d/a; python3 r.py 1 d e; python3 r.py 6 b c
                cat b c e/a; ls
                """))
        .isEqualTo(
            """
            File exists
            File exists
            File exists
            No such file or directory
            done
            done
            Invalid argument
            two
            one
            one
            b
            c
            e
            r.py
            """);
  }

  @Test
  void what_is_known_of_an_open_file_stays_right_when_it_is_closed() {
    assertThat(
            bash(
                """
                python3 - <<END
                import os, time
                file = open("f", "wb")
                file.write(b"x" * 100000)
                file.flush()
                before = os.fstat(file.fileno())
                print(before.st_blocks > 0)  # else tar -S takes it for a hole
                time.sleep(1.2)
                file.close()
                time.sleep(1.2)
                after = os.stat("f")
                print(after.st_ctime_ns == before.st_ctime_ns, after.st_mtime_ns == before.st_mtime_ns)
                END
                """))
        .isEqualTo("True\nTrue True\n");
  }

  @Test
  void a_pipe_and_a_working_directory_outlive_their_names() {
    assertThat(
            bash(
                """
                mkfifo p; exec 3<>p; rm p; echo hi >&3; read line <&3; echo $line
                mkdir d; cd d; rmdir ../d
                sleep 1.2 # until the kernel asks again
                stat -L -c %h /dev/fd/3 .; ls
                """))
        .isEqualTo("hi\n0\n0\n");
  }

  @Test
  void an_open_file_outlives_its_name() {
    assertThat(
            bash(
                """
                echo content > f; exec 3<> f; rm f; [ ! -e f ]
                cat <&3; stat -L -c %h /proc/self/fd/3
                echo more >&3; truncate -s 3 /proc/self/fd/3; stat -L -c %s /proc/self/fd/3
                rmdir ../an_open_file_outlives_its_name && echo gone
                """))
        .isEqualTo("content\n0\n3\ngone\n");
  }

  @Test
  void several_users_get_what_their_permissions_say() {
    assertThat(
            bash(
                """
                chmod 777 .
                as() { setpriv --reuid="$1" --regid="$1" --clear-groups bash -c "$2"; }
                as 1001 'umask 022; echo mine > private; chmod 600 private; echo all > public'
                stat -c '%u %g %a' private public
                as 1002 'cat private' 2>/dev/null || echo denied
                as 1002 'cat public'
                as 1002 'echo x >> public' 2>/dev/null || echo denied
                as 1002 'rm -f public' && echo removed
                mkdir -m 1777 sticky; as 1001 'touch sticky/f'
                as 1002 'rm -f sticky/f' 2>/dev/null || echo kept
                mkdir -m 2775 shared; chgrp 1003 shared; touch shared/f; mkdir shared/d
                stat -c '%g %a' shared/f shared/d
                cp /bin/true suid; chmod 4755 suid; chown 1001 suid; stat -c %a suid
                """))
        .isEqualTo(
            """
            1001 1001 600
            1001 1001 644
            denied
            all
            denied
            removed
            kept
            1003 644
            1003 2755
            755
            """);
  }

  @Test
  void setuid_and_setgid_go_as_on_ext4_when_others_write_or_the_owner_changes() {
    assertThat(
            bash(
                """
                chmod 777 .
                as() { setpriv --reuid="$1" --regid="$1" --clear-groups bash -c "$2"; }
                try() { # the modes that are left of some when a command is run on the file
                  for mode in 4777 2777 2767 6755; do
                    rm -f f; echo content > f; chown 1001:1002 f; chmod $mode f
                    "$@" 2> /dev/null || true
                    stat -c %a f
                  done | paste -sd ' '
                }
                try as 1003 'echo more >> f'
                try as 1002 'echo more >> f'
                try as 1003 ': > f'
                try as 1001 'truncate -s 3 f'
                try as 1001 'exec 3<>f; stat f > /dev/null; chmod 6777 f; echo x >&3'
                try bash -c 'echo more >> f; truncate -s 3 f; : > f'
                try chown 1004 f
                try chgrp 1002 f
                try chown : f
                """))
        .isEqualTo(
            """
            777 777 767 6755
            777 777 2767 6755
            777 777 767 6755
            777 777 767 755
            777 777 777 777
            4777 2777 2767 6755
            777 777 2767 755
            777 777 2767 755
            777 777 2767 755
            """);
  }

  @Test
  void times_are_kept_to_the_nanosecond_and_follow_changes() {
    assertThat(
            bash(
                """
                touch -d '2001-02-03 04:05:06.123456789 UTC' f; TZ=UTC stat -c '%y' f
                touch -a -d '1960-01-01 UTC' f; TZ=UTC stat -c '%x %y' f
                before=$(stat -c %.9Z .); touch g; after=$(stat -c %.9Y .)
                [ "$(printf '%s\\n' "$before" "$after" | sort -n | tail -1)" = "$after" ] && echo later
                cp -p f h; TZ=UTC stat -c '%y' h
                """))
        .isEqualTo(
            """
            2001-02-03 04:05:06.123456789 +0000
            1960-01-01 00:00:00.000000000 +0000 2001-02-03 04:05:06.123456789 +0000
            later
            2001-02-03 04:05:06.123456789 +0000
            """);
  }

  @Test
  void names_may_be_of_any_bytes_up_to_255() {
    assertThat(
            bash(
                """
                name=$(printf '\\377\\376 \\001\\n\\303\\251')
                echo odd > "$name"; cat -- *
                long=$(printf 'x%.0s' $(seq 255)); echo long > "$long"; cat "$long"
                touch "${long}x" 2>/dev/null || echo too long
                ls | wc -l; rm -- "$name" "$long"; ls | wc -l
                """))
        .isEqualTo("odd\nlong\ntoo long\n3\n0\n"); // the newline in the name counts
  }

  @Test
  void names_of_trusted_attributes_are_for_root() {
    assertThat(
            bash(
                """
                touch f; setfattr -n trusted.t -v 1 f; setfattr -n user.u -v 2 f
                getfattr -m - f | grep -v '^#'
                setpriv --reuid=1001 --regid=1001 --clear-groups getfattr -m - f | grep -v '^#'
                """))
        .isEqualTo("trusted.t\nuser.u\n\nuser.u\n\n");
  }

  @Test
  void extended_attributes_are_set_read_listed_and_removed() {
    assertThat(
            bash(
                """
                touch f
                setfattr -n user.a -v one f; setfattr -n user.b -v two f
                getfattr --only-values -n user.a f; echo
                getfattr -d f | grep -c '^user'
                setfattr -x user.a f; (getfattr -n user.a f 2>&1 || true) | grep -o 'No such attribute'
                head -c 60000 /dev/zero | tr '\\0' v > v; setfattr -n user.big -v "$(cat v)" f
                getfattr --only-values -n user.big f | cmp - v && echo big
                """))
        .isEqualTo("one\n2\nNo such attribute\nbig\n");
  }

  @Test
  void a_sparse_file_past_four_gibibytes_reads_zeros_in_its_hole() throws IOException {
    Path file = dir.resolve("sparse");
    long far = 5L << 30;
    try (RandomAccessFile sparse = new RandomAccessFile(file.toFile(), "rw")) {
      sparse.seek(far);
      sparse.write("behind".getBytes(StandardCharsets.US_ASCII));
      sparse.seek(1 << 20);
      sparse.write(7);
    }
    assertThat(Files.size(file)).isEqualTo(far + 6);
    assertThat(
            bash(
                """
                tail -c 6 sparse; echo
                dd if=sparse bs=1M skip=4096 count=4 status=none | tr -d '\\0' | wc -c
                [ "$(stat -c %b sparse)" -lt 100 ] && echo few blocks
                truncate -s 6G sparse; stat -c %s sparse
                """))
        .isEqualTo("behind\n0\nfew blocks\n6442450944\n");
  }

  @Test
  void fallocate_makes_holes_that_read_as_zeros() {
    assertThat(
            bash(
                """
                head -c 1000000 /dev/urandom > f; cp f model
                fallocate -p -o 100000 -l 500000 f
                dd if=/dev/zero of=model bs=1000 seek=100 count=500 conv=notrunc 2> /dev/null
                cmp f model && echo same
                stat -c %s f
                sync f; dd if=f iflag=nocache count=0 status=none; cmp f model && echo still
                python3 -c 'import os; os.posix_fallocate(os.open("h", os.O_RDWR | os.O_CREAT), 0, 70000)'
                stat -c %s h
                """))
        .isEqualTo("same\n1000000\nstill\n70000\n");
    if (Storage.of(getClass()) == Storage.VOLUME) {
      assertThat(
              bash("touch g; fallocate -n -l 2000000 g 2> /dev/null || echo refused; stat -c %b f"))
          .isEqualTo("refused\n992\n");
    }
  }

  @Test
  void appends_of_several_processes_of_one_mount_do_not_overwrite_each_other() {
    assertThat(
            bash(
                """
                for i in 1 2 3 4; do (for j in $(seq 50); do echo "$i $j" >> log; done) & done; wait
                wc -l < log; sort -u log | wc -l
                """))
        .isEqualTo("200\n200\n");
  }

  @Test
  void a_mapped_file_is_read_and_written_like_any_other() {
    bash(
        """
        cat > m.c <<'C'
        #include <assert.h>
        #include <fcntl.h>
        #include <string.h>
        #include <sys/mman.h>
        #include <unistd.h>
        int main() {
          int fd = open("mapped", O_RDWR | O_CREAT, 0644);
          assert(fd >= 0 && ftruncate(fd, 100000) == 0);
          char *p = mmap(0, 100000, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
          assert(p != MAP_FAILED);
          memset(p, 'm', 100000);
          assert(msync(p, 100000, MS_SYNC) == 0 && munmap(p, 100000) == 0 && close(fd) == 0);
          return 0;
        }
        C
        gcc -o m m.c && ./m
        """);
    mount.dropCaches();
    assertThat(bash("tr -d m < mapped | wc -c; stat -c %s mapped")).isEqualTo("0\n100000\n");
  }

  @Test
  @Order(1) // what other tests have removed may still count for some seconds
  void df_counts_what_is_there() {
    long[] was = used();
    bash("head -c 5000000 /dev/zero > f; mkdir d");
    long[] is = used();
    // On volumes what the mount has reserved counts as used; a bucket has no size and shows 1 PiB.
    long size = Long.parseLong(bash("df -B1 --output=size . | tail -1").strip());
    if (Storage.of(getClass()) == Storage.VOLUME) {
      assertThat(size).as("the volume without its header").isEqualTo((16L << 30) - (1 << 20));
    }
    long reservedMax = size < 1L << 50 ? 64L << 20 : 0;
    assertThat(is[0] - was[0]).isBetween(5_000_000L - 4096, 5_000_000L + 4096 + reservedMax);
    assertThat(is[1] - was[1]).isEqualTo(2);
  }

  /** Bytes and inodes. */
  private long[] used() {
    return bash("df -B1 --output=used . | tail -1; df --output=iused . | tail -1")
        .lines()
        .mapToLong(line -> Long.parseLong(line.strip()))
        .toArray();
  }

  @Test
  @OnBuckets("no file has a byte, and LargeScaleTest does more")
  @Tag("long")
  void a_directory_of_two_pages_is_listed_whole_while_names_go() throws IOException {
    bash("seq 2500 | xargs -P 8 -n 500 touch"); // a page has 2048
    int count = 0;
    try (DirectoryStream<Path> names = Files.newDirectoryStream(dir)) {
      for (Path name : names) {
        count++;
        if (count % 3 == 0) {
          Files.delete(name);
        }
      }
    }
    assertThat(count).isEqualTo(2_500);
    assertThat(bash("ls -f | wc -l")).isEqualTo(2_500 - 833 + 2 + "\n");
    assertThat(bash("rm -r ../" + dir.getFileName() + "/* ; ls | wc -l")).isEqualTo("0\n");
  }

  @Test
  void a_listing_shows_the_size_of_a_file_that_is_being_written() {
    assertThat(
            bash(
                """
                python3 - <<END
                import os
                file = open("f", "wb", 0)
                file.write(b"x" * 100000)
                print([entry.stat().st_size for entry in os.scandir(".")], len(open("f").read()))
                END
                """))
        .isEqualTo("[100000] 100000\n");
  }

  @Test
  void a_name_that_is_given_to_another_file_while_it_is_being_listed_leads_to_that() {
    assertThat(
            bash(
                """
                long=$(printf 'x%.0s' {1..240}) # so that not all are read at once
                touch "$long"{000..399}; echo new > a; touch z
                python3 - <<END
                import os
                names = os.scandir(".")
                next(names)
                os.rename("a", "z")
                print(len(list(names)) >= 400, open("z").read().strip(), os.stat("z").st_size)
                END
                """))
        .isEqualTo("True new 4\n");
  }

  @Test
  void permissions_of_new_files_follow_the_umask() {
    assertThat(bash("umask 027; touch f; mkdir d; stat -c %a f d")).isEqualTo("640\n750\n");
  }
}
