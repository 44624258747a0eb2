package io.curvefs.client.mount;

import io.curvefs.client.meta.MetaOptions;
import io.curvefs.rpc.HostPort;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * The mount options there are. Parser, {@code --help}, {@code bin/mount-options.sh} and
 * docs/reference/mount-options.md come from here.
 */
final class OptionList {

  private static final Section MOUNTED = new Section("What is mounted, and for whom");

  static final MountOption<Boolean> READ_ONLY = MOUNTED.toggle("ro", "read-only");
  static final MountOption<String> SUBDIR =
      MOUNTED.add("subdir", OptionForm.TREE, "/", "show this directory as the root");
  static final MountOption<Path> TOKEN_FILE =
      MOUNTED.add(
          "token_file",
          OptionForm.FILE,
          "none",
          "holds a token of the cluster, and is read again when that is refused; without it $CURVEFS_TOKEN counts, else the host's token files");
  static final MountOption<Boolean> ALLOW_OTHER =
      MOUNTED.add("allow_other", OptionForm.SWITCH, "root: on, else off", "other users may enter");
  static final MountOption<Boolean> NO_ALLOW_OTHER =
      MOUNTED.add(
          "noallow_other", OptionForm.SWITCH, "root: off, else on", "other users may not enter");
  static final MountOption<Boolean> LOCAL_LOCKS =
      MOUNTED.toggle(
          "local_locks",
          "locks of flock and fcntl count on this host alone, and cost no request; so also with no_open");
  static final MountOption<Boolean> NO_ACL =
      MOUNTED.toggle(
          "noacl",
          "no ACL is shown, set or enforced, and the kernel need not ask for that of each file which another user owns");
  static final MountOption<Duration> MOUNT_WAIT =
      MOUNTED.add(
          "mount_wait",
          OptionForm.SECONDS,
          "15",
          "how long to wait at first for metaservers, and then for bucket or volumes; more in fstab");

  private static final Section CACHES = new Section("Caches of what files contain");

  static final MountOption<List<Path>> CACHE_DIR =
      CACHES.add(
          "cache_dir",
          OptionForm.DIRECTORIES,
          "root: /var/cache/curvefs, else ~/.cache/curvefs",
          "where the disk cache is; made if it is not there, and not in the mount itself");
  static final MountOption<Long> CACHE_SIZE =
      CACHES.add(
          "cache_size",
          OptionForm.SIZE,
          "10G",
          "limit of the disk cache, all directories together; 0: no disk cache");
  static final MountOption<Integer> CACHE_FILES =
      CACHES.add(
          "cache_files",
          OptionForm.COUNT,
          "1000000",
          "most blocks in the disk cache, of up to 4 MiB each, all directories together",
          "1");
  static final MountOption<KeptFree> CACHE_FREE =
      CACHES.add(
          "cache_free", OptionForm.FREE_SPACE, "10%", "part of each cache disk that stays free");
  static final MountOption<Boolean> CACHE_POPULATE =
      CACHES.add(
          "cache_populate",
          OptionForm.POPULATE,
          "all",
          "keep on disk only what is read, or what is written too");
  static final MountOption<Boolean> PASSTHROUGH =
      CACHES.toggle(
          "passthrough",
          "with ro, as root, on Linux 6.9 or later: the kernel reads files that are whole in the"
              + " disk cache by itself, without checksums");
  static final MountOption<Long> MEMORY_BUDGET =
      CACHES.add(
          "memory_budget",
          OptionForm.SIZE,
          "an eighth of the memory",
          "buffer memory for reads, writes and warmups together; taken on demand and returned when idle",
          "128M");
  static final MountOption<Long> MEMORY_CACHE =
      CACHES.add(
          "memory_cache",
          OptionForm.SIZE,
          "half of memory_budget",
          "limit of read-ahead and of cached blocks in memory",
          "16M");
  static final MountOption<Long> READ_AHEAD =
      CACHES.add(
          "read_ahead",
          OptionForm.SIZE,
          "adaptive; volumes: 32M",
          "limit of the read-ahead of one stream; 0 turns it off, also for small files that are read in order");
  static final MountOption<Boolean> NO_MEMCACHED =
      CACHES.toggle(
          "nomemcached", "do not use the memcached cluster that the file system is bound to");
  static final MountOption<Boolean> MEMCACHED_POPULATE =
      CACHES.add(
          "memcached_populate",
          OptionForm.POPULATE,
          "read",
          "keep in memcached only what is read, or what is written too");

  private static final Section NAMES = new Section("Names and attributes");

