package io.curvefs.e2e.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The command line of the JVM that commands become. */
@Tag("extended")
class JavaFlagsTest {
  private static final String RULES =
      "-XX:CompilerDirectivesFile=" + Checkout.HOME.resolve("libexec/compiler.json");

  private static List<String> flags(String ofUser, Object... command) {
    Object[] all = new Object[command.length + 3];
    all[0] = "env";
    all[1] = "CURVEFS_LAUNCHER=echo";
    all[2] = "CURVEFS_JAVA_FLAGS=" + ofUser;
    System.arraycopy(command, 0, all, 3, command.length);
    return List.of(Shell.run(all).ok().out().strip().split(" "));
  }

  private static final String SERIAL = "-XX:+UseSerialGC";
  private static final String YOUNG = "-XX:MaxNewSize=80m";
  private static final String G1 = "-XX:+UseG1GC";

  private static List<String> mount(int cores, String ofUser) {
    return mount(cores(cores) + ofUser, "known_files=1500000"); // the default depends on the host
  }

  private static List<String> mount(String ofUser, String options) {
    return flags(ofUser, Checkout.MOUNT, "host:1/name", "/mnt", "--foreground", "-o", options);
  }

  private static long number(List<String> flags, String prefix) {
    String flag = flags.stream().filter(each -> each.startsWith(prefix)).findFirst().orElseThrow();
    return Long.parseLong(flag.substring(prefix.length()).replace("m", ""));
  }

  @Test
  void the_heap_grows_with_the_files_that_a_mount_may_cache() {
    assertThat(mount("", "known_files=1000")).contains("-Xmx768m");
    assertThat(mount("", "known_files=6500000")).contains("-Xmx1721m");
    assertThat(mount("", "known_files=1500000,entry_timeout=60")).contains("-Xmx768m");
    assertThat(mount("", "known_files=1,cache_size=1T,cache_files=2000000")).contains("-Xmx911m");
    assertThat(mount("", "known_files=1,cache_files=273000000")).contains("-Xmx57835m");

    List<String> defaults = mount("", "cache_size=200GiB");
    long files = number(defaults, "-Dcurvefs.known_files=");
    long blocks = Math.min(3_276_800, number(defaults, "-Dcurvefs.cache_files_max="));
    assertThat(files).isGreaterThanOrEqualTo(1_500_000);
    assertThat(number(defaults, "-Xmx"))
        .isEqualTo(
            768 + (files - 1_500_000) * 200 / (1 << 20) + (blocks - 1_000_000) * 150 / (1 << 20));
  }

  @Test
  void the_default_caches_fit_the_heap_that_the_user_sets() {
    assertThat(mount("-Xmx400m", "ro"))
        .contains("-Dcurvefs.known_files=1048576", "-Dcurvefs.cache_files_max=1000000");
  }

  @Test
  void the_heap_and_the_default_caches_fit_the_memory_limit() {
    assertThat(mount(cores(2), "memory_limit=512M,cache_size=1T"))
        .contains(
            "-Xmx192m",
            "-XX:InitialHeapSize=40m",
            "-XX:MaxNewSize=32m",
            "-Dcurvefs.known_files=83886",
            "-Dcurvefs.cache_files_max=55924");
    assertThat(mount("", "memory_limit=1073741824,known_files=1000")).contains("-Xmx384m");
    assertThat(mount("", "memory_limit=1GiB,known_files=6500000")).contains("-Xmx1721m");
  }

  @Test
  void mounts_and_exports_are_told_the_usable_memory() {
    assertThat(number(mount("", "ro"), "-Dcurvefs.memory_mib="))
        .isPositive()
        .isEqualTo(number(flags("", Checkout.CURVEFS, "export"), "-Dcurvefs.memory_mib="));
  }

  @Test
  void the_oom_score_is_lowered_unless_it_was_set(@TempDir Path root) throws IOException {
    Path score = Files.createDirectories(root.resolve("proc/self")).resolve("oom_score_adj");
    Path library = Checkout.HOME.resolve("libexec/java-env.sh");
    for (String before : List.of("0", "-997", "500")) {
      Files.writeString(score, before + "\n");
      Shell.run("bash", "-euc", ". \"$0\"; lower_oom_score \"$1\"", library, root).ok();
      assertThat(score).hasContent(before.equals("0") ? "-900" : before);
    }
  }

  private static List<String> metaserver(int cores, String ofUser) {
    return flags(cores(cores) + ofUser, Checkout.CURVEFS, "metaserver");
  }

  private static String cores(int count) {
    return "-XX:ActiveProcessorCount=" + count + " ";
  }

  @Test
  void two_cores_get_the_serial_collector_and_little_optimization() {
    assertThat(mount(2, "-Xmx99m")).contains(RULES, SERIAL, YOUNG, "-Xmx99m");
    assertThat(metaserver(2, "-Xmx8g")).contains(SERIAL).doesNotContain(G1);
  }

