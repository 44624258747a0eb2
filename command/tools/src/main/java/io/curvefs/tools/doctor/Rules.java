package io.curvefs.tools.doctor;

import static io.curvefs.tools.doctor.ReportText.latency;
import static io.curvefs.tools.doctor.ReportText.percent;

import io.curvefs.client.control.activity.CpuLimit;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.ShellQuoter;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.tools.doctor.DoctorReport.Finding;
import io.curvefs.tools.doctor.DoctorReport.Verdict;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** The rules that turn the figures of a job into findings; see docs/using/doctor.md. Pure. */
public final class Rules {
  /** A tier is a cause if it has this share of the job's request time. */
  private static final double TIER_SHARE_MIN = 0.3;

  private static final double CPU_STARVED_SHARE_MIN = 0.25;
  private static final double THROTTLED_REQUEST_SHARE_MIN = 0.02;

  /** A size, rate or number of cores counts as used up from this share. */
  private static final double FULL_SHARE = 0.8;

  /** Longer than any round trip within a region. */
  private static final double DISTANT_SECONDS_MIN = 0.01;

  private static final int ENOUGH_READERS = 16;
  private static final int ENOUGH_GETS = 32;

  /** Any SSD is faster than this latency plus the transfer at this rate. */
  private static final double DISK_SECONDS_MAX = 0.003;

  private static final double DISK_BYTES_PER_SECOND_MIN = 100e6;

  private final Observation run;
  private final Phase phase;
  private final MountTotals mount;
  private final JobTotals job;
  private final Downloads downloads;
  private final String warmup;

  private record Rule(boolean applies, Supplier<Finding> finding) {}

  Rules(Observation run, Phase phase, String path) {
    this.run = run;
    this.phase = phase;
    this.mount = phase.mount();
    this.job = phase.job();
    this.downloads = new Downloads(mount);
    this.warmup = "curvefs warmup add " + ShellQuoter.quote(path);
  }

  /**
   * Returns the causes, or the symptoms if there is none. Lock waits and distance are independent
   * of both.
   */
  List<Finding> findings() {
    boolean store = waitsFor(ServiceTier.STORE);
    boolean mountCpu = waitsForMount() && phase.isMountAtCpuLimit();
    boolean starved = waitsForMount() && phase.isMountStarved();
    boolean slowDisk = waitsFor(ServiceTier.DISK) && isDiskSlow();
    List<Rule> causes =
        List.of(
            new Rule(waitsForMount() && run.peak("curvefs.s3.outage.seconds") > 0, this::outage),
            new Rule((store || waitsFor(ServiceTier.WRITES)) && isThrottled(), this::throttling),
            new Rule(store && isAtDownloadLimit(), this::downloadLimit),
            new Rule(store && isLinkSaturated(), this::saturatedLink),
            new Rule(!run.memcachedDown.isEmpty(), this::memcachedDown),
            new Rule(waitsForQuarantine(), this::quarantine),
            new Rule(mountCpu, this::mountCpuLimit),
            new Rule(starved, this::mountStarved),
            new Rule(!mountCpu && isJobOutOfCpu(), this::jobCpuLimit),
            new Rule(store && isCacheFull(), this::cacheTooSmall),
            new Rule(slowDisk && !mountCpu && !starved, this::slowCacheDisk));
    List<Rule> symptoms =
        List.of(
            new Rule(store, hasFewReaders() ? this::fewReaders : this::coldReads),
            new Rule(waitsFor(ServiceTier.MEMCACHED), this::memcachedReads),
            new Rule(waitsFor(ServiceTier.METADATA), this::slowMetadata),
            new Rule(waitsFor(ServiceTier.WRITES), this::slowWrites),
            new Rule(waitsFor(ServiceTier.MEMORY, ServiceTier.DISK), this::cachedReads),
            new Rule(waitsForMount() && isStalled(), this::stalled));
    List<Finding> found = apply(causes);
    Rule locks = new Rule(waitsForMount() && job.lockShare() > TIER_SHARE_MIN, this::lockWaits);
    Rule distance = new Rule(waitsForDistantMetadata() || waitsForDistantStore(), this::distance);
    Rule uploads = new Rule(mayWaitForUploads(), this::uploadWaits);
    return Stream.of(
            apply(List.of(locks, uploads, distance)), found.isEmpty() ? apply(symptoms) : found)
        .flatMap(List::stream)
        .toList();
  }

