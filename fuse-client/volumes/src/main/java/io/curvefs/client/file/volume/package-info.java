/**
 * Data of open files stored on volumes: buffers writes in memory, reserves space, and reads and
 * writes blocks in place. Works with inodes and blocks, not names. The metaservers decide block
 * ownership.
 */
@NullMarked
package io.curvefs.client.file.volume;

import org.jspecify.annotations.NullMarked;