  @Test
  void servers_on_two_cores_start_without_output_from_the_jvm() {
    for (String server : List.of("metaserver", "s3")) {
      Shell.Result help =
          Shell.run("env", "CURVEFS_JAVA_FLAGS=" + cores(2), Checkout.CURVEFS, server, "--help");
      assertThat(help.ok().err()).isEmpty();
      assertThat(help.out()).startsWith("Usage:");
    }
  }

  @Test
  void only_a_server_on_two_cores_limits_inlining() {
    String flag = "-XX:MaxInlineLevel=5";
    assertThat(metaserver(2, "").contains(flag)).isEqualTo(Runtime.version().feature() > 17);
    assertThat(metaserver(4, "")).doesNotContain(flag);
    assertThat(metaserver(2, "-XX:TieredStopAtLevel=4")).doesNotContain(flag);
  }

  @Test
  void only_small_hosts_profile_in_the_interpreter() {
    String flag = "-XX:Tier0ProfilingStartPercentage=5";
    assertThat(mount(2, "")).contains(flag);
    assertThat(mount(8, "")).doesNotContain(flag);
    assertThat(metaserver(2, "").contains(flag)).isEqualTo(Runtime.version().feature() == 17);
    assertThat(metaserver(4, "")).doesNotContain(flag);
    assertThat(metaserver(2, "-XX:TieredStopAtLevel=4")).doesNotContain(flag);
  }

  @Test
  void many_cores_get_g1_and_both_compilers() {
    assertThat(mount(128, ""))
        .contains(G1, "-Xms40m", "-XX:InitialHeapSize=256m")
        .doesNotContain(RULES, SERIAL, YOUNG);
    assertThat(metaserver(128, "")).contains(G1).doesNotContain(SERIAL);
  }

  @Test
  void with_four_cores_the_heap_decides_on_the_collector() {
    assertThat(mount(4, "")).contains(SERIAL, RULES);
    assertThat(mount(4, "-Xmx1g -Xmx4g")).contains(G1);
    assertThat(metaserver(4, "-Xmx1024m")).contains(SERIAL);
  }

  @Test
  void the_initial_heap_has_room_for_the_users_minimum_sizes() {
    for (String size : List.of("-XX:MinHeapSize=128m", "-Xmn200m")) {
      assertThat(mount(2, size)).contains(size, "-XX:InitialHeapSize=256m");
    }
  }

  @Test
  void the_user_may_select_another_collector() {
    String parallel = "-XX:+UseParallelGC";
    assertThat(mount(2, parallel)).contains(parallel).doesNotContain(SERIAL, YOUNG);
    assertThat(metaserver(128, parallel)).contains(parallel).doesNotContain(G1);
  }

  @Test
  void the_jvm_starts_without_a_warning_with_other_collectors_and_large_heaps() {
    for (String chosen : List.of(G1, "-XX:+UseZGC", "-Xmx40g")) {
      Shell.Result version =
          Shell.run("env", "CURVEFS_JAVA_FLAGS=" + chosen, Checkout.CURVEFS, "--version").ok();
      assertThat((version.out() + version.err()).lines()).as(chosen).hasSize(1);
    }
  }

  @Test
  void a_warning_of_the_jvm_stays_out_of_standard_output() {
    String warned = "CURVEFS_JAVA_FLAGS=-Xmx256m -Xmn512m";
    Shell.Result version = Shell.run("env", warned, Checkout.CURVEFS, "--version").ok();

    assertThat(version.out()).startsWith("curvefs ").hasLineCount(1);
    assertThat(version.err()).contains("MaxNewSize");
  }

  @Test
  void the_user_may_log_to_standard_output() {
    String logged = "JAVA_TOOL_OPTIONS=-Xlog:gc";

    assertThat(Shell.run("env", logged, Checkout.CURVEFS, "--version").ok().out()).contains("[gc");
  }

  /** Cores and MiB on a host of 128 cores and 1 TiB that has these files, as name and content. */
  private static String usable(Path root, String... files) throws IOException {
    Files.createDirectories(root.resolve("proc/self"));
    Files.writeString(root.resolve("proc/meminfo"), "MemTotal: 1073741824 kB\n");
    for (int i = 0; i < files.length; i += 2) {
      Files.createDirectories(root.resolve(files[i]).getParent());
      Files.writeString(root.resolve(files[i]), files[i + 1] + "\n");
    }
    String script =
        ". \"$0\"; nproc() { echo ${OMP_NUM_THREADS:-128}; }; OMP_NUM_THREADS=1;"
            + " echo $(usable_cores \"$1\") $(usable_memory_mib \"$1\")";
    return Shell.run("bash", "-euc", script, Checkout.HOME.resolve("libexec/java-env.sh"), root)
        .ok()
        .out()
        .strip();
  }

