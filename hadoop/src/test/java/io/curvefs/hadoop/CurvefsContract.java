package io.curvefs.hadoop;

import static org.apache.hadoop.fs.contract.ContractOptions.IS_CASE_SENSITIVE;
import static org.apache.hadoop.fs.contract.ContractOptions.METADATA_UPDATED_ON_HSYNC;
import static org.apache.hadoop.fs.contract.ContractOptions.REJECTS_SEEK_PAST_EOF;
import static org.apache.hadoop.fs.contract.ContractOptions.RENAME_RETURNS_FALSE_IF_DEST_EXISTS;
import static org.apache.hadoop.fs.contract.ContractOptions.RENAME_RETURNS_FALSE_IF_SOURCE_MISSING;
import static org.apache.hadoop.fs.contract.ContractOptions.SUPPORTS_APPEND;
import static org.apache.hadoop.fs.contract.ContractOptions.SUPPORTS_ATOMIC_RENAME;
import static org.apache.hadoop.fs.contract.ContractOptions.SUPPORTS_GETFILESTATUS;
import static org.apache.hadoop.fs.contract.ContractOptions.SUPPORTS_HFLUSH;
import static org.apache.hadoop.fs.contract.ContractOptions.SUPPORTS_HSYNC;
import static org.apache.hadoop.fs.contract.ContractOptions.SUPPORTS_POSITIONED_READABLE;
import static org.apache.hadoop.fs.contract.ContractOptions.SUPPORTS_SEEK;
import static org.apache.hadoop.fs.contract.ContractOptions.SUPPORTS_SETTIMES;
import static org.apache.hadoop.fs.contract.ContractOptions.SUPPORTS_STRICT_EXCEPTIONS;
import static org.apache.hadoop.fs.contract.ContractOptions.SUPPORTS_UNIX_PERMISSIONS;
import static org.apache.hadoop.fs.contract.ContractOptions.TEST_ROOT_TESTS_ENABLED;

import java.io.IOException;
import java.net.URI;
import java.util.List;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.contract.AbstractFSContract;

/** The behaviour that Hadoop's contract tests may expect. */
final class CurvefsContract extends AbstractFSContract {
  static final URI ROOT = URI.create("curvefs://" + System.getProperty("curvefs.test.name") + "/");
  private static final List<String> OPTIONS =
      List.of(
          IS_CASE_SENSITIVE,
          SUPPORTS_APPEND,
          SUPPORTS_ATOMIC_RENAME,
          SUPPORTS_GETFILESTATUS,
          SUPPORTS_HFLUSH,
          SUPPORTS_HSYNC,
          SUPPORTS_POSITIONED_READABLE,
          SUPPORTS_SEEK,
          SUPPORTS_SETTIMES,
          SUPPORTS_STRICT_EXCEPTIONS,
          SUPPORTS_UNIX_PERMISSIONS,
          METADATA_UPDATED_ON_HSYNC,
          RENAME_RETURNS_FALSE_IF_DEST_EXISTS,
          RENAME_RETURNS_FALSE_IF_SOURCE_MISSING,
          TEST_ROOT_TESTS_ENABLED);

  CurvefsContract(Configuration conf) {
    super(conf);
    OPTIONS.forEach(option -> conf.setBoolean(getConfKey(option), true));
    conf.setBoolean(getConfKey(REJECTS_SEEK_PAST_EOF), false);
  }

  @Override
  public FileSystem getTestFileSystem() throws IOException {
    return FileSystem.get(ROOT, getConf());
  }

  @Override
  public String getScheme() {
    return ROOT.getScheme();
  }

  @Override
  public Path getTestPath() {
    return new Path(ROOT + "contract");
  }
}
