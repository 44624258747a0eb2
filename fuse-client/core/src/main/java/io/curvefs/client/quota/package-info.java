/**
 * Enforces quotas on what one client creates and writes. Independent of the VFS, so that tree jobs
 * can run without a mount.
 */
@NullMarked
package io.curvefs.client.quota;

import org.jspecify.annotations.NullMarked;
