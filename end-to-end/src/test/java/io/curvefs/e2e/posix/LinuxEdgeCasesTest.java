package io.curvefs.e2e.posix;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** What programs ask at the edges of Linux's interface, with two hosts of which one may die. */
@Timeout(300)
@Tag("volumes")
@Tag("extended")
class LinuxEdgeCasesTest {
  /** System calls that the shell has no command for. */
  private static final String CALLS =
      """
      import ctypes, errno, os, random, struct, sys
      libc = ctypes.CDLL(None, use_errno=True)
      def said(result):
          return errno.errorcode[ctypes.get_errno()] if result < 0 else 'done'
      def exchange(one, other):
          return said(libc.renameat2(-100, one.encode(), -100, other.encode(), 2))
      def handle(path):
          found = ctypes.create_string_buffer(struct.pack('Ii', 128, 0), 136)
          assert libc.name_to_handle_at(-100, path.encode(), found, ctypes.byref(ctypes.c_int()), 0) == 0
          return found.raw.hex()
      def by_handle(mount, text):
          return libc.open_by_handle_at(os.open(mount, os.O_RDONLY), bytes.fromhex(text), os.O_RDONLY)
      def layout(path):
          file, at, found = os.open(path, os.O_RDONLY), 0, []
          try:
              while True:
                  at = os.lseek(file, at, os.SEEK_DATA)
                  found.append((at >> 12, os.lseek(file, at, os.SEEK_HOLE) >> 12))
                  at = os.lseek(file, at, os.SEEK_HOLE)
          except OSError as end:
              assert end.errno == errno.ENXIO
              return found
      """;

  private static final String NOBODY = "setpriv --reuid=65534 --regid=65534 --clear-groups";

  private static Mount here;
  private static Mount there;
  private static int tests;

  private String name;

  @BeforeAll
  static void mount() {
    String fileSystem = SharedCluster.newFileSystem();
    here = SharedCluster.get().unmounted(fileSystem);
    there = SharedCluster.get().unmounted(fileSystem, "attr_timeout=0", "entry_timeout=0");
    Mount.mountAll(here, there);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(here, there);
  }

  @BeforeEach
  void makeDirectory() throws IOException {
    name = "test-" + ++tests;
    Files.createDirectory(here.path(name));
  }

  private String bash(Mount mount, String script) {
    return Shell.bash(mount.path(name), "umask 022; " + script);
  }

  private String python(Mount mount, String script) {
    return bash(mount, "python3 -I - << 'END'\n" + CALLS + script + "\nEND");
  }

  /** As getfattr does, the script queries the size and then reads that many bytes. */
  @Test
  void a_generated_attribute_fits_its_reported_size_after_it_has_grown() {
    assertThat(
            python(
                here,
                """
                os.setxattr('.', 'user.stored', b'12345')
                name = b'curvefs.stats'
                size = libc.getxattr(b'.', name, None, 0)
                for i in range(1000):
                    os.getxattr('.', 'curvefs.pid')
                    os.statvfs('.')
                length = libc.getxattr(b'.', name, ctypes.create_string_buffer(size), size)
                print(said(length), size, libc.getxattr(b'.', b'user.stored', None, 0))
                print(said(libc.getxattr(b'.', b'curvefs.unknown', None, 0)))\
                """))
        .isEqualTo("done 65536 5\nENODATA\n");
  }

  @Test
  void a_handle_leads_to_its_file_on_any_host_for_as_long_as_it_has_a_name() {
    bash(here, "mkdir -p a/b; echo kept > a/b/file; echo gone > gone");
    String handles =
        python(here, "print([handle(path) for path in ('a/b/file', 'a/b', 'gone')])").strip();
    bash(here, "mv a moved; rm gone");
    String opens =
        "file, directory, gone = "
            + handles
            + "\n"
            + """
            print(os.read(by_handle('.', file), 100), said(by_handle('.', gone)))
            print(os.readlink('/proc/self/fd/%d' % by_handle('.', directory)).endswith('/moved/b'))
            """;

    assertThat(python(there, opens)).isEqualTo("b'kept\\n' ESTALE\nTrue\n");
  }

