package io.curvefs.e2e.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.MemcachedLauncher;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What is cheap to know of the packages; {@code packaging/trial} installs them. */
@Tag("extended")
class PackageTest {
  /** Enters a directory with the scripts of a package, whose archive has next to no classes. */
  private static final String UNPACKED =
      """
      mkdir -p 'a b'/{bin,libexec} && cd 'a b'
      cp "$checkout"/bin/{curvefs,mount.curvefs} "$checkout"/packaging/bin/* bin
      cp "$checkout"/libexec/{*.sh,*.json,supervise-mount,mount-for-command} libexec
      echo java/lang/Object | tee libexec/classes.txt > libexec/command-classes.txt
      jars=$CURVEFS_LIB
      unset CURVEFS_LIB
      """;

  @TempDir Path directory;

  private Shell.Result run(String script) {
    return Shell.tryBash(directory, "set -e; checkout='" + Checkout.HOME + "'\n" + script);
  }

  @Test
  void the_licence_of_every_library_is_known() {
    assertThat(run("\"$checkout\"/packaging/notices \"$CURVEFS_LIB\"").ok().out())
        .contains("rocksdbjni-", "Licence: Apache-2.0", "==== MIT ====");
  }

  @Test
  void the_tarball_builds_without_the_tools_and_licence_texts_of_debian() {
    String script =
        """
        mkdir path lib
        ln -s /usr/bin/* path
        rm -f path/{dpkg*,apt*,rpmbuild}
        [ ! -d /usr/share/common-licenses ] || mount -n -t tmpfs none /usr/share/common-licenses
        ln -s "$CURVEFS_LIB"/{*.jar,curvefs.version} lib
        rm lib/rocksdbjni-* # the largest jar by far
        CURVEFS_LIB=$PWD/lib PATH=$PWD/path "$checkout"/bin/package --version 1 --out .
        rm -r path lib
        tar -tf curvefs-1.tar.gz
        """;
    String enter = "set -e; cd '%s'; checkout='%s'\n".formatted(directory, Checkout.HOME);
    assertThat(Shell.inMountNamespace(enter + script).ok().out())
        .contains(
            "/share/curvefs/curvefs-hadoop.jar\n",
            "/licences/Apache-2.0\n",
            "/libexec/check-fuse.sh\n",
            "/libexec/systemd-scope.sh\n",
            "/examples/shards/load.py\n");
  }

  @Test
  void a_manual_with_a_dead_link_is_not_packaged() {
    String script =
        """
        mkdir pages
        echo '[a](a.md#top), [b](#top), [c](https://example.com) and [d](../gone.yaml)' > pages/a.md
        "$checkout"/packaging/check-links .
        """;
    assertThat(run(script).oneLineError()).contains("pages/a.md links to ../gone.yaml");
  }

  @Test
  void the_cyclonedx_list_must_name_exactly_the_jars() {
    String check =
        """
        printf '"purl" : "pkg:maven/org.a/a@1.0?%stype=jar",\\n' '' 'classifier=native&' > bom.json
        "$checkout"/packaging/check-sbom bom.json .
        """;
    assertThat(run("touch a-1.0.jar\n" + check).oneLineError())
        .contains("a-1.0-native.jar is in the CycloneDX list");
    run("touch a-1.0-native.jar\n" + check).ok();
    assertThat(run("touch b-2.jar\n" + check).oneLineError()).contains("b-2.jar is in the build");
  }

  @Test
  void a_library_of_an_unknown_licence_is_not_packaged() {
    assertThat(run("touch strange-1.0.jar; \"$checkout\"/packaging/notices .").oneLineError())
        .contains("strange-1.0.jar", "packaging/licences/libraries");
  }

  @Test
  void an_unpacked_package_runs_through_a_link_and_builds_nothing() {
    String script =
        """
        ln -s "$jars" lib
        ln -s "$PWD/bin/curvefs" ../curvefs
        ../curvefs --version
        CURVEFS_LAUNCHER=echo ../curvefs quickstart
        """;
    assertThat(run(UNPACKED + script).ok().out().lines())
        .satisfiesExactly(
            version -> assertThat(version).matches("curvefs \\d.*[+].+"),
            java -> assertThat(java).endsWith("cli.Curvefs quickstart"));
  }

  /** The unit's own command, with ports and directories of the test. */
  @Test
  void the_service_is_ready_when_its_metaserver_listens_with_the_default_configuration() {
    String script =
        """
        mkfifo told
        exec 5<> told
        printf '#!/bin/sh\\necho "$@" > told\\n' > systemd-notify
        chmod +x systemd-notify
        command=$(sed -n 's/^ExecStart=//p' "$checkout"/packaging/systemd/curvefs-metaserver.service)
        command=${command/\\/usr\\/lib\\/curvefs/'"$checkout"/packaging'}
        command=${command/\\/usr\\/bin/'"$checkout"/bin'}
        command=${command/\\/etc\\/curvefs/'"$checkout"/packaging/examples'}
        PATH=$PWD:$PATH
        eval "exec $command --listen 127.0.0.1:$port --data-dir data --token-file token" >&2 &
        server=$!
        trap 'kill $server; wait $server || echo "ended with $?"' EXIT
        read -r -t 300 -u 5 told
        : < /dev/tcp/127.0.0.1/$port
        test -s token
        echo "$told"
        """;
    assertThat(run("port=" + FreePorts.pair() + "\n" + script).ok().out().lines())
        .containsExactly("--ready", "ended with 143");
  }

