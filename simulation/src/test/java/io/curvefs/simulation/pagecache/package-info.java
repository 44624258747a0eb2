/**
 * A model of Linux's page cache for FUSE, and the workloads that use files through it. {@code
 * PageCacheContract} holds the model against real kernels.
 */
package io.curvefs.simulation.pagecache;
