package io.curvefs.client.pagecache;

import io.curvefs.client.file.FileAttributeView.AttributeSource;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Brings the kernel's length and pages of a file up to date when it is opened, and decides what the
 * reply lets the kernel keep. Thread-safe.
 */
public final class PageCacheOpens {
  private final Kernel kernel;
  private final KernelActionExecutor executor;
  private final VersionTable versions;
  private final Map<InodeId, CachedFile> files;

  PageCacheOpens(
      Kernel kernel,
      KernelActionExecutor executor,
      VersionTable versions,
      Map<InodeId, CachedFile> files) {
    this.kernel = kernel;
    this.executor = executor;
    this.versions = versions;
    this.files = files;
  }

  /**
   * Records an open at this data version, and returns whether the kernel's length and pages are
   * current. Blocks if the kernel may have an older length, or dirty pages.
   *
   * <p>The kernel drops older pages only when it receives the reply to the open. Until {@link
   * VersionTable#recordUse} proves that it has, other opens must not keep the pages either.
   */
  public CacheValidity record(Attributes now) {
    long version = now.dataVersion();
    CachedVersions found = versions.recordOpen(now.id(), version);
    boolean hasLength = found.length() == version;
    boolean hasPages = found.pages() >= version;
    CachedFile file = files.get(now.id());
    if (file == null) {
      return new CacheValidity(hasLength, hasPages);
    }
    executor.run(file, state -> state.onOpenBegun(now));
    // Drop the pages of a mapped file here instead of leaving that to the kernel, because the mount
    // would not see when the kernel's own invalidation ends; see MappedWriteCommitter.
    boolean dropsPages = !hasPages && file.mayBeMapped() && file.mappedWrites().isFlushing();
    if (dropsPages) {
      kernel.runIdle(() -> executor.dropPages(now.id()));
    }
    // Another open's reset may have lowered the length meanwhile. A second one would have the file
    // open for writing just when that opener executes it.
    executor.run(
        file,
        state -> {
          long bytesMax = Math.min(found.bytesMax(), versions.versionsOf(now.id()).bytesMax());
          return state.onOpen(now, new CachedVersions(found.length(), found.pages(), bytesMax));
        });
    return new CacheValidity(hasLength, hasPages || dropsPages);
  }

  /**
   * Decides whether the kernel keeps its pages at an open or create, and whether the new handle
   * bypasses the page cache.
   *
   * @param actual supplies the file's actual attributes; null unless the handle can read
   * @param onlyAppends whether all writes of the handle are appends, whose offsets their commits
   *     determine
   */
  public OpenReply finish(
      CachedHandle handle,
      FileIo data,
      CacheValidity found,
      @Nullable AttributeSource actual,
      boolean onlyAppends)
      throws IOException {
    CachedFile file = handle.file();
    boolean isStillTooLong = false;
    if (!handle.isWritable()
        && data.hasAppendedPastEnd(file.withState(KernelFileState::appendedEnd))) {
      data.commitAppends(Long.MAX_VALUE);
      executor.run(file, KernelFileState::onOpenBelowAppends);
    } else {
      isStillTooLong =
          !executor.run(
              file,
              state ->
                  state.onOpenEnding(
                      handle.openedVersion,
                      handle.openedLength,
                      handle.isWritable(),
                      file::hasWriter));
    }
    if (!found.lengthIsCurrent()) {
      versions.refreshLength(handle);
    }
    boolean wouldPad = isStillTooLong || (actual != null && handle.hasStaleLength(actual));
    boolean keepsPages = found.pagesAreCurrent() && !wouldPad;
    executor.run(
        file, state -> state.onOpenReply(keepsPages, () -> versions.mayHavePages(file.inode)));
    if (onlyAppends && !file.withState(KernelFileState::isShared)) {
      // This handle caches no pages, so the next appender's open does not need to drop any.
      handle.isUsed = true;
    }
    // Appends bypass the page cache, because the kernel would split a buffered write at a page
    // boundary, and another host's append could land between the parts.
    return new OpenReply(keepsPages, wouldPad || onlyAppends);
  }
}
