package io.curvefs.client.mount;

import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.RawText;
import io.curvefs.client.text.Seconds;
import io.curvefs.rpc.HostPort;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiFunction;

/**
 * The syntax of a mount option's value.
 *
 * @param sign the placeholder for the value in option lists; empty if the option takes no value
 * @param meaning explains the placeholder and its unit; empty if it is self-explanatory
 * @param parser converts the option's name and value text to the value; rejects invalid text with a
 *     message that names the option
 */
record OptionForm<T>(String sign, String meaning, BiFunction<String, String, T> parser) {
  static final OptionForm<Boolean> SWITCH = new OptionForm<>("", "", OptionForm::on);

  static final OptionForm<Long> SIZE =
      new OptionForm<>(
          "SIZE",
          "such as 500M, 100G or 2T, in powers of 1024; bytes if there is no unit",
          (name, text) -> ByteSize.parse(name, present(name, text)));

  static final OptionForm<Integer> COUNT =
      new OptionForm<>("N", "a whole number", OptionForm::count);

  static final OptionForm<Duration> SECONDS =
      new OptionForm<>("SECONDS", "such as 30 or 0.5", Seconds::parse);

  /** Whether a cache also stores written blocks. */
  static final OptionForm<Boolean> POPULATE = new OptionForm<>("read|all", "", OptionForm::all);

  static final OptionForm<String> TREE = new OptionForm<>("/PATH", "", OptionForm::present);

  static final OptionForm<Path> FILE =
      new OptionForm<>(
          "FILE", "", (name, text) -> RawText.path(present(name, text)).toAbsolutePath());

  static final OptionForm<Path> DIRECTORY =
      new OptionForm<>("DIR", "", (name, text) -> directory(present(name, text)));

  static final OptionForm<List<Path>> DIRECTORIES =
      new OptionForm<>("DIR[:DIR...]", "", OptionForm::directories);

  static final OptionForm<KeptFree> FREE_SPACE =
      new OptionForm<>("N%|SIZE", "", (name, text) -> KeptFree.parse(name, present(name, text)));

  static final OptionForm<HostPort> ADDRESS =
      new OptionForm<>("HOST:PORT", "", OptionForm::address);

  private static String present(String name, String text) {
    if (text.isEmpty()) {
      throw new IllegalArgumentException("option " + name + " needs a value: " + name + "=...");
    }
    return text;
  }

  private static boolean on(String name, String text) {
    if (!text.isEmpty()) {
      throw new IllegalArgumentException(
          "option " + name + " takes no value: specify only its name, or omit it");
    }
    return true;
  }

  private static int count(String name, String text) {
    try {
      return Integer.parseInt(present(name, text));
    } catch (NumberFormatException e) {
      throw new IllegalArgumentException("option " + name + "=" + text + " is not a number", e);
    }
  }

  private static boolean all(String name, String text) {
    return switch (present(name, text)) {
      case "all" -> true;
      case "read" -> false;
      default ->
          throw new IllegalArgumentException(
              "option " + name + "=" + text + " is neither 'read' nor 'all'");
    };
  }

  private static Path directory(String text) {
    return RawText.path(text).toAbsolutePath().normalize();
  }

  private static List<Path> directories(String name, String text) {
    List<Path> directories = new ArrayList<>();
    for (String directory : present(name, text).split(":", -1)) {
      if (directory.isEmpty()) {
        throw new IllegalArgumentException(
            "option " + name + "=" + text + " has an empty directory name: use DIR or DIR:DIR:...");
      }
      directories.add(directory(directory));
    }
    return directories;
  }

  private static HostPort address(String name, String text) {
    try {
      return HostPort.parse(present(name, text));
    } catch (IllegalArgumentException e) {
      throw new IllegalArgumentException("option " + name + ": " + e.getMessage(), e);
    }
  }
}
