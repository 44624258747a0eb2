package io.curvefs.cli.importing;

import io.curvefs.admin.fs.SourceRegistryClient;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.tree.JobReport;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.objectstore.SourceObject;
import io.curvefs.proto.CheckSource;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;

/**
 * Has the mount prove that it can read a source, before that source is registered or changed.
 *
 * <p>A mount connects only to registered sources, so new settings are registered under a temporary
 * prefix. No file refers to that prefix, so a failed check cannot affect readers or other imports.
 *
 * <p>Any local user can start the check, so the mount also demands the source's nonce.
 */
final class MountReadCheck extends JobReport {
  private final AdminClient client;
  private final FileSystem fileSystem;
  private final boolean isTemporary;
  private final ImportSource registered;

  private MountReadCheck(AdminClient client, FileSystem fileSystem, ImportSource source)
      throws IOException {
    this.client = client;
    this.fileSystem = fileSystem;
    this.isTemporary = !fileSystem.getSourcesList().contains(source);
    ImportSource.Builder checked = source.toBuilder();
    if (isTemporary) {
      checked.setPrefix(".curvefs-read-check-" + UUID.randomUUID() + "/");
    }
    this.registered = SourceRegistryClient.put(client, fileSystem.getName(), checked.build());
  }

  /** Throws if the mount that contains the directory cannot read the samples. */
  static void run(
      AdminClient client,
      FileSystem fileSystem,
      ImportSource source,
      Path directory,
      List<SourceObject> samples)
      throws IOException {
    if (samples.isEmpty()) {
      return;
    }
    try (MountReadCheck check = new MountReadCheck(client, fileSystem, source);
        TreeJobHandle job = TreeJobHandle.start(directory, check.request(samples))) {
      TreeStatus last = check.await(job);
      if (last.hasFailure()) {
        throw new IOException(
            "nothing was imported: "
                + TerminalEscaper.escape(TreeJobHandle.reason(last.getFailure())));
      }
    }
  }

  private TreeRequest request(List<SourceObject> samples) {
    CheckSource.Builder check =
        CheckSource.newBuilder().setSource(registered.getId()).setNonce(registered.getNonce());
    for (SourceObject sample : samples) {
      check
          .addSamplesBuilder()
          .setKey(sample.key())
          .setSize(sample.bytes())
          .setEtag(sample.etag())
          .setVersionId(sample.versionId());
    }
    return TreeRequest.newBuilder().setThreads(1).setCheckSource(check).build();
  }

  @Override
  public void interrupted(TreeStatus last) {
    close();
  }

  @Override
  public void close() {
    try {
      if (isTemporary) {
        SourceRegistryClient.removeUnused(client, fileSystem, registered);
      }
    } catch (IOException e) {
      System.err.printf(
          "curvefs: warning: a temporary source remains (%s): run 'curvefs source remove %s %s'%n",
          e.getMessage(), fileSystem.getName(), ImportSources.url(registered));
    }
  }
}
