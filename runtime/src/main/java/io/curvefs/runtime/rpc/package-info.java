/**
 * Requests and replies between processes, as length-framed protobuf over Netty. Defines the methods
 * and their message types, but does not interpret them.
 */
@NullMarked
package io.curvefs.runtime.rpc;

import org.jspecify.annotations.NullMarked;