  private static List<Finding> apply(List<Rule> rules) {
    return rules.stream().filter(Rule::applies).map(rule -> rule.finding().get()).toList();
  }

  Verdict verdict() {
    // At a limit, idle workers wait for the slowest one: a loader returns its batches in order.
    return waitsFor(ServiceTier.STORE) && (isAtDownloadLimit() || isLinkSaturated())
        ? Verdict.STORAGE_BOUND
        : phase.verdict();
  }

  private boolean waitsForMount() {
    return phase.verdict() != Verdict.NOT_STORAGE_BOUND;
  }

  private boolean waitsFor(ServiceTier... tiers) {
    double seconds = Stream.of(tiers).mapToDouble(tier -> job.tier(tier).waitSeconds()).sum();
    return waitsForMount()
        && !isStalled()
        && seconds * (1 - job.lockShare()) > TIER_SHARE_MIN * job.total().waitSeconds();
  }

  private boolean isStalled() {
    return run.last.job(job.key).inFlight() > 0 && waitsForUnfinishedRequests();
  }

  /** Whether most of the waiting was for requests that did not complete within the phase. */
  private boolean waitsForUnfinishedRequests() {
    return job.total().waitSeconds()
            < (job.perThread.waitSeconds() - job.perThread.lockSeconds()) / 2
        && job.lockShare() < 1 - TIER_SHARE_MIN;
  }

  private Finding stalled() {
    return new Finding(
        "stalled",
        "Requests do not complete",
        "Requests still waiting at the end: %d.".formatted(run.last.job(job.key).inFlight()),
        "Check the metaservers with 'curvefs cluster'. The mount's log names what it waits for.");
  }

  /** Names neither the file nor the holder, which may belong to another user. */
  private Finding lockWaits() {
    return new Finding(
        "lock_waits",
        "The job waits for file locks",
        "It spent %s of the time waiting for flock or fcntl locks held by other processes, on this host or another."
            .formatted(percent(job.perThread.lockSeconds(), mount.seconds())),
        "Give each process its own file or cache directory, hold locks for less time, or take"
            + " shared locks to read. More readers and caches do not help.");
  }

  /** The wait counts as metadata once it has ended. The gauge includes other jobs. */
  private boolean mayWaitForUploads() {
    return run.peak("curvefs.writeback.readers.waiting") > 0
        && (waitsFor(ServiceTier.METADATA) || (waitsForMount() && isStalled()));
  }

  public static Finding lostFiles(String resumeCommand) {
    return new Finding(
        "lost_files",
        "Files were lost with their host",
        "Their data is in a write-back journal that no mount has open. Reading them fails with"
            + " 'Host is down', which some libraries report as a missing file.",
        "Mount that host again, or return to the last complete checkpoint: " + resumeCommand);
  }

  private Finding uploadWaits() {
    return new Finding(
        "upload_waits",
        "Programs wait for the uploads of other hosts",
        "Requests on this mount waited for files that are still in another host's write-back"
            + " journal.",
        "'curvefs writeback status DIR' names the files and the hosts. Disable write-back for files"
            + " that other hosts read at once, or bind a shared cache, which serves read-only"
            + " opens before the upload.");
  }

  private double roundTripSeconds() {
    return run.last.metrics().getOrDefault("curvefs.meta.rtt.seconds", 0.0);
  }

