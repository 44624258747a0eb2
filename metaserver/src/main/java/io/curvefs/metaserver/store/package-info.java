/**
 * Row storage in RocksDB: the key layout, a replica's store, and the overlay that a log entry
 * writes into. Does not interpret rows or depend on Raft.
 */
@NullMarked
package io.curvefs.metaserver.store;

import org.jspecify.annotations.NullMarked;
