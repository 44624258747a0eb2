package io.curvefs.runtime.simulation;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.MessageLite;
import com.google.protobuf.MessageOrBuilder;
import com.google.protobuf.TextFormat;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.ErrorReply;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.zip.CRC32C;

/** Sends a simulated process's requests, and fails them as the TCP transport does. */
final class SimulatedTransport implements RpcTransport {
  private static final long REPLY_GRACE_NANOS = 50_000_000;
  private static final long REFUSAL_NANOS = 500_000;
  private static final int TRACED_CHARACTERS_MAX = 1500;

  final int protocol;

  private final SimulatedNetwork network;
  private final SimulatedProcess process;
  private final Simulation simulation;
  private final Set<Call> calls = new LinkedHashSet<>();
  private long callCount;
  private boolean isClosed;

  SimulatedTransport(SimulatedNetwork network, SimulatedProcess process, int protocol) {
    this.protocol = protocol;
    this.network = network;
    this.process = process;
    this.simulation = process.simulation();
  }

  @Override
  public Scheduler scheduler() {
    return process;
  }

  @Override
  public <T extends MessageLite> CompletableFuture<T> call(
      HostPort address,
      RpcMethod method,
      MessageLite request,
      Class<T> replyType,
      Duration timeout) {
    if (isClosed) {
      throw new IllegalStateException("closed");
    }
    CompletableFuture<MessageLite> reply = new CompletableFuture<>();
    SimulatedListener server = network.listener(address);
    if (timeout.toMillis() <= 0) {
      fail(reply, ErrorCode.UNREACHABLE, "timed out before the request could be sent");
    } else if (server == null) {
      process.startAfter(
          REFUSAL_NANOS,
          () -> fail(reply, ErrorCode.UNREACHABLE, "cannot connect to a metaserver at " + address));
    } else {
      new Call(server, reply, timeout).send(method, request, timeout);
    }
    return reply.thenApply(replyType::cast);
  }

  @Override
  public void close() {
    isClosed = true;
    List.copyOf(calls).forEach(call -> call.abort("the connection was closed"));
  }

  private static void fail(CompletableFuture<?> reply, ErrorCode code, String detail) {
    fail(reply, new ErrorCodeException(code, detail));
  }

  private static void fail(CompletableFuture<?> reply, Exception cause) {
    reply.completeExceptionally(new StacklessWrapper(cause));
  }

  /** Spares dependent stages the stack trace of their own wrapper. */
  private static final class StacklessWrapper extends CompletionException {
    StacklessWrapper(Exception cause) {
      super(cause);
    }

    @Override
    public synchronized Throwable fillInStackTrace() {
      return this;
    }
  }

  /** Returns what the receiver parses, and adds the bytes to the trace's hash. */
  private MessageLite overWire(MessageLite message) {
    byte[] bytes = message.toByteArray();
    CRC32C checksum = new CRC32C();
    checksum.update(bytes);
    simulation.hash(checksum.getValue());
    try {
      return message.getParserForType().parseFrom(bytes);
    } catch (InvalidProtocolBufferException e) {
      simulation.fail(e);
      return message;
    }
  }

  private static String describe(MessageLite message) {
    String text = TextFormat.shortDebugString((MessageOrBuilder) message);
    return text.length() <= TRACED_CHARACTERS_MAX
        ? text
        : text.substring(0, TRACED_CHARACTERS_MAX) + "...";
  }

  private final class Call {
    private final long id = ++callCount;
    private final SimulatedListener server;
    private final CompletableFuture<MessageLite> reply;
    private final Event timer;
    private final Runnable reset;

    Call(SimulatedListener server, CompletableFuture<MessageLite> reply, Duration timeout) {
      this.server = server;
      this.reply = reply;
      timer = process.startAfter(timeout.toNanos() + REPLY_GRACE_NANOS, () -> abort("timed out"));
      reset = () -> network.send(server.process, process, () -> abort("the connection was lost"));
    }

    void send(RpcMethod method, MessageLite request, Duration timeout) {
      calls.add(this);
      server.resets.add(reset);
      MessageLite sent = overWire(request);
      simulation.trace(() -> this + " to " + server.process + " " + method + " " + describe(sent));
      network.sendRequest(
          process,
          server.process,
          () -> server.receive(SimulatedTransport.this, method, sent, timeout, this::respond));
    }

    private void respond(MessageLite response) {
      MessageLite sent = overWire(response);
      simulation.trace(
          () -> this + (sent instanceof ErrorReply ? " refused " : " reply ") + describe(sent));
      network.send(server.process, process, () -> receive(sent));
    }

    private void receive(MessageLite response) {
      if (!end()) {
        return;
      }
      if (response instanceof ErrorReply refusal) {
        fail(reply, RpcErrors.toException(refusal));
      } else {
        reply.complete(response);
      }
    }

    void abort(String why) {
      if (end()) {
        simulation.trace(() -> this + " " + why);
        fail(reply, ErrorCode.TIMED_OUT, "request to " + server.process + ": " + why);
      }
    }

    private boolean end() {
      timer.cancel();
      server.resets.remove(reset);
      return calls.remove(this);
    }

    @Override
    public String toString() {
      return process + "#" + id;
    }
  }
}
