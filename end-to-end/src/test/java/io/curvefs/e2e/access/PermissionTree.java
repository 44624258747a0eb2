package io.curvefs.e2e.access;

import java.util.List;
import java.util.regex.Pattern;

/**
 * A directory with a file and a subdirectory, all of {@link #OWNER} and {@link #GROUP}. Each entry
 * below it has a name that no other has, so a name in a command's output identifies its entry.
 */
record PermissionTree(String name, String topMode, String directoryMode, String fileMode) {
  static final int OWNER = 61001;
  static final int MEMBER = 61002;
  static final int STRANGER = 61003;
  static final int GROUP = 61000;

  /** Matches the names that a user may learn only by listing their directory. */
  static final Pattern ENTRY_NAME = Pattern.compile("[a-z]+-of-[a-z]+");

  /**
   * Everyone can read its top. An ACL opens its subdirectory to the stranger, not to the member.
   */
  static final PermissionTree MIXED = new PermissionTree("mixed", "775", "700", "664");

  static final PermissionTree TEAM = new PermissionTree("team", "770", "770", "660");
  static final List<PermissionTree> ALL =
      List.of(
          MIXED,
          TEAM,
          new PermissionTree("sticky", "1777", "1777", "640"),
          new PermissionTree("unlisted", "751", "754", "644"));

  String file() {
    return name + "/file-of-" + name;
  }

  String directory() {
    return name + "/directory-of-" + name;
  }

  String inner() {
    return directory() + "/inner-of-" + name;
  }

  /** A second file in the subdirectory, for root to delete. */
  String removed() {
    return directory() + "/removed-of-" + name;
  }

  /** Returns a script that creates all trees in its working directory. */
  static String creation() {
    StringBuilder script = new StringBuilder();
    ALL.forEach(tree -> script.append(tree.ownCreation()));
    return script
        + """
        ln %s %s/link-of-team
        setfacl -R -m u:%d:rX %s
        chown -R %d:%d .
        chmod 775 .
        """
            .formatted(MIXED.inner(), TEAM.directory(), STRANGER, MIXED.directory(), OWNER, GROUP);
  }

  private String ownCreation() {
    return """
    mkdir -m %s %s; mkdir -m %s %s; mkdir -m 777 scratch-%2$s
    for file in %s %s %s; do echo data > $file; chmod %s $file; done
    """
        .formatted(topMode, name, directoryMode, directory(), file(), inner(), removed(), fileMode);
  }
}
