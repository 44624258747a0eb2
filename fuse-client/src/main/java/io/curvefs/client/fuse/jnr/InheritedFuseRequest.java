package io.curvefs.client.fuse.jnr;

import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.TreeMap;
import java.util.function.LongFunction;

/**
 * A request that an earlier worker has read, and for whose reply the kernel still waits.
 *
 * @param length the length of the request; its record may be longer or shorter
 * @param descriptor the descriptor through which it must be answered
 */
record InheritedFuseRequest(long id, int length, int descriptor, StateRecord saved) {
  /** The offset of the id in struct fuse_in_header, which starts with the length. */
  private static final int UNIQUE = 8;

  /**
   * Returns the unanswered requests in the kernel's order, each once, and removes the other records
   * of requests.
   *
   * @param descriptorOf returns the descriptor of the request with this id, if it has no reply
   */
  static List<InheritedFuseRequest> recover(
      MountState state, LongFunction<OptionalInt> descriptorOf) {
    Map<Long, InheritedFuseRequest> requests = new TreeMap<>();
    // Complete copies take precedence.
    for (RecordKind kind : List.of(RecordKind.WAITING_REQUEST, RecordKind.RECEIVED_REQUEST)) {
      for (StateRecord saved : state.inherited(kind)) {
        ByteBuffer header = ByteBuffer.wrap(saved.bytes()).order(ByteOrder.nativeOrder());
        long id = header.getLong(UNIQUE);
        OptionalInt descriptor =
            requests.containsKey(id) ? OptionalInt.empty() : descriptorOf.apply(id);
        if (descriptor.isPresent()) {
          requests.put(
              id, new InheritedFuseRequest(id, header.getInt(0), descriptor.getAsInt(), saved));
        } else {
          saved.remove();
        }
      }
    }
    return List.copyOf(requests.values());
  }

  /** Whether the whole request was saved. The data of a longer write is not. */
  boolean isComplete() {
    return length <= saved.bytes().length;
  }
}
