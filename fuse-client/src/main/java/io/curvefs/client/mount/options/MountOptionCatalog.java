package io.curvefs.client.mount.options;

import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.mount.options.DiskCacheOptions.CachePopulation;
import io.curvefs.runtime.rpc.HostPort;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Defines all mount options. The parser, {@code --help}, {@code libexec/mount-options.sh} and
 * docs/reference/mount-options.md are derived from these definitions.
 */
final class MountOptionCatalog {

  private static final OptionSection MOUNTING = new OptionSection("Mounting and access");

  static final MountOptionDefinition<Boolean> READ_ONLY = MOUNTING.toggle("ro", "read-only");
  static final MountOptionDefinition<String> SUBDIR =
      MOUNTING.add("subdir", OptionSyntax.TREE, "/", "mount this subdirectory as the root");
  static final MountOptionDefinition<String> SITE =
      MOUNTING.add(
          "site",
          OptionSyntax.NAME,
          "none",
          "the site of this host, whose shared cache, endpoint and replica the mount uses; see 'curvefs site'");
  static final MountOptionDefinition<Path> TOKEN_FILE =
      MOUNTING.add(
          "token_file",
          OptionSyntax.FILE,
          "none",
          "file with the authentication token, read again if the token is rejected; without"
              + " this option, $CURVEFS_TOKEN is used, then the host's token files");
  static final MountOptionDefinition<Boolean> NO_AUTH =
      MOUNTING.toggle(
          "noauth", "accept a cluster without authentication, although this host has tokens");
  static final MountOptionDefinition<Boolean> ALLOW_OTHER =
      MOUNTING.add(
          "allow_other",
          OptionSyntax.SWITCH,
          "root: on, else off",
          "allow other users to access the mount");
  static final MountOptionDefinition<Boolean> NO_ALLOW_OTHER =
      MOUNTING.add(
          "noallow_other",
          OptionSyntax.SWITCH,
          "root: off, else on",
          "deny other users access to the mount");
  static final MountOptionDefinition<Boolean> LOCAL_LOCKS =
      MOUNTING.toggle(
          "local_locks",
          "flock and fcntl locks apply to this host only and need no metaserver request;"
              + " no_open implies this");
  static final MountOptionDefinition<Boolean> STRICT_LOCKS =
      MOUNTING.toggle(
          "strict_locks",
          "every close of a read-only descriptor releases the process's fcntl locks on the file;"
              + " costs one more kernel request for each close");
  static final MountOptionDefinition<Boolean> NO_ACL =
      MOUNTING.toggle(
          "noacl",
          "disable POSIX ACLs: none is shown, set or enforced, which saves the kernel an"
              + " ACL request for each file that another user owns");
  static final MountOptionDefinition<Boolean> LIST_SNAPSHOTS =
      MOUNTING.toggle(
          "list_snapshots",
          "include the directories DIR.snapshots and .snapshots in listings; programs that walk"
              + " a tree then also find the files of its snapshots");
  static final MountOptionDefinition<Boolean> KEEP_UPDATEDB_CONF =
      MOUNTING.toggle(
          "keep_updatedb_conf", "do not add fuse.curvefs to PRUNEFS in /etc/updatedb.conf");
  static final MountOptionDefinition<List<String>> SOURCE_PROFILES =
      MOUNTING.add(
          "source_profiles",
          OptionSyntax.NAMES,
          "any",
          "AWS profiles that import sources may use, or none; chain stands for the credential chain");
  static final MountOptionDefinition<List<String>> SOURCE_ENDPOINTS =
      MOUNTING.add(
          "source_endpoints",
          OptionSyntax.NAMES,
          "any",
          "URLs at which import sources are read besides the file system's own, or none; aws stands for AWS S3");
  static final MountOptionDefinition<List<String>> SOURCE_TOKENS =
      MOUNTING.add(
          "source_tokens",
          OptionSyntax.NAMES,
          "none",
          "ids of the tokens whose import sources may use this host's AWS credentials, or any; admin tokens and the mount's own always may");
  static final MountOptionDefinition<Boolean> IDMAP =
      MOUNTING.toggle(
          "idmap",
          "allow id-mapped bind mounts, which pods in user namespaces need; the kernel then"
              + " sends the caller's ids only when it creates a file; needs Linux 6.12");
  static final MountOptionDefinition<Duration> MOUNT_WAIT =
      MOUNTING.add(
          "mount_wait",
          OptionSyntax.SECONDS,
          "15",
          "how long to wait at startup for the metaservers, and then for the bucket or"
              + " volumes; raise it in fstab");

