package io.curvefs.client.file.volume;

import io.curvefs.client.file.PageChecksums;

/**
 * What is known of a mapped block that was written back without its copy.
 *
 * @param checksum that of the served data, or {@link PageChecksums#UNKNOWN}
 * @param version the served data includes all changes of other mounts up to this data version
 */
record UncopiedBlock(int checksum, long version) {}
