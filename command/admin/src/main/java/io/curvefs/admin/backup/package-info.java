/** Views and files for backups of metadata. */
@NullMarked
package io.curvefs.admin.backup;

import org.jspecify.annotations.NullMarked;