  @Test
  void an_upgrade_leaves_the_jars_of_a_process_until_it_has_ended() {
    String script =
        """
        mkdir lib
        echo old > lib/curvefs-a.jar
        echo 1.0 > lib/curvefs.version
        bin/activate
        old=$(readlink -f dist/current)
        exec 5< "$old/curvefs-a.jar"
        echo new > replacement && mv replacement lib/curvefs-a.jar
        bin/activate
        cat "$old/curvefs-a.jar" dist/current/{curvefs-a.jar,curvefs.version}
        exec 5<&-
        bin/activate --off
        ls
        """;
    Shell.Result result = run(UNPACKED + script).ok();
    assertThat(result.out().lines()).containsExactly("old", "new", "1.0", "bin", "lib", "libexec");
    assertThat(result.err()).contains("can take a minute").doesNotContain("libfuse");
  }

  @Test
  void activation_succeeds_without_libfuse_2_and_says_where_to_get_it() {
    String script =
        """
        mkdir lib path
        touch lib/{curvefs-a.jar,curvefs.version}
        cp /bin/true path/ldconfig
        PATH=$PWD/path:$PATH bin/activate
        """;
    assertThat(run(UNPACKED + script).ok().err()).contains("libfuse2t64 from Debian 13");
  }

  /** needrestart evaluates the file as Perl, after its own defaults. */
  @Test
  void needrestart_is_told_to_skip_every_unit_and_keeps_its_defaults() {
    String script =
        """
        cd "$checkout"/packaging/systemd
        perl -e 'our %nrconf = (override_rc => {qr(^dbus) => 0});
          defined do "../debian/needrestart.conf" or die "$@$!";
          for my $unit (@ARGV) {
            my ($rule) = grep { $unit =~ $_ } keys %{$nrconf{override_rc}};
            print "$unit\\n" if !$rule || $nrconf{override_rc}{$rule};
          }' *.service dbus.service cron.service
        """;
    assertThat(run(script).ok().out().lines()).containsExactly("cron.service");
  }

  @Test
  void the_cache_service_runs_memcached_on_the_configured_ssds() {
    String settings =
        """
        unit=$checkout/packaging/systemd/curvefs-memcached.service
        prepare=$(sed -n "s|^ExecStartPre=+/usr/lib/curvefs/bin|.|p" "$unit")
        prepare=${prepare/$(sed -n 's/^User=//p' "$unit")/$user}
        start=$(sed -n 's|^ExecStart=/usr/lib/curvefs/bin|.|p' "$unit")
        sed "s|^#LISTEN=.*|LISTEN=127.0.0.1|; s|^#PORT=.*|PORT=$port|; s|^#SSD=.*|SSD=$PWD/ssd/0:1G,$PWD/ssd/1:1024m|" \\
          "$checkout"/packaging/examples/memcached.conf > conf
        set -a; . ./conf; set +a
        """;
    MemcachedLauncher.assertServes(directory, 65534, "port=" + FreePorts.one() + "\n" + settings);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "LISTEN=|LISTEN is not set",
        "PORT=70000|is not a port",
        "MEMORY=4096|such as 800G",
        "SSD=$PWD|is not /DIRECTORY:SIZE",
        "SSD=$PWD:100M|at least 1G",
        "SSD=$PWD/unmounted:1G|mount the SSD",
        "SSD=$PWD:99999T|does not fit"
      })
  void the_cache_service_does_not_start_with_a_bad_setting(String setting, String message) {
    String prepare = " \"$checkout\"/packaging/bin/run-memcached --prepare $(id -u)";
    assertThat(run("LISTEN=127.0.0.1 " + setting + prepare).oneLineError()).contains(message);
  }

  @ParameterizedTest
  @CsvSource({"1.6.9, false", "1.6.14, false", "1.6.15, true", "1.7.0, true"})
  void ext_max_sleep_is_passed_only_to_a_memcached_that_has_it(String version, boolean isPassed) {
    String script =
        """
        printf '#!/bin/sh\\necho memcached %s\\n' > memcached
        chmod +x memcached
        mkdir curvefs-memcached
        PATH=$PWD:$PATH LISTEN=127.0.0.1 SSD=$PWD:1G "$checkout"/packaging/bin/run-memcached
        """;
    assertThat(run(script.formatted(version)).ok().out())
        .contains("ext_item_age=0," + (isPassed ? "ext_max_sleep=10000," : "") + "ext_wbuf_size");
  }
}
