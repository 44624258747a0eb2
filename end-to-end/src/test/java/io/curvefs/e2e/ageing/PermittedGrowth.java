package io.curvefs.e2e.ageing;

import java.util.List;
import java.util.Optional;

/**
 * Values that may grow during a run, because it is too short to reach their limit. Add one only
 * after finding the code that enforces the limit.
 *
 * @param pattern matches the names of the samples
 * @param limit where the limit is set
 */
record PermittedGrowth(String pattern, long max, String limit) {
  /** Three sessions have 256 request slots in each of three groups. */
  private static final int SLOTS = 3 * 256 * 3;

  private static final List<PermittedGrowth> ALL =
      List.of(
          new PermittedGrowth("stored table 81 rows", SLOTS, "a reply for each request slot"),
          server("RecentRefusals.Refusal|ErrorCodeException", SLOTS, "one for each request slot"),
          server("AppliedIndexSample", 3 * 4096, "QuarantineReleaser.SAMPLES_MAX"),
          new PermittedGrowth(
              "metaserver series", 1250, "a kind of request or entry adds its own once"),
          server("InodeAllocator.PartitionKey", 2 * 48, "two for each partition"),
          server("InodeRangeLeaseHolders|RangeKey", 3 << 14, "LeasedRanges.rangesMax"),
          server("RecentClones.\\w+|proto.Slice", 3 << 16, "RecentClones.WEIGHT_MAX"),
          server("CachedRow", 4 << 15, "RowCache.SLOTS_LOG2"),
          server("SkippedRange", 4 * 256, "one for each table"),
          server(
              "UploadRequests.\\w+|AwaitUploads.File|JournalMark",
              3 * 2,
              "those within UploadRequests.REPEAT_NANOS of each group's last request"),
          mount("FrequencySketch.Use|SliceBlockId", 16 * 512, "FrequencySketch.SAMPLES"),
          mount(
              "CallerThread(.Assignment)?|ProcessTable.Entry|JobKey|BusyTime|LockWaitTime|ThreadTimes",
              2 * 8192,
              "JobAccounting.THREADS_MAX"),
          mount("TrackedFile|FileGroup", 200, "DirectoryPrefetcher.PERIOD"),
          mount("DirectoryRunDetector.Name", 4096, "DirectoryRunDetector.NAMES"),
          mount("ListedDirectory|TrackedDirectory", 8192, "SiblingReadPredictor.namesMax"),
          mount(
              "CachedDirectory(.ListedRange)?|PackedMap(.Block)?|WindowEntry", 2000, "known_files"),
          mount("meta.(cache|table).*Lambda.*", 2000, "one for each WindowEntry"),
          mount("ListedPage", 25_000, "DirectoryOffsetIndex.BYTES_MAX"),
          mount("ListingState", 1 << 14, "CacheExpiry.LISTINGS_MAX"),
          mount("ListingFilter.Known", 100_000, "ListingFilter.KNOWN_MAX"),
          mount("PageKey", 32, "SharedPageRequests.PAGES_MAX"),
          mount(
              "Attributes|InodeExtras|SnapshotInfo|SnapshotMark|Timestamp",
              10_000,
              "NamespaceClient.REMOVED_KEPT"),
          mount("KernelNodes.\\w+|StateRecord", 1 << 17, "KernelNodes.NODES_MAX"),
          mount("AttributeCachePolicy.Listing", 1 << 17, "KernelNodes.NODES_MAX"),
          mount("PrivateDirectories.Directory", 1 << 14, "PrivateDirectories.DIRECTORIES_MAX"),
          mount("WritebackSelector.Entry", 262_139, "WritebackSelector.ENTRIES"),
          mount("PendingDataGate.Required|PendingDataLog.Name", 10_000, "FILES_MAX of each"),
          mount("PendingWrite|PendingAge|MarkStep", 10_000, "PendingDataGate.FILES_MAX"),
          mount("PagedBytes|SliceBlockId.OfInode", 256, "memory_cache, at a page or more each"),
          mount("JournalMark", 100_000, "SharedCacheCopier.REMEMBERED_MAX"),
          mount(
              "SavedWarmupJob|Warmup(JobRequest|JobStatus|Owner|Share|TierUsage)",
              2 * 64,
              "WarmupJobs.ENDED_MAX"),
          mount(
              "SessionRequestSlots(.RequestSlot)?|ChangeSignal|RaftGroupId",
              3 * 256,
              "a fixed number for each group"),
          mount("InodeId", 1 << 18, "the keys of the other tables"));

  private static PermittedGrowth server(String classes, long max, String limit) {
    return new PermittedGrowth("metaserver instances (.*[.$])?(" + classes + ")", max, limit);
  }

  private static PermittedGrowth mount(String classes, long max, String limit) {
    return new PermittedGrowth(
        "(?!metaserver)\\w+ instances (.*[.$])?(" + classes + ")", max, limit);
  }

  static Optional<PermittedGrowth> find(String name, long value) {
    return ALL.stream().filter(one -> name.matches(one.pattern) && value <= one.max).findFirst();
  }
}
