package io.curvefs.client.tree.importing;

import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.s3.SourcePolicy;
import io.curvefs.objectstore.s3.SourceReadProbe;
import io.curvefs.proto.CheckSource;
import io.curvefs.proto.ImportSource;
import java.io.IOException;
import java.time.Duration;

/** Checks before an import that this mount can read the source. */
public record SourceCheckJob(MetaClient meta, SourcePolicy sources, CheckSource request)
    implements TreeJob {
  static final Duration TIMEOUT = Duration.ofSeconds(10);

  @Override
  public void run(TreeJobContext job) throws IOException {
    ImportSource source = ImportJob.registeredSource(meta, request.getSource(), request.getNonce());
    sources.require(meta.latestFileSystem(), source);
    SourceReadProbe.run(
        source,
        meta.fileSystem().getObjectStore(),
        request.getSamplesList().stream()
            .map(
                one ->
                    new ObjectVersion(
                        one.getKey(), one.getSize(), one.getEtag(), one.getVersionId()))
            .toList(),
        TIMEOUT);
  }
}