  static final MountOption<Duration> ATTR_TIMEOUT =
      NAMES.add(
          "attr_timeout",
          OptionForm.SECONDS,
          text(MetaOptions.DEFAULTS.attributeTimeout()),
          "how long attributes may be kept");
  static final MountOption<Duration> ENTRY_TIMEOUT =
      NAMES.add(
          "entry_timeout",
          OptionForm.SECONDS,
          text(MetaOptions.DEFAULTS.entryTimeout()),
          "how long names may be kept");
  static final MountOption<Duration> NEGATIVE_TIMEOUT =
      NAMES.add(
          "negative_timeout",
          OptionForm.SECONDS,
          text(MetaOptions.DEFAULTS.negativeTimeout()),
          "how long the absence of a name may be kept");
  static final MountOption<Duration> OPEN_CACHE =
      NAMES.add(
          "open_cache",
          OptionForm.SECONDS,
          text(MetaOptions.DEFAULTS.openCache()),
          "how long an open for reading may use cached metadata without revalidating it; 0 gives"
              + " close-to-open consistency");
  static final MountOption<Boolean> NO_LEASES =
      NAMES.toggle(
          "noleases",
          "disable metadata leases; revalidate when attr_timeout or entry_timeout expires");
  static final MountOption<Integer> KNOWN_FILES =
      NAMES.add(
          "known_files",
          OptionForm.COUNT,
          Integer.toString(MetaOptions.KNOWN_FILES),
          "files whose names and attributes are kept, 1 KiB of heap each",
          "1");
  static final MountOption<Boolean> NO_OPEN =
      NAMES.toggle(
          "no_open",
          "with ro: the kernel opens and closes files without asking; what others change is seen"
              + " when attributes are asked for (attr_timeout)");

  private static final Section WRITING = new Section("Writing");

  static final MountOption<Long> WRITE_BUFFER =
      WRITING.add(
          "write_buffer",
          OptionForm.SIZE,
          "a quarter of memory_budget",
          "limit of dirty data, which is written but not yet in the object store",
          "16M");
  static final MountOption<Boolean> WRITEBACK =
      WRITING.toggle(
          "writeback",
          "close and fsync return when a local journal has the bytes; until they are uploaded, this"
              + " host has the only copy");
  static final MountOption<Path> WRITEBACK_DIR =
      WRITING.add(
          "writeback_dir",
          OptionForm.DIRECTORY,
          "writeback in the first cache_dir",
          "where the journal is");
  static final MountOption<Long> WRITEBACK_SIZE =
      WRITING.add(
          "writeback_size",
          OptionForm.SIZE,
          "4G",
          "limit of the journal; beyond it, writes wait for the object store",
          "64M"); // several segments, each of at least one block
  static final MountOption<Duration> WRITEBACK_DEADLINE =
      WRITING.add(
          "writeback_deadline",
          OptionForm.SECONDS,
          "30",
          "age of the journal's oldest bytes from which on writers are held up");

  /** A job waits through an outage of this length, as on a hard NFS mount. */
  private static final String OUTAGE_SECONDS = "1800";

  private static final Section RUNNING = new Section("Running");

  static final MountOption<Duration> META_TIMEOUT =
      RUNNING.add(
          "meta_timeout",
          OptionForm.SECONDS,
          OUTAGE_SECONDS,
          "how long a request waits for the metaservers before it fails with EIO",
          "1");
  static final MountOption<Duration> S3_TIMEOUT =
      RUNNING.add(
          "s3_timeout",
          OptionForm.SECONDS,
          OUTAGE_SECONDS,
          "how long a request waits for the object store before it fails with EIO; a slow upload that"
              + " makes progress may take five times as long");
  static final MountOption<Integer> THREADS =
      RUNNING.add(
          "threads",
          OptionForm.COUNT,
          "32",
          "threads that serve the kernel, at most 256; when all are busy more start, up to 64 times as many",
          "1");

  /** {@code mount.curvefs} sees to it. */
  static final MountOption<Path> LOG_FILE =
      RUNNING.add(
          "log_file",
          OptionForm.FILE,
          "root: in /var/log/curvefs, else in ~/.cache/curvefs/log",
          "log of the mount");

  static final MountOption<Path> ACCESS_LOG =
      RUNNING.add(
          "access_log",
          OptionForm.FILE,
          "none",
          "a line for each request, for 'curvefs profile'; up to 300M, and one old one");
  static final MountOption<HostPort> METRICS =
      RUNNING.add(
          "metrics",
          OptionForm.ADDRESS,
          "none",
          "serve http://HOST:PORT/metrics to Prometheus; port 0: any free one");

  static final List<Section> SECTIONS = List.of(MOUNTED, CACHES, NAMES, WRITING, RUNNING);

  /** Options that people look for together, in the order in which they are declared above. */
  record Section(String title, List<MountOption<?>> options) {
    private Section(String title) {
      this(title, new ArrayList<>());
    }

    private MountOption<Boolean> toggle(String name, String help) {
      return add(name, OptionForm.SWITCH, "off", help);
    }

    private <T> MountOption<T> add(String name, OptionForm<T> form, String standard, String help) {
      return add(name, form, standard, help, "");
    }

    private <T> MountOption<T> add(
        String name, OptionForm<T> form, String standard, String help, String least) {
      MountOption<T> option = new MountOption<>(name, form, standard, least, help);
      options.add(option);
      return option;
    }
  }

  private OptionList() {}

  static boolean isKnown(String name) {
    return SECTIONS.stream()
        .flatMap(section -> section.options().stream())
        .anyMatch(option -> option.name().equals(name));
  }

  private static String text(Duration seconds) {
    return Long.toString(seconds.toSeconds());
  }
}
