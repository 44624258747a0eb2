/** Read-only queries of metadata and objects that need no session. */
@NullMarked
package io.curvefs.admin.inspect;

import org.jspecify.annotations.NullMarked;
