package io.curvefs.hadoop;

import java.io.IOException;
import java.net.URI;
import java.net.URISyntaxException;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.DelegateToFileSystem;
import org.apache.hadoop.fs.Options;
import org.apache.hadoop.fs.Path;

/** Serves {@code curvefs://} to Hadoop's {@code FileContext}. */
public final class CurvefsFileContext extends DelegateToFileSystem {
  public CurvefsFileContext(URI uri, Configuration conf) throws IOException, URISyntaxException {
    super(uri, new CurvefsFileSystem(), conf, CurvefsFileSystem.SCHEME, false);
  }

  /** The inherited method deletes the target first. */
  @Override
  public void renameInternal(Path source, Path target, boolean overwrite) throws IOException {
    ((CurvefsFileSystem) fsImpl)
        .rename(source, target, overwrite ? Options.Rename.OVERWRITE : Options.Rename.NONE);
  }

  /** Unlike HDFS, CurveFS allows colons. */
  @Override
  public boolean isValidName(String path) {
    return true;
  }
}
