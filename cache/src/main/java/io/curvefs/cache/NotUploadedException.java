package io.curvefs.cache;

import java.io.IOException;

/** No cache has a {@linkplain SliceBlockId.InRemoteJournal block that is not uploaded yet}. */
public final class NotUploadedException extends IOException {
  public NotUploadedException(SliceBlockId id) {
    super("block " + id + " is neither cached nor known to be uploaded");
  }
}
