/**
 * What all jobs of a mount share: scheduling, the budget of memory and threads, the caller's
 * permissions, sets of visited inodes, and the services that tree jobs use. Independent of the
 * kinds of jobs, of FUSE and of the command line.
 */
@NullMarked
package io.curvefs.client.job;

import org.jspecify.annotations.NullMarked;