  private static final OptionSection CACHES = new OptionSection("Data caches");

  static final MountOptionDefinition<List<Path>> CACHE_DIR =
      CACHES.add(
          "cache_dir",
          OptionSyntax.DIRECTORIES,
          "root: /var/cache/curvefs, else ~/.cache/curvefs",
          "directories of the disk cache, which volumes have only with this option; created if missing; must be outside the mount");
  static final MountOptionDefinition<Long> CACHE_SIZE =
      CACHES.add(
          "cache_size",
          OptionSyntax.SIZE,
          "10G",
          "size limit of the disk cache across all directories; 0 disables the disk cache");
  static final MountOptionDefinition<Integer> CACHE_FILES =
      CACHES.add(
          "cache_files",
          OptionSyntax.COUNT,
          "adaptive: cache_size / 64K, at least 1000000",
          "maximum number of blocks (up to 4 MiB each) in the disk cache across all directories",
          "1");
  static final MountOptionDefinition<MinFreeSpace> CACHE_FREE =
      CACHES.add(
          "cache_free",
          OptionSyntax.FREE_SPACE,
          "10%",
          "free space to keep on each cache disk; the same share of its inodes stays free");
  static final MountOptionDefinition<CachePopulation> CACHE_POPULATE =
      CACHES.add(
          "cache_populate",
          OptionSyntax.DISK_POPULATE,
          "auto",
          "data to store in the disk cache: only data that is read (read), also written data"
              + " unless that would slow a large save (auto), or also all written data (all)");
  static final MountOptionDefinition<Boolean> CACHE_DUPLICATES =
      CACHES.toggle(
          "cache_duplicates",
          "keep blocks in the disk cache even if a memcached server on this host holds them");
  static final MountOptionDefinition<Boolean> PASSTHROUGH =
      CACHES.toggle(
          "passthrough",
          "FUSE passthrough: the kernel reads fully cached files directly from the disk"
              + " cache, without verifying checksums; applies to all files with ro, otherwise only to"
              + " snapshots; requires root and Linux 6.9 or later");
  static final MountOptionDefinition<Long> MEMORY_LIMIT =
      CACHES.add(
          "memory_limit",
          OptionSyntax.SIZE,
          "none",
          "memory of the whole mount process; lowers the defaults of the heap,"
              + " memory_budget, known_files and cache_files to fit",
          "512M");
  static final MountOptionDefinition<Long> MEMORY_BUDGET =
      CACHES.add(
          "memory_budget",
          OptionSyntax.SIZE,
          "an eighth of the memory",
          "buffer memory for reads, writes and warmups together; taken on demand and returned when idle",
          "128M");
  static final MountOptionDefinition<Long> MEMORY_CACHE =
      CACHES.add(
          "memory_cache",
          OptionSyntax.SIZE,
          "half of memory_budget",
          "limit of read-ahead and of cached blocks in memory",
          "16M");
  static final MountOptionDefinition<Long> READ_AHEAD =
      CACHES.add(
          "read_ahead",
          OptionSyntax.SIZE,
          "adaptive; volumes: 32M",
          "limit of the read-ahead of one stream; 0 turns it off, also for small files that are read in order");
  static final MountOptionDefinition<Boolean> NO_MEMCACHED =
      CACHES.toggle(
          "nomemcached", "do not use the memcached cluster that the file system is bound to");
  static final MountOptionDefinition<Boolean> MEMCACHED_POPULATE =
      CACHES.add(
          "memcached_populate",
          OptionSyntax.POPULATE,
          "read",
          "data to store in memcached: only data that is read (read), or also written data (all); with site, the default is all");