  @Test
  void names_change_places_in_one_step_for_who_looks_from_another_host() {
    bash(
        here,
        "mkdir -p a/directory/below b; echo file > b/file; echo one > a/one; echo two > b/two");

    assertThat(
            python(
                here,
                "print(exchange('a/directory', 'b/file'), exchange('b', 'b/file/below'),"
                    + " exchange('a/one', 'none'))"))
        .isEqualTo("done EINVAL ENOENT\n");
    assertThat(bash(there, "cat a/directory; ls b/file; stat -c %h a b; [ b/file/.. -ef b ]"))
        .isEqualTo("file\nbelow\n2\n3\n");

    CompletableFuture<String> exchanges =
        CompletableFuture.supplyAsync(
            () ->
                python(
                    here,
                    "print({exchange('a/one', 'b/two') for _ in range(40)}); open('over', 'w')"));
    assertThat(
            python(
                there,
                """
                seen = set()
                for _ in range(100_000):
                    over = os.path.exists('over')  # first: an exchange can fall between the two opens
                    last = [open('a/one').read(), open('b/two').read()]
                    seen.update(last)
                    if over:
                        break
                print(sorted(seen), last)
                """))
        .isEqualTo("['one\\n', 'two\\n'] ['one\\n', 'two\\n']\n");
    assertThat(exchanges.join()).isEqualTo("{'done'}\n");
    assertThat(bash(here, "cat a/one b/two")).isEqualTo("one\ntwo\n");
  }

  @Test
  void allocated_space_shows_in_the_file_and_in_df_and_keeps_what_is_written() {
    long before = Long.parseLong(bash(there, "df -k --output=used . | tail -1").strip());
    bash(here, "yes | head -c 8192 > f || :; fallocate -l 4M f");

    assertThat(bash(there, "stat -c '%s %b' f; tr -d '\\0' < f | wc -c"))
        .isEqualTo("4194304 8192\n8192\n");
    assertThat(Long.parseLong(bash(there, "df -k --output=used . | tail -1").strip()))
        .isGreaterThan(before + 4000);

    bash(here, "fallocate -p -o 1M -l 1M f; fallocate -z -o 4K -l 4K f");
    assertThat(bash(there, "stat -c '%s %b' f; tr -d '\\0' < f | wc -c"))
        .isEqualTo("4194304 6144\n4096\n");
    if (Storage.CHOSEN == Storage.BUCKET) {
      bash(here, "fallocate -n -o 4M -l 1M f");
      assertThat(bash(there, "stat -c '%s %b' f; truncate -s 1M f; stat -c %b f"))
          .isEqualTo("4194304 8192\n2048\n");
    }
  }

  @Test
  void holes_are_found_also_among_bytes_that_are_not_committed() {
    assertThat(
            python(
                here,
                """
                file = os.open('f', os.O_WRONLY | os.O_CREAT)
                for block in (1, 2, 16383, 16384, 1 << 24):
                    os.pwrite(file, b'x' * 4096, block << 12)
                os.ftruncate(file, 1 << 37)
                os.pwrite(file, b'x' * 4096, 5 << 12)
                print(layout('f'))
                """))
        .isEqualTo("[(1, 3), (5, 6), (16383, 16385), (16777216, 16777217)]\n");
    bash(here, "fallocate -p -o 8K -l 64M f");

    assertThat(python(there, "print(layout('f'))")).isEqualTo("[(1, 2), (16777216, 16777217)]\n");
  }

  @Test
  void an_acl_is_enforced_on_another_host_and_follows_chmod() {
    bash(here, "echo secret > f; chmod 600 f");
    String reads = NOBODY + " cat f 2> /dev/null || echo refused";
    assertThat(bash(there, reads)).isEqualTo("refused\n");

    bash(here, "setfacl -m u:65534:r f");
    assertThat(bash(there, "stat -c %a f; " + reads)).isEqualTo("640\nsecret\n");
    bash(here, "chmod g= f");
    assertThat(bash(there, reads)).isEqualTo("refused\n");
    bash(here, "chmod g=r f; setfacl -b f");
    assertThat(bash(there, "stat -c %a f; getfattr -m - f; " + reads)).isEqualTo("600\nrefused\n");
  }

  @Test
  void acls_are_inherited_and_copied_as_on_the_local_disk(@TempDir Path local) {
    String makes =
        """
        mkdir t; setfacl -m u:1:rwx,d:u:2:rwx,d:g:3:r-x,d:o::- t; umask 077
        mkdir t/d; echo x > t/f; mkfifo t/d/p; ln -s f t/l; chmod g-w t/f
        mkdir t/plain; setfacl -k t/plain; setfacl -d -m u::rwx,g::rwx,o::r t/plain; touch t/plain/f
        rsync -aA t/ synced; cp -a t copied; mkdir untarred; tar --acls -C t -cf - . | tar --acls -C untarred -xf -
        """;
    String shows = "find . -mindepth 1 ! -type l | sort | xargs getfacl -n";
    Shell.bash(local, "umask 022; " + makes);
    bash(here, makes);

    assertThat(bash(there, shows)).contains("user:2:rwx").isEqualTo(Shell.bash(local, shows));
  }

