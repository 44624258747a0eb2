package io.curvefs.client.tree.importing;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.SourceObject;
import java.io.IOException;
import java.util.List;
import java.util.stream.IntStream;

/** Picks the objects for the read check from a running listing. Thread-safe. */
final class ReadSamples {
  private static final int SAMPLES_MAX = 8;
  private static final int PROGRESS_MILLIS = 100;

  @GuardedBy("this")
  private List<SourceObject> samples = List.of();

  @GuardedBy("this")
  private boolean isFinal;

  /**
   * Considers objects that will become files. Archived ones are a last resort: they test the
   * credentials and the connection, but may not be readable.
   */
  synchronized void offer(List<SourceObject> page) {
    if (isFinal) {
      return;
    }
    List<SourceObject> withData =
        page.stream()
            .filter(one -> one.bytes() > 0 && ObjectVersion.isUsableEtag(one.etag()))
            .toList();
    List<SourceObject> readable = withData.stream().filter(one -> !one.archived()).toList();
    if (!readable.isEmpty()) {
      samples = spread(readable);
      finish();
    } else if (!withData.isEmpty()) {
      samples = spread(withData);
    }
  }

  /** Returns evenly spaced objects, because a policy may deny only some directories. */
  private static List<SourceObject> spread(List<SourceObject> objects) {
    int count = Math.min(SAMPLES_MAX, objects.size());
    return IntStream.range(0, count)
        .mapToObj(i -> objects.get(i * objects.size() / count))
        .toList();
  }

  /** Settles for the samples found so far. */
  synchronized void finish() {
    isFinal = true;
    notifyAll();
  }

  /** Waits for the samples; there are none if no file has data. */
  synchronized List<SourceObject> await(Runnable showProgress) throws IOException {
    try {
      while (!isFinal) {
        showProgress.run();
        wait(PROGRESS_MILLIS);
      }
      return samples;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw ObjectStoreException.interrupted("listing", e);
    }
  }
}