  /** Whether round trips alone explain much of the time that the job's requests took. */
  private boolean isDueToDistance(double roundTrips, double seconds) {
    // The round trips of a mount without CPU time include its wait for a core.
    return roundTripSeconds() >= DISTANT_SECONDS_MIN
        && !phase.isMountOutOfCpu()
        && roundTrips * roundTripSeconds() > TIER_SHARE_MIN * seconds;
  }

  private double metadataRequests() {
    return mount.increase("curvefs.meta.requests")
        - mount.increase("curvefs.meta.requests{operation=HEARTBEAT}")
        - mount.increase("curvefs.meta.requests{operation=KEEP_OPEN}");
  }

  private boolean waitsForDistantMetadata() {
    return waitsFor(ServiceTier.METADATA, ServiceTier.WRITES)
        && isDueToDistance(metadataRequests(), job.total().waitSeconds());
  }

  /** A store that answers sooner than the metaservers is nearer than they are. */
  private boolean waitsForDistantStore() {
    double gets = mount.increase("curvefs.s3.requests{verb=GET}");
    double seconds = mount.increase("curvefs.s3.answers.seconds{verb=GET}");
    return waitsFor(ServiceTier.STORE)
        && isDueToDistance(gets, seconds)
        && seconds >= FULL_SHARE * gets * roundTripSeconds();
  }

  private Finding distance() {
    boolean metadata = waitsForDistantMetadata();
    return new Finding(
        "distance",
        "The cluster is far away",
        "A round trip to the metaservers takes %.0f ms. %s"
            .formatted(
                1e3 * roundTripSeconds(),
                metadata
                    ? "The mount sent them %.0f requests.".formatted(metadataRequests())
                    : storeReads()),
        metadata
            ? "Each change costs a round trip: keep logs open, write small files in parallel, and"
                + " build environments on a host near the metaservers."
            : "Give these hosts a cache or a replica with 'curvefs site add'" + orCache());
  }

  private Finding outage() {
    return new Finding(
        "store_outage",
        "The object store was unreachable",
        "It did not respond for %.0f s.".formatted(run.peak("curvefs.s3.outage.seconds")),
        "Check the store and the network; the mount's log has the error. The job continues when the"
            + " store is back.");
  }

  /** The counter includes other jobs. */
  private double spaceWaitSeconds() {
    return mount.increase("curvefs.volume.space.wait.seconds");
  }

  private boolean waitsForQuarantine() {
    return (waitsFor(ServiceTier.WRITES) || (waitsForMount() && waitsForUnfinishedRequests()))
        && spaceWaitSeconds() > TIER_SHARE_MIN * job.perThread.waitSeconds();
  }

  private Finding quarantine() {
    return new Finding(
        "volume_quarantine",
        "Writes wait for freed space to leave the quarantine",
        "The volumes had no free blocks for %.0f s. The space of removed or replaced files is reused only after the quarantine period, which the mount's log names."
            .formatted(spaceWaitSeconds()),
        "Leave room for all that is written in one period: save less often, remove files, or add"
            + " space with 'curvefs volume add' or 'curvefs volume expand'.");
  }

  private boolean isThrottled() {
    return mount.increase("curvefs.s3.throttled")
        > THROTTLED_REQUEST_SHARE_MIN * mount.increase("curvefs.s3.requests");
  }

  private Finding throttling() {
    return new Finding(
        "store_throttling",
        "The object store is throttling requests",
        "It answered %.0f of %.0f requests with HTTP 429 or 503."
            .formatted(
                mount.increase("curvefs.s3.throttled"), mount.increase("curvefs.s3.requests")),
        "Raise the store's request limit" + orShareDownloads() + orCache());
  }

  private boolean isAtDownloadLimit() {
    return reaches(downloads.bytesPerSecond(), run.setting("download_limit"))
        || downloads.areDelayedByLimit();
  }

