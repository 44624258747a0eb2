package io.curvefs.client.mount;

import io.curvefs.client.control.MountTable;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.id.InodeId;
import io.curvefs.proto.WritebackMode;
import java.io.IOException;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * What the first worker of a mount has settled with the kernel, and no successor can change.
 *
 * @param entry the mount table's entry when it was mounted
 * @param fileSystem the UUID of the file system
 * @param root the directory that is mounted, which may have been renamed since
 * @param localLocks whether the kernel handles file locks, for whatever reason
 * @param options the values of the fixed options by name
 */
record MountIdentity(
    MountTable.MountEntry entry,
    String fileSystem,
    InodeId root,
    boolean localLocks,
    Map<String, String> options) {
  private static final String OPTION = "option.";
  private static final String FLAGS = "flags";
  private static final String WRITEBACK = "writeback";
  private static final String WRITEBACK_DIR = "writeback_dir";

  /** Stored only if it is on, so that it is off in the identities of earlier versions. */
  private static final String IDMAP = "idmap";

  static Map<String, String> fixedOptions(MountOptions options) {
    boolean writeback = options.writeback().enabled();
    Map<String, String> fixed = new TreeMap<>();
    fixed.put("ro", onOrOff(options.readOnly()));
    fixed.put("subdir", options.subDirectory());
    fixed.put("allow_other", onOrOff(options.allowOther()));
    fixed.put("local_locks", onOrOff(options.localLocks()));
    fixed.put("noacl", onOrOff(!options.acls()));
    fixed.put("no_open", onOrOff(options.noOpen()));
    fixed.put("passthrough", onOrOff(options.passthrough()));
    fixed.put("noleases", onOrOff(!options.meta().leases())); // it is stored with the session
    fixed.put("norestart", onOrOff(!options.restarts()));
    boolean isOptIn = options.writeback().mode() == WritebackMode.WRITEBACK_OPT_IN;
    fixed.put(WRITEBACK, isOptIn ? "allow_writeback" : onOrOff(writeback));
    fixed.put(WRITEBACK_DIR, writeback ? FileNameCodec.of(options.writeback().directory()) : "");
    fixed.put(FLAGS, String.join(",", new TreeSet<>(options.passed())));
    if (options.idmap()) {
      fixed.put(IDMAP, onOrOff(true));
    }
    return fixed;
  }

  private static String onOrOff(boolean isOn) {
    return isOn ? "on" : "off";
  }

  /** Whether a successor adds {@code allow_writeback} to a mount without write-back. */
  boolean gainsJournal(MountOptions successor) {
    return onOrOff(false).equals(options.get(WRITEBACK))
        && successor.writeback().mode() == WritebackMode.WRITEBACK_OPT_IN;
  }

  /** Checks that a successor's options leave the fixed ones as they are, or only add a journal. */
  void requireSameOptions(MountOptions successor) throws IOException {
    Map<String, String> fixed = fixedOptions(successor);
    fixed.putIfAbsent(IDMAP, onOrOff(false));
    if (gainsJournal(successor)) {
      fixed.remove(WRITEBACK);
      fixed.remove(WRITEBACK_DIR);
    }
    for (Map.Entry<String, String> wanted : fixed.entrySet()) {
      String name = wanted.getKey();
      String current =
          options.getOrDefault(name, name.equals(IDMAP) ? onOrOff(false) : wanted.getValue());
      if (!current.equals(wanted.getValue())) {
        throw new IOException(
            name.equals(FLAGS)
                ? "the flags '%s' cannot change to '%s' in an upgrade: use 'mount -o remount'"
                    .formatted(current, wanted.getValue())
                : "option %s cannot change from %s to %s while mounted: unmount and mount again"
                    .formatted(name, current, wanted.getValue()));
      }
    }
  }

  /** Checks that a successor has connected to the mounted file system. */
  void requireFileSystem(String uuid) throws IOException {
    if (!uuid.equals(fileSystem)) {
      throw new IOException(
          "%s is a mount of another file system, %s (%s)"
              .formatted(entry.point(), entry.source(), fileSystem));
    }
  }

  /** Returns fields of the form "name=value", each ended by a NUL. */
  String encode() {
    Map<String, String> fields = new TreeMap<>();
    fields.put("point", FileNameCodec.of(entry.point()));
    fields.put("type", entry.type());
    fields.put("source", entry.source());
    fields.put("device", entry.device());
    fields.put("uuid", fileSystem);
    fields.put("root", Long.toString(root.value()));
    fields.put("local_locks", Boolean.toString(localLocks));
    options.forEach((name, value) -> fields.put(OPTION + name, value));
    return fields.entrySet().stream()
        .map(field -> field.getKey() + "=" + field.getValue() + "\0")
        .collect(Collectors.joining());
  }

  /** Reverses {@link #encode}, ignoring unknown fields. */
  static MountIdentity decode(String text) {
    Map<String, String> fields = new TreeMap<>();
    Map<String, String> options = new TreeMap<>();
    for (String field : text.split("\0", -1)) {
      int equals = field.indexOf('=');
      if (field.startsWith(OPTION)) {
        options.put(field.substring(OPTION.length(), equals), field.substring(equals + 1));
      } else if (equals > 0) {
        fields.put(field.substring(0, equals), field.substring(equals + 1));
      }
    }
    return new MountIdentity(
        new MountTable.MountEntry(
            FileNameCodec.path(field(fields, "point")),
            field(fields, "type"),
            field(fields, "source"),
            field(fields, "device"),
            "/"),
        field(fields, "uuid"),
        new InodeId(Long.parseLong(field(fields, "root"))),
        Boolean.parseBoolean(field(fields, "local_locks")),
        options);
  }

  private static String field(Map<String, String> fields, String name) {
    return Objects.requireNonNull(fields.get(name), name);
  }
}
