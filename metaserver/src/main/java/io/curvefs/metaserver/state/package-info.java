/**
 * The meaning of the rows (inodes, dentries, chunks, xattrs, locks and reply slots) and the effects
 * that change them. Everything is a pure function of the rows and the log entry: no clocks,
 * threads, files, sockets or randomness.
 */
@NullMarked
package io.curvefs.metaserver.state;

import org.jspecify.annotations.NullMarked;
