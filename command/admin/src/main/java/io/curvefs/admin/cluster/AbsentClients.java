package io.curvefs.admin.cluster;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.AbsentHolder;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.ReleaseHolder;
import io.curvefs.proto.Routing;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.RpcMethod;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;

/**
 * The clients of a file system that have lost their sessions, and for which removed files are kept.
 * Needs an admin token.
 */
public record AbsentClients(AdminClient client, Routing routing) {
  /** Returns them in the order of their sessions. */
  public List<AbsentHolder> list() throws IOException {
    Map<Integer, AbsentHolder> sums = new TreeMap<>();
    for (ParticipateReply reply :
        sendToAll(ParticipateRequest.newBuilder().setListAbsentHolders(fileSystem()))) {
      reply.getAbsentHoldersList().forEach(one -> sums.merge(one.getSession(), one, this::sum));
    }
    return List.copyOf(sums.values());
  }

  /** Lets the metaservers delete the removed files of a session. Repeatable. */
  public void release(int session) throws IOException {
    var unused =
        sendToAll(
            ParticipateRequest.newBuilder()
                .setReleaseHolder(
                    ReleaseHolder.newBuilder().setFileSystem(fileSystem()).setSession(session)));
  }

  private int fileSystem() {
    return routing.getFileSystem().getId();
  }

  private AbsentHolder sum(AbsentHolder one, AbsentHolder other) {
    return (one.getAbsence().getHost().isEmpty() ? other : one)
        .toBuilder()
            .setFiles(one.getFiles() + other.getFiles())
            .setBytes(one.getBytes() + other.getBytes())
            .build();
  }

  private List<ParticipateReply> sendToAll(ParticipateRequest.Builder request) throws IOException {
    Deadline deadline = Deadline.in(client.scheduler(), AdminClient.DEFAULT_TIMEOUT);
    List<CompletableFuture<ParticipateReply>> sent = new ArrayList<>();
    for (int group : new TreeSet<>(routing.getFileSystem().getPartitionGroupsList())) {
      sent.add(
          client
              .leaders()
              .call(
                  new RaftGroupId(group),
                  RpcMethod.PARTICIPATE,
                  request.setGroup(group).build(),
                  ParticipateReply.class,
                  deadline));
    }
    List<ParticipateReply> replies = new ArrayList<>();
    for (CompletableFuture<ParticipateReply> reply : sent) {
      replies.add(AdminClient.await(reply));
    }
    return replies;
  }
}