  @Test
  void capabilities_and_setuid_go_when_somebody_changes_the_program() {
    bash(
        here,
        """
        for f in kept written cut given allocated; do cp /bin/true $f; setcap cap_net_raw+ep $f; done
        cp --preserve=xattr kept copied
        touch setuid setgid; chmod 4777 setuid; chmod 2777 setgid
        """);
    bash(
        there,
        "echo >> written; truncate -s 1 cut; chown 1 given; fallocate -l 1M allocated; "
            + NOBODY
            + " sh -c 'fallocate -l 4K setuid; echo >> setgid'");

    assertThat(bash(there, "getcap *; stat -c %a setuid setgid"))
        .isEqualTo("copied cap_net_raw=ep\nkept cap_net_raw=ep\n777\n777\n");
  }

  @Test
  void seeking_in_a_directory_asks_for_each_page_once_more_at_most() {
    python(here, "open('f', 'w').close()\nfor i in range(2100): os.link('f', str(i))");

    // Only the seeks are counted. The requests before them depend on timing: the first page is
    // fetched twice if readdir follows opendir late, and path lookups may list the parent.
    assertThat(
            python(
                there,
                """
                def listings():
                    stats = dict(line.rsplit(' ', 1) for line in os.getxattr('..', 'curvefs.stats').decode().splitlines())
                    return int(float(stats['curvefs.meta.requests{operation=LIST_DIRECTORY}']))
                libc.opendir.restype = libc.readdir.restype = ctypes.c_void_p
                libc.telldir.restype = ctypes.c_long
                directory, names = ctypes.c_void_p(libc.opendir(b'.')), {}
                while True:
                    at, entry = libc.telldir(directory), libc.readdir(directory)
                    if not entry:
                        break
                    names[at] = ctypes.string_at(entry + 19)
                right, before = 0, listings()
                for at in [list(names)[5], list(names)[-1]] * 10 + random.Random(1).choices(list(names)[1:], k=100):
                    libc.seekdir(directory, ctypes.c_long(at))
                    right += ctypes.string_at(libc.readdir(directory) + 19) == names[at]
                print(len(names), right, listings() - before)
                """))
        .isEqualTo("2103 120 2\n"); // two pages
  }

  @Test
  void an_unknown_directory_offset_is_an_error_and_not_the_end_of_the_listing() {
    assertThat(
            python(
                here,
                """
                directory = os.open('.', os.O_RDONLY)
                os.lseek(directory, 1 << 62, os.SEEK_SET)
                print(said(libc.getdents64(directory, ctypes.create_string_buffer(256), 256)))
                """))
        .isEqualTo("EINVAL\n");
  }

  @Test
  void a_loop_that_reopens_a_directory_and_removes_what_it_lists_meets_every_file() {
    assertThat(
            python(
                here,
                """
                import struct
                for i in range(60): os.mknod('sample-%02d' % i)
                buffer, offset, size, met = ctypes.create_string_buffer(256), 0, 1, 0
                while size > 0:
                    directory = os.open('.', os.O_RDONLY)
                    os.lseek(directory, offset, os.SEEK_SET)
                    size, at = libc.getdents64(directory, buffer, len(buffer)), 0
                    os.close(directory)
                    while at < size:
                        offset, length = struct.unpack_from('qH', buffer, at + 8)
                        name = buffer[at + 19:at + length].split(bytes(1))[0]
                        at += length
                        if name.startswith(b'sample'):
                            os.remove(name)
                            met += 1
                print(size, met)
                """))
        .isEqualTo("0 60\n");
  }

  @Test
  void what_was_answered_outlives_the_host_that_asked() {
    bash(
        here,
        "echo one > a; echo two > b; fallocate -l 1M b; setfacl -m u:1:r a; setcap cap_chown+p a");
    String handle = python(here, "exchange('a', 'b'); print(repr(handle('b')))").strip();
    here.kill();

    assertThat(bash(there, "stat -c %b a; getfacl -cn b | grep user:1; getcap b"))
        .isEqualTo("2048\nuser:1:r--\nb cap_chown=p\n");
    here.mount();
    assertThat(python(here, "print(os.read(by_handle('.', " + handle + "), 9))"))
        .isEqualTo("b'one\\n'\n");
  }
}
