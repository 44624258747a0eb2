package io.curvefs.client.file;

import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;

/**
 * The attributes of a file that may have uncommitted data, without access to the data. Thread-safe.
 */
public interface FileAttributeView {
  InodeId inode();

  /**
   * Returns the attributes as this mount sees them. The uncommitted state is captured before the
   * committed attributes are fetched, so a concurrent commit appears in at least one of the two.
   * Uncommitted appends count on top of the committed length.
   */
  Attributes withUncommitted(AttributeSource committed) throws ErrorCodeException;

  @FunctionalInterface
  interface AttributeSource {
    Attributes get() throws ErrorCodeException;
  }
}
