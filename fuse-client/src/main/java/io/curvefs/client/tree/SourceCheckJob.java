package io.curvefs.client.tree;

import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.s3.SourceReadProbe;
import io.curvefs.proto.CheckSource;
import java.io.IOException;
import java.time.Duration;

/** Checks before an import that this mount can read the source. */
record SourceCheckJob(TreeServices mount, CheckSource request) implements TreeJob {
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  @Override
  public void run(TreeJobContext job) throws IOException {
    SourceReadProbe.run(
        ImportJob.registeredSource(mount, request.getSource(), request.getNonce()),
        request.getSamplesList().stream()
            .map(
                one ->
                    new ObjectVersion(
                        one.getKey(), one.getSize(), one.getEtag(), one.getVersionId()))
            .toList(),
        TIMEOUT);
  }
}
