package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.EndWriteIntents;
import io.curvefs.proto.FenceProgress;
import io.curvefs.proto.GetHeldSpace;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.WriterHold;
import io.curvefs.runtime.rpc.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Predicate;

/** Lists and releases the space that write intents hold. Thread-safe. */
public final class HeldSpaceClient {

  /** For requests that are repeated later anyway. */
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  private final MetaClient meta;

  public HeldSpaceClient(MetaClient meta) {
    this.meta = meta;
  }

  void end(int group, EndWriteIntents end) throws ErrorCodeException {
    meta.space().endIntents(new RaftGroupId(group), end, Deadline.in(meta.scheduler(), TIMEOUT));
  }

  /** Returns the space that is held, by host. */
  public List<HostHold> list() throws ErrorCodeException {
    return summarize(holds("").values().stream().flatMap(List::stream).toList());
  }

  /** Releases the space of a host none of whose writes can arrive any more, and returns it. */
  @CanIgnoreReturnValue
  public List<HostHold> fence(String host) throws ErrorCodeException {
    return release("", hold -> hold.getHost().getName().equalsIgnoreCase(host));
  }

  /** Returns what keeps a {@link #fence} from being in force, by Raft group. */
  public Map<Integer, FenceProgress> fenceProgress(String host) throws ErrorCodeException {
    return ask(GetHeldSpace.newBuilder().setFencedHost(host), ReadReply::getFenceProgress);
  }

  /** Releases the space of this host's earlier boots, and returns it. */
  List<HostHold> releaseEarlierBoots(HostIdentity self) throws ErrorCodeException {
    if (self.machine().isEmpty()) {
      return List.of(); // a request without one lists the holds of all machines
    }
    return release(
        self.machine(),
        hold ->
            !hold.getHasSession()
                && hold.getHost().getName().equals(meta.host())
                && !hold.getHost().getBoot().equals(self.boot()));
  }

  private List<HostHold> release(String machine, Predicate<WriterHold> isOver)
      throws ErrorCodeException {
    List<WriterHold> released = new ArrayList<>();
    for (Map.Entry<Integer, List<WriterHold>> group : holds(machine).entrySet()) {
      for (WriterHold hold : group.getValue()) {
        if (isOver.test(hold)) {
          end(
              group.getKey(),
              EndWriteIntents.newBuilder()
                  .setWriter(hold.getWriter())
                  .addAllSerials(hold.getSerialsList())
                  .build());
          released.add(hold);
        }
      }
    }
    return summarize(released);
  }

  private Map<Integer, List<WriterHold>> holds(String machine) throws ErrorCodeException {
    return ask(GetHeldSpace.newBuilder().setMachine(machine), ReadReply::getWriterHoldsList);
  }

  private <T> Map<Integer, T> ask(GetHeldSpace.Builder query, Function<ReadReply, T> part)
      throws ErrorCodeException {
    Map<Integer, T> byGroup = new TreeMap<>();
    for (RaftGroupId group : meta.groups()) {
      ReadRequest.Builder request = ReadRequest.newBuilder().setGetHeldSpace(query);
      CompletableFuture<ReadReply> reply =
          meta.reads().send(group, request, 0, Deadline.in(meta.scheduler(), TIMEOUT));
      byGroup.put(group.value(), part.apply(RpcFutures.await(meta.scheduler(), reply)));
    }
    return byGroup;
  }

  private List<HostHold> summarize(List<WriterHold> holds) {
    return HostHold.of(meta.fileSystem().getName(), holds);
  }
}
