package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.client.control.TreeProtocol;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJson;
import io.curvefs.client.control.warmup.WarmupSubtree;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.io.InputStream;
import org.jspecify.annotations.Nullable;

/**
 * The tree job that receives a warmup's request and paths, and queues it.
 *
 * @param directory the directory to which the warmup is confined; null for the whole mount
 * @param pid of the command; 0 if the mount cannot see it
 */
public record WarmupSubmitJob(WarmupOwner owner, @Nullable InodeId directory, int pid) {
  private static final int REQUEST_BYTES_MAX = 32 << 10;
  private static final int PIECE_BYTES = 32 << 10;

  public void run(TreeJobContext job, WarmupJobs warmups) throws IOException {
    InputStream input = job.input();
    WarmupJobRequest request = confine(readRequest(input).withResolvedThreads());
    try (WarmupJobs.Upload list = warmups.newUpload(owner, pid)) {
      byte[] piece = new byte[PIECE_BYTES];
      for (int count = 0; count >= 0; count = input.read(piece)) {
        list.append(ByteString.copyFrom(piece, 0, count));
      }
      job.count(TreeProtocol.WARMUP_NUMBER, warmups.add(request, list, null));
    }
  }

  private static WarmupJobRequest readRequest(InputStream input) throws IOException {
    ByteString.Output json = ByteString.newOutput();
    for (int next = input.read(); next != 0; next = input.read()) {
      if (next < 0 || json.size() == REQUEST_BYTES_MAX) {
        throw new ErrorCodeException(ErrorCode.EINVAL);
      }
      json.write(next);
    }
    return WarmupJson.parseRequest(json.toByteString());
  }

  private WarmupJobRequest confine(WarmupJobRequest request) throws IOException {
    boolean affectsOthers =
        switch (request.kind()) {
          case ADD -> request.pin();
          case CHECK -> false;
          case EVICT, UNPIN -> true;
        };
    if (affectsOthers && !owner.mayPin()) {
      throw new IOException(
          "permission denied: --pin, unpin and evict require write access to the root directory"
              + " of the whole mount");
    }
    if (directory == null) {
      return request.withSubtree(null);
    }
    WarmupSubtree subtree = request.subtree();
    if (subtree == null) {
      throw new IOException("a request to a subdirectory must name its mount point");
    }
    return request.withSubtree(new WarmupSubtree(directory.value(), subtree.mountPoint()));
  }
}