  private static final OptionSection METADATA = new OptionSection("Metadata caches");

  static final String IMMUTABLE_SECONDS = "3600";

  static final MountOptionDefinition<Boolean> IMMUTABLE =
      METADATA.toggle(
          "immutable",
          "for a dataset that does not change while it is mounted: implies ro, even with rw, and"
              + " sets the defaults of attr_timeout, entry_timeout and open_cache to "
              + IMMUTABLE_SECONDS);
  static final MountOptionDefinition<Duration> ATTR_TIMEOUT =
      METADATA.add(
          "attr_timeout",
          OptionSyntax.SECONDS,
          text(MetaOptions.DEFAULTS.attributeTimeout()),
          "how long file attributes are cached");
  static final MountOptionDefinition<Duration> ENTRY_TIMEOUT =
      METADATA.add(
          "entry_timeout",
          OptionSyntax.SECONDS,
          text(MetaOptions.DEFAULTS.entryTimeout()),
          "the longest time for which directory entries are cached");
  static final MountOptionDefinition<Duration> NEGATIVE_TIMEOUT =
      METADATA.add(
          "negative_timeout",
          OptionSyntax.SECONDS,
          text(MetaOptions.DEFAULTS.negativeTimeout()),
          "how long failed lookups (negative entries) are cached");
  static final MountOptionDefinition<Duration> OPEN_CACHE =
      METADATA.add(
          "open_cache",
          OptionSyntax.SECONDS,
          text(MetaOptions.DEFAULTS.openCache()),
          "how long an open for reading may use cached metadata without revalidating it; 0 gives"
              + " close-to-open consistency");
  static final MountOptionDefinition<Boolean> NO_LEASES =
      METADATA.toggle(
          "noleases",
          "disable metadata leases; attributes and directories are cached for their timeouts");
  static final MountOptionDefinition<Integer> KNOWN_FILES =
      METADATA.add(
          "known_files",
          OptionSyntax.COUNT,
          "1/32 of the memory, at least 1500000",
          "number of files that stay in the metadata cache; each takes about 200 bytes of heap",
          "1");
  static final MountOptionDefinition<Boolean> NO_OPEN =
      METADATA.toggle(
          "no_open",
          "the kernel opens and closes files without a request to the mount; changes by"
              + " other clients become visible when attributes are revalidated (attr_timeout);"
              + " requires ro");

  private static final OptionSection WRITING = new OptionSection("Writing");

  static final MountOptionDefinition<Long> WRITE_BUFFER =
      WRITING.add(
          "write_buffer",
          OptionSyntax.SIZE,
          "a quarter of memory_budget",
          "limit of dirty data, which is written but not yet in the object store",
          "16M");
  static final MountOptionDefinition<Boolean> WRITEBACK =
      WRITING.toggle(
          "writeback",
          "close and fsync return once the data is in a local journal; until it is"
              + " uploaded, this host has the only copy");
  static final MountOptionDefinition<Boolean> ALLOW_WRITEBACK =
      WRITING.toggle(
          "allow_writeback",
          "like writeback, but only in directories for which a user has run 'curvefs writeback enable'");
  static final MountOptionDefinition<Path> WRITEBACK_DIR =
      WRITING.add(
          "writeback_dir",
          OptionSyntax.DIRECTORY,
          "writeback in the first cache_dir, writeback-HASH in the others",
          "directory of the write-back journal");
  static final MountOptionDefinition<Long> WRITEBACK_SIZE =
      WRITING.add(
          "writeback_size",
          OptionSyntax.SIZE,
          "adaptive: half of the space above cache_free",
          "size limit of all journals; when they are full, writes wait for the object store",
          "64M"); // several segments, each of at least one block
  static final MountOptionDefinition<Duration> WRITEBACK_DEADLINE =
      WRITING.add(
          "writeback_deadline",
          OptionSyntax.SECONDS,
          "30",
          "writers are throttled once uploads have made no progress for this long");

  /** Applications wait through an outage of this length, as on a hard NFS mount. */
  private static final String OUTAGE_SECONDS = "1800";