  private boolean isLinkSaturated() {
    // A mount without CPU time also receives slowly.
    return downloads.saturateLink() && !isAtDownloadLimit() && !phase.isMountOutOfCpu();
  }

  private Finding saturatedLink() {
    return new Finding(
        "saturated_link",
        "The link to the object store is saturated",
        "The mount was receiving data for %s of the time, at %s/s in total and %s/s per request."
            .formatted(
                percent(downloads.busyShare(), 1),
                ByteSize.text(downloads.bytesPerSecond()),
                ByteSize.text(downloads.bytesPerSecondOfRequest())),
        "More readers would only share this bandwidth. Check the network and the store's bandwidth"
            + " limit"
            + orShareDownloads()
            + orCache());
  }

  private Finding downloadLimit() {
    return new Finding(
        "download_limit",
        "The mount is at its download limit",
        "It downloaded %s/s, and may download %s/s."
            .formatted(
                ByteSize.text(downloads.bytesPerSecond()),
                ByteSize.text(run.setting("download_limit"))),
        "Raise the mount option download_limit" + orCache());
  }

  private Finding memcachedDown() {
    return new Finding(
        "memcached_down",
        "A memcached server is down",
        "Out of service: %s (%.0f of %.0f). %s"
            .formatted(
                String.join(", ", run.memcachedDown),
                run.peak("curvefs.memcached.servers.down"),
                run.peak("curvefs.memcached.servers"),
                storeReads()),
        "Restart the server, or remove it with 'curvefs cachecluster remove-server'.");
  }

  private Finding mountCpuLimit() {
    return new Finding(
        "mount_cpu_limit",
        "The mount is at its CPU limit",
        "It used %.2f cores. %s".formatted(phase.mountCores(), describe(mount.cpu())),
        "Give the mount's process more CPU: CPUQuota of its systemd unit, resources.limits.cpu of"
            + " the mounter pod, or --cpus-per-task if a Slurm job mounts it.");
  }

  private Finding mountStarved() {
    return new Finding(
        "mount_starved",
        "Other processes leave the mount too little CPU",
        "It got %.2f of %d cores, while on average %.1f of its threads waited for one."
            .formatted(
                phase.mountCores(),
                mount.cpu().allowedCores(),
                phase.mountRunQueueSeconds() / mount.seconds()),
        "Raise its CPU weight: mounter.resources.requests.cpu in the Helm chart, or CPUWeight of"
            + " its systemd unit and slice. Or leave some cores idle. It needs about 2 cores for"
            + " each GB/s.");
  }

  private boolean isJobOutOfCpu() {
    int allowed = job.cpu.allowedCores();
    boolean fillsCpuset =
        allowed < mount.cpu().allowedCores()
            && reaches(job.perThread.cpuSeconds() * job.threads() / job.seconds, allowed);
    return job.perThread.runQueueSeconds() >= CPU_STARVED_SHARE_MIN * job.seconds
        && (exhaustsQuota(job.cpu) || fillsCpuset);
  }

  private Finding jobCpuLimit() {
    return new Finding(
        "job_cpu_limit",
        "The job is at its CPU limit",
        "Its threads waited for a core for %s of the time. %s"
            .formatted(percent(job.perThread.runQueueSeconds(), job.seconds), describe(job.cpu)),
        "Give the job more CPU: --cpus-per-task in Slurm, resources.limits.cpu in Kubernetes, or"
            + " --cpus in Docker.");
  }

  static boolean exhaustsQuota(CpuLimit cpu) {
    return (double) cpu.throttledPeriods() > CPU_STARVED_SHARE_MIN * (double) cpu.periods();
  }

  private static String describe(CpuLimit cpu) {
    return exhaustsQuota(cpu)
        ? "Its cgroup used up its quota of %.2f cores in %d of %d periods."
            .formatted(cpu.quotaCores(), cpu.throttledPeriods(), cpu.periods())
        : "It may run on %d of the host's cores.".formatted(cpu.allowedCores());
  }

