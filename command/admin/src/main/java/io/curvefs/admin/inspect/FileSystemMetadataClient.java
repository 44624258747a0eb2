package io.curvefs.admin.inspect;

import io.curvefs.client.inspect.MetadataConnection;
import io.curvefs.proto.Session;
import java.io.IOException;
import java.util.List;

/** A command's own connection to the metaservers of one file system. */
public interface FileSystemMetadataClient extends MetadataConnection {
  /** Returns the file system's live sessions. */
  List<Session> sessions() throws IOException;
}
