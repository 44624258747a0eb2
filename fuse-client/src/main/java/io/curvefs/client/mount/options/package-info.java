/** Defines, parses, validates and documents the mount options. */
@NullMarked
package io.curvefs.client.mount.options;

import org.jspecify.annotations.NullMarked;
