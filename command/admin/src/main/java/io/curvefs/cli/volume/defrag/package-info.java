/**
 * Defragments a file system on volumes: walks its tree, measures fragmentation, and reports the
 * outcome for each fragmented file. Blocks are moved by {@link
 * io.curvefs.client.file.volume.VolumeDefragmenter}. Depends on neither FUSE nor the commands.
 */
@NullMarked
package io.curvefs.cli.volume.defrag;

import org.jspecify.annotations.NullMarked;
