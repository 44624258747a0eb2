package io.curvefs.e2e.workflows;

import io.curvefs.e2e.fixture.Storage;

/** How the file system and both of its mounts are configured. */
enum Setting {
  WRITE_BACK(Storage.BUCKET, true, false),
  WRITE_BACK_CACHED(Storage.BUCKET, true, true),
  WRITE_THROUGH(Storage.BUCKET, false, false),
  WRITE_THROUGH_CACHED(Storage.BUCKET, false, true),
  VOLUME(Storage.VOLUME, false, true);

  final Storage storage;
  final boolean hasWriteBack;
  final boolean hasSharedCache;

  Setting(Storage storage, boolean hasWriteBack, boolean hasSharedCache) {
    this.storage = storage;
    this.hasWriteBack = hasWriteBack;
    this.hasSharedCache = hasSharedCache;
  }
}
