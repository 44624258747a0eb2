package io.curvefs.client.meta.session;

import java.io.IOException;

/**
 * Work that chooses its Raft groups from the current routing, and that may be run again from its
 * start. See {@link MetaClient#retryAfterSplit}.
 */
@FunctionalInterface
public interface RoutedCall<T, E extends IOException> {
  T run() throws E;
}
