package io.curvefs.client.vfs;

import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.pagecache.CachedVersions;
import io.curvefs.client.state.HandoverParticipant;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/**
 * Saves for an upgrade what a crash would lose: dirty data, and which versions of the files that
 * are open for reading the kernel has cached.
 */
final class VfsHandover implements HandoverParticipant {
  private final MountState state;
  private final FileIoProvider data;
  private final OpenFiles files;
  private final List<StateRecord> cachedVersions = new ArrayList<>();

  /** The errors of the last flush. */
  private List<String> failures = List.of();

  VfsHandover(MountState state, FileIoProvider data, OpenFiles files) {
    this.state = state;
    this.data = data;
    this.files = files;
  }

  /** Records what is known of the kernel's caches when this worker starts. */
  void inheritKernelCache() {
    if (state.origin() != MountState.Origin.MOUNT) {
      files.pageCache.versions().assumeUntrackedPages();
    }
    for (StateRecord file : state.inherited(RecordKind.CACHED_VERSIONS)) {
      if (state.origin() == MountState.Origin.UPGRADE) { // otherwise requests were served since
        files.pageCache.versions().restore(new InodeId(file.get(0)), file.get(1), file.get(2));
      }
      file.remove();
    }
  }

  @Override
  public void flushAhead() {
    failures = List.copyOf(data.flushAll().values());
  }

  @Override
  public void prepare() throws IOException {
    // After a failure, another attempt would only keep all programs waiting for its timeout.
    if (failures.isEmpty() && files.hasUndurable()) {
      failures = List.copyOf(data.flushAll().values());
    }
    if (!failures.isEmpty()) {
      throw new IOException("cannot flush dirty data: " + failures.get(0));
    }
    if (files.hasUndurable()) {
      throw new IOException("files are still being written: try again");
    }
    for (InodeId inode : files.inodes()) {
      FileIo file = files.find(inode);
      if (file != null) {
        file.markJournaled();
      }
    }
    for (InodeId inode : files.openForReadingOnly()) {
      CachedVersions cached = files.pageCache.versions().versionsOf(inode);
      cachedVersions.add(
          state.add(RecordKind.CACHED_VERSIONS, inode.value(), cached.length(), cached.pages()));
    }
  }

  @Override
  public void resume() {
    failures = List.of();
    cachedVersions.forEach(StateRecord::remove);
    cachedVersions.clear();
  }
}
