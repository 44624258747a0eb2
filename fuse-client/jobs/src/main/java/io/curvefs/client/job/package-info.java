/**
 * What all jobs of a mount share: scheduling, the budget of memory and threads, and sets of visited
 * inodes. Independent of the kinds of jobs, of FUSE and of the command line.
 */
@NullMarked
package io.curvefs.client.job;

import org.jspecify.annotations.NullMarked;