  private double cacheBytesMax() {
    return run.peak("curvefs.cache.disk.bytes.max");
  }

  private double displacedBlocks() {
    return mount.increase("curvefs.cache.evictions{tier=disk}")
        + mount.increase("curvefs.cache.drops{tier=disk}");
  }

  private boolean isAtCacheFiles() {
    return reaches(run.peak("curvefs.cache.blocks{tier=disk}"), run.setting("cache_files"));
  }

  private boolean isCacheFull() {
    return run.setting("cache_size") > 0
        && displacedBlocks() > 0
        && (isAtCacheFiles()
            || run.peak("curvefs.cache.bytes{tier=disk}") >= FULL_SHARE * cacheBytesMax());
  }

  private Finding cacheTooSmall() {
    String limit = ByteSize.text(cacheBytesMax());
    String fix =
        "Set the mount option cache_size above the size of the dataset, which 'curvefs summary'"
            + " shows.";
    if (isAtCacheFiles()) {
      limit = "%.0f blocks".formatted(run.setting("cache_files"));
      fix = "Set the mount option cache_files above the number of blocks in the dataset.";
    } else if (!reaches(cacheBytesMax(), run.setting("cache_size"))) {
      fix =
          "A full or failed disk keeps the cache below cache_size: free some space, or set"
              + " cache_dir to another disk.";
    }
    return new Finding(
        "cache_too_small",
        "The disk cache is too small",
        "It is full at %s, and evicted or rejected %.0f blocks. %s"
            .formatted(limit, displacedBlocks(), storeReads()),
        fix
            + " If the dataset already fits, it is replacing older data; cache it before the job: "
            + warmup);
  }

  /** Returns the reads of the cache disks themselves, for all jobs. */
  private TierUsage diskReads() {
    return new TierUsage(
        (long) mount.increase("curvefs.cache.hits{tier=disk}"),
        (long) mount.increase("curvefs.cache.bytes.served{tier=disk}"),
        mount.increase("curvefs.cache.disk.read.seconds"));
  }

  private boolean isDiskSlow() {
    TierUsage reads = diskReads();
    return reads.waitSeconds()
        > (double) reads.requests() * DISK_SECONDS_MAX
            + (double) reads.bytes() / DISK_BYTES_PER_SECOND_MIN;
  }

  private Finding slowCacheDisk() {
    TierUsage reads = diskReads();
    return new Finding(
        "slow_cache_disk",
        "The cache disk is slow",
        "An average read of %s from %s took %s."
            .formatted(
                ByteSize.text(reads.bytes() / Math.max(1, reads.requests())),
                run.last.settings().get("cache_dir"),
                latency(reads)),
        "Set the mount option cache_dir to a local SSD, or to several: cache_dir=/ssd1:/ssd2.");
  }

  private boolean hasFewReaders() {
    return Diagnosis.hasThreadTimes(job.key)
        && !reaches(job.threads(), ENOUGH_READERS)
        && mount.increase("curvefs.s3.answers.seconds{verb=GET}")
            < ENOUGH_GETS * Math.max(1, mount.downloadSeconds());
  }

  private Finding fewReaders() {
    return new Finding(
        "few_readers",
        "Too few readers for the store's latency",
        "%s The job reads with only %s.".formatted(storeReads(), ReportText.threads(job.threads())),
        "Use %d or more readers (num_workers in a PyTorch DataLoader)%s"
            .formatted(Math.max(ENOUGH_READERS, 4 * Math.round(job.threads())), orCache()));
  }

  private Finding coldReads() {
    return new Finding(
        "cold_reads",
        isOnVolumes() && !hasDiskCache() && !hasSharedCache()
            ? "The job waits for the volumes"
            : "The data is not cached",
        storeReads(),
        "Add readers until the network is saturated, pack small files into shards" + orCache());
  }

