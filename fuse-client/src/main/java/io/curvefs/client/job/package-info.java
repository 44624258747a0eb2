/**
 * What all jobs of a mount share: scheduling, the caller's permissions and sets of visited inodes.
 * Independent of the kinds of jobs, of FUSE and of the command line.
 */
@NullMarked
package io.curvefs.client.job;

import org.jspecify.annotations.NullMarked;