  @Test
  void cgroup_v2_limits_count_also_those_of_ancestors(@TempDir Path root) throws IOException {
    assertThat(usable(root)).isEqualTo("128 1048576");
    assertThat(
            usable(
                root,
                "proc/self/cgroup",
                "0::/pod/mount",
                "proc/self/mountinfo",
                "2 1 0:2 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw",
                "sys/fs/cgroup/pod/mount/cpu.max",
                "max 100000",
                "sys/fs/cgroup/pod/mount/memory.max",
                "max",
                "sys/fs/cgroup/pod/cpu.max",
                "250000 100000",
                "sys/fs/cgroup/pod/memory.max",
                "8589934592"))
        .isEqualTo("3 8192");
  }

  @Test
  void cgroup_v1_limits_count_in_a_container_that_sees_only_its_own(@TempDir Path root)
      throws IOException {
    assertThat(
            usable(
                root,
                "proc/self/cgroup",
                "4:memory:/docker/a\n2:cpu,cpuacct:/docker/a",
                "proc/self/mountinfo",
                "2 1 0:2 /docker/a /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu,cpuacct\n"
                    + "3 1 0:3 /docker/a /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory",
                "sys/fs/cgroup/cpu/cpu.cfs_quota_us",
                "-1",
                "sys/fs/cgroup/cpu/cpu.cfs_period_us",
                "100000",
                "sys/fs/cgroup/memory/memory.limit_in_bytes",
                "9223372036854771712"))
        .isEqualTo("128 1048576");
    assertThat(
            usable(
                root,
                "sys/fs/cgroup/cpu/cpu.cfs_quota_us",
                "200000",
                "sys/fs/cgroup/memory/memory.limit_in_bytes",
                "4294967296"))
        .isEqualTo("2 4096");
    String hiddenParent = "rss 4096\nhierarchical_memory_limit 2147483648";
    assertThat(usable(root, "sys/fs/cgroup/memory/memory.stat", hiddenParent)).isEqualTo("2 2048");
  }

  @Test
  void cgroups_are_found_wherever_they_are_mounted(@TempDir Path root) throws IOException {
    assertThat(
            usable(
                root,
                "proc/self/cgroup",
                "0::/a\\x2db/job/task",
                "proc/self/mountinfo",
                "2 1 0:2 /a\\134x2db /ours rw shared:1 - cgroup2 none rw\n"
                    + "3 1 0:2 /a /other rw - cgroup2 none rw",
                "ours/job/memory.high",
                "1073741824",
                "other/memory.max",
                "1048576"))
        .isEqualTo("128 1024");
  }

  @Test
  void recover_and_load_size_their_heap_from_the_host_like_fsck() {
    long heap = number(flags("", Checkout.CURVEFS, "fsck"), "-Xmx");
    for (String command : List.of("recover", "load")) {
      assertThat(flags("-XX:ActiveProcessorCount=4", Checkout.CURVEFS, command))
          .contains("-Xmx" + heap + "m")
          .doesNotContain("-XX:TieredStopAtLevel=1");
    }
  }

  @Test
  void recover_does_without_the_second_compiler_on_two_cores() {
    assertThat(flags("-XX:ActiveProcessorCount=2", Checkout.CURVEFS, "recover"))
        .contains("-XX:TieredStopAtLevel=1");
  }

  /** The mounts that the CSI plugin starts inherit its environment. */
  @Test
  void a_command_passes_only_the_users_flags_to_its_children(@TempDir Path directory)
      throws IOException {
    Path launcher = Files.writeString(directory.resolve("launcher"), "printenv CURVEFS_JAVA_FLAGS");
    Shell.Result started =
        Shell.run(
            "env",
            "CURVEFS_LAUNCHER=sh " + launcher,
            "CURVEFS_JAVA_FLAGS=-Dof=user",
            Checkout.CURVEFS,
            "csi");

    assertThat(started.ok().out().strip()).isEqualTo("-Dof=user");
    assertThat(flags("", Checkout.CURVEFS, "csi")).contains("-XX:TieredStopAtLevel=1");
  }

  @Test
  void who_sets_the_level_of_the_compiler_has_chosen() {
    for (String chosen : List.of("-XX:TieredStopAtLevel=4", "-XX:-TieredCompilation")) {
      assertThat(mount(2, chosen)).contains(chosen).doesNotContain(RULES);
    }
  }

  @Test
  void a_mount_in_the_background_passes_nothing_on_that_the_jvm_says(@TempDir Path directory)
      throws IOException {
    Shell.Result nobody =
        Shell.run(
            "env",
            "CURVEFS_JAVA_FLAGS=",
            Checkout.MOUNT,
            "127.0.0.1:" + FreePorts.one() + "/name",
            Files.createDirectory(directory.resolve("mnt")),
            "-o",
            "mount_wait=1,log_file=" + directory.resolve("log"));

    assertThat(nobody.oneLineError()).startsWith("mount.curvefs: ");
    assertThat(nobody.out()).isEmpty();
  }

  @Test
  void addresses_are_cached_for_five_seconds_unless_the_user_overrides_that() {
    assertThat(mount("-Dsun.net.inetaddr.ttl=60", "ro"))
        .containsSubsequence("-Dsun.net.inetaddr.ttl=5", "-Dsun.net.inetaddr.ttl=60");
  }
}