  /** Volumes have no snapshots, write-back or bandwidth limits. */
  private boolean isOnVolumes() {
    return run.last.metrics().containsKey("curvefs.volume.reads");
  }

  private boolean hasDiskCache() {
    return isOnVolumes() ? cacheBytesMax() > 0 : !"0".equals(run.last.settings().get("cache_size"));
  }

  private boolean hasSharedCache() {
    return run.peak("curvefs.memcached.servers") > 0;
  }

  private String orShareDownloads() {
    return hasSharedCache() ? "" : ", share downloads between hosts with 'curvefs cachecluster'";
  }

  private String orCache() {

    return !hasDiskCache() && !hasSharedCache()
        ? ", or enable the disk cache with the mount option %s."
            .formatted(isOnVolumes() ? "cache_dir" : "cache_size")
        : ", or cache the data before the job: " + warmup;
  }

  private Finding memcachedReads() {
    String local =
        hasDiskCache() && !isCacheFull()
            ? ". If a server runs on this host, the disk cache keeps its blocks only with the mount"
                + " option cache_duplicates."
            : ", or %s so that the data fits on this host."
                .formatted(
                    isOnVolumes() && !hasDiskCache()
                        ? "set cache_dir and cache_size"
                        : "raise cache_size");
    return new Finding(
        "memcached_reads",
        "The job waits for memcached",
        requests(ServiceTier.MEMCACHED),
        "Add readers or memcached servers" + local);
  }

  private Finding slowMetadata() {
    return new Finding(
        "slow_metadata",
        "The job waits for metadata",
        "%s The mount sent %.0f requests to the metaservers."
            .formatted(requests(ServiceTier.METADATA), mount.increase("curvefs.meta.requests")),
        "List the files only once, and keep known_files above their number. Pack small files into"
            + " shards"
            + orSnapshot()
            + ".");
  }

  private String orSnapshot() {
    return isOnVolumes() ? "" : ", or read a dataset from a snapshot";
  }

  private Finding slowWrites() {
    return new Finding(
        "slow_writes",
        "The job waits for its writes",
        requests(ServiceTier.WRITES),
        "Write several files in parallel, or " + fasterWrites());
  }

  private String fasterWrites() {
    if (isOnVolumes()) {
      return "check the speed of the volumes and of the network to them.";
    }
    if (run.setting("upload_limit") > 0) {
      return "raise upload_limit.";
    }
    if (run.isOn("writeback")) {
      return "put writeback_dir on a faster disk and raise writeback_size.";
    }
    return "run 'curvefs writeback enable DIR' if this host may hold the only copy until it is"
        + " uploaded"
        + (run.isOn("allow_writeback") ? "." : "; the mount needs -o allow_writeback.");
  }

  private Finding cachedReads() {
    TierUsage local = job.tier(ServiceTier.MEMORY).plus(job.tier(ServiceTier.DISK));
    return new Finding(
        "cached_reads",
        "The job reads as fast as the local caches respond",
        "They served %s/s, at %s per request."
            .formatted(ByteSize.text((double) local.bytes() / mount.seconds()), latency(local)),
        "Add readers"
            + orSnapshot()
            + (hasDiskCache() ? ", with -o passthrough on Linux 6.9 or later." : "."));
  }

  private String storeReads() {
    TierUsage store = job.tier(ServiceTier.STORE);
    return store.requests() == 0
        ? "The job read nothing from the store."
        : "The store served %s of the job's reads, at %s per request."
            .formatted(ByteSize.text(store.bytes()), latency(store));
  }

  private String requests(ServiceTier tier) {
    TierUsage usage = job.tier(tier);
    return "%d requests took %s each, %s of the job's waiting time."
        .formatted(
            usage.requests(),
            latency(usage),
            percent(usage.waitSeconds(), job.total().waitSeconds()));
  }

  static boolean reaches(double used, double limit) {
    return limit > 0 && used >= FULL_SHARE * limit;
  }
}
