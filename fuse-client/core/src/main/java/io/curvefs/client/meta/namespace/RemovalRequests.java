package io.curvefs.client.meta.namespace;

import io.curvefs.client.meta.DirectorySettings;
import io.curvefs.client.meta.session.DeleterScope;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.MutateRequest;

/**
 * Starts the requests that can move files to the trash, with the retention of their directory. The
 * mount finds that in its cache, whereas a metaserver would have to ask the groups of the
 * ancestors. Thread-safe.
 */
record RemovalRequests(MetaClient meta, DirectorySettings.Directories directories) {
  MutateRequest.Builder in(InodeId directory) throws ErrorCodeException {
    MutateRequest.Builder request = MutateRequest.newBuilder();
    Deleter deleter = DeleterScope.current();
    if (meta.fileSystem().getTrashSeconds() != 0 && deleter.hasUid()) {
      DirectorySettings.withTrashRetention(directory, deleter.getUid(), directories)
          .ifPresent(found -> request.setTrashSeconds(found.extras().getTrashSeconds()));
    }
    return request;
  }
}
