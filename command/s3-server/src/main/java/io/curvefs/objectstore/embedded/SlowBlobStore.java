package io.curvefs.objectstore.embedded;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.InputStream;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.gaul.s3proxy.blobstore.BlobStore;
import org.gaul.s3proxy.blobstore.ForwardingBlobStore;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.core.ResponseInputStream;
import software.amazon.awssdk.services.s3.model.DeleteObjectRequest;
import software.amazon.awssdk.services.s3.model.DeleteObjectResponse;
import software.amazon.awssdk.services.s3.model.DeleteObjectsRequest;
import software.amazon.awssdk.services.s3.model.DeleteObjectsResponse;
import software.amazon.awssdk.services.s3.model.GetObjectRequest;
import software.amazon.awssdk.services.s3.model.GetObjectResponse;
import software.amazon.awssdk.services.s3.model.ListObjectsV2Request;
import software.amazon.awssdk.services.s3.model.ListObjectsV2Response;
import software.amazon.awssdk.services.s3.model.PutObjectRequest;
import software.amazon.awssdk.services.s3.model.PutObjectResponse;

/**
 * Simulates a remote store by delaying each object request on its server thread: by a fixed
 * latency, and by the transfer time on a shared link.
 */
final class SlowBlobStore extends ForwardingBlobStore {

  private static final double NANOS_PER_SECOND = TimeUnit.SECONDS.toNanos(1);

  private final Duration latency;
  private final long bytesPerSecond;

  /** When the link will have finished all transfers queued so far. */
  @GuardedBy("this")
  private long freeAt = System.nanoTime();

  /** A bandwidth of 0 means no limit. */
  SlowBlobStore(BlobStore store, Duration latency, long bytesPerSecond) {
    super(store);
    this.latency = latency;
    this.bytesPerSecond = bytesPerSecond;
  }

  @Override
  public PutObjectResponse putBlob(PutObjectRequest request, InputStream payload) {
    pause();
    throttle(request.contentLength());
    return super.putBlob(request, payload);
  }

  @Override
  public ResponseInputStream<GetObjectResponse> getBlob(GetObjectRequest request) {
    pause();
    ResponseInputStream<GetObjectResponse> object = super.getBlob(request);
    throttle(object.response().contentLength());
    return object;
  }

  @Override
  public DeleteObjectResponse removeBlob(DeleteObjectRequest request) {
    pause();
    return super.removeBlob(request);
  }

  @Override
  public DeleteObjectsResponse removeBlobs(DeleteObjectsRequest request) {
    pause();
    return delegate().removeBlobs(request);
  }

  @Override
  public ListObjectsV2Response list(ListObjectsV2Request request) {
    pause();
    return super.list(request);
  }

  private void throttle(@Nullable Long bytes) {
    if (bytesPerSecond > 0 && bytes != null) {
      long wait;
      synchronized (this) {
        long now = System.nanoTime();
        freeAt = Math.max(now, freeAt) + (long) (bytes * NANOS_PER_SECOND / bytesPerSecond);
        wait = freeAt - now;
      }
      pause(wait);
    }
  }

  private void pause() {
    pause(latency.toNanos());
  }

  private static void pause(long nanos) {
    try {
      TimeUnit.NANOSECONDS.sleep(nanos);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException("stopped while a request waited", e);
    }
  }
}
