/**
 * This server's replica of one data group, and its leader's in-memory state: unallocated IDs, open
 * inodes and in-flight transactions. Independent of request handling and networking.
 */
@NullMarked
package io.curvefs.metaserver.group;

import org.jspecify.annotations.NullMarked;