  private static final OptionSection RUNNING = new OptionSection("Running");

  static final MountOptionDefinition<Duration> META_TIMEOUT =
      RUNNING.add(
          "meta_timeout",
          OptionSyntax.SECONDS,
          OUTAGE_SECONDS,
          "how long a request waits for the metaservers before it fails with EIO",
          "1");
  static final MountOptionDefinition<Duration> S3_TIMEOUT =
      RUNNING.add(
          "s3_timeout",
          OptionSyntax.SECONDS,
          OUTAGE_SECONDS,
          "how long a request waits for the object store before it fails with EIO; a slow upload that"
              + " makes progress may take five times as long");
  static final MountOptionDefinition<Long> UPLOAD_LIMIT =
      RUNNING.add(
          "upload_limit",
          OptionSyntax.SIZE,
          "none",
          "bytes per second that the mount may send to the object store",
          "1M");
  static final MountOptionDefinition<Long> DOWNLOAD_LIMIT =
      RUNNING.add(
          "download_limit",
          OptionSyntax.SIZE,
          "none",
          "bytes per second that the mount may read from the object store and from imported buckets",
          "1M");
  static final MountOptionDefinition<Integer> THREADS =
      RUNNING.add(
          "threads",
          OptionSyntax.COUNT,
          "32",
          "number of FUSE request threads, at most 256; more start when all are busy, up to"
              + " 2048",
          "1");
  static final MountOptionDefinition<Integer> PRIORITY_BOOST =
      RUNNING.add(
          "priority_boost",
          OptionSyntax.COUNT,
          "19",
          "levels, 0 to 20, by which root's mount lowers the nice value of its request threads,"
              + " unless it was started with another nice value or policy; has no effect against"
              + " jobs in other cgroups or sessions");

  static final MountOptionDefinition<Boolean> NO_RESTART =
      RUNNING.toggle(
          "norestart",
          "run without a supervisor: the mount dies with its process, and cannot be upgraded in place");

  /** Handled by {@code mount.curvefs}. */
  static final MountOptionDefinition<Path> LOG_FILE =
      RUNNING.add(
          "log_file",
          OptionSyntax.FILE,
          "root: in /var/log/curvefs, else in ~/.cache/curvefs/log",
          "log file of the mount process");

  static final MountOptionDefinition<Path> ACCESS_LOG =
      RUNNING.add(
          "access_log",
          OptionSyntax.FILE,
          "none",
          "log one line per request, for 'curvefs profile'; rotated at 300M, keeping one old file");
  static final MountOptionDefinition<HostPort> METRICS =
      RUNNING.add(
          "metrics",
          OptionSyntax.ADDRESS,
          "none",
          "serve Prometheus metrics at http://HOST:PORT/metrics; port 0 picks a free port");

  static final List<OptionSection> SECTIONS = List.of(MOUNTING, CACHES, METADATA, WRITING, RUNNING);

  /** A group of related options, in the order in which they are declared above. */
  record OptionSection(String title, List<MountOptionDefinition<?>> options) {
    private OptionSection(String title) {
      this(title, new ArrayList<>());
    }

    private MountOptionDefinition<Boolean> toggle(String name, String help) {
      return add(name, OptionSyntax.SWITCH, "off", help);
    }

    private <T> MountOptionDefinition<T> add(
        String name, OptionSyntax<T> form, String defaultText, String help) {
      return add(name, form, defaultText, help, "");
    }

    private <T> MountOptionDefinition<T> add(
        String name, OptionSyntax<T> form, String defaultText, String help, String minimumText) {
      MountOptionDefinition<T> option =
          new MountOptionDefinition<>(name, form, defaultText, minimumText, help);
      options.add(option);
      return option;
    }
  }

  private MountOptionCatalog() {}

  static boolean isKnown(String name) {
    return SECTIONS.stream()
        .flatMap(section -> section.options().stream())
        .anyMatch(option -> option.name().equals(name));
  }

  private static String text(Duration seconds) {
    return Long.toString(seconds.toSeconds());
  }
}
