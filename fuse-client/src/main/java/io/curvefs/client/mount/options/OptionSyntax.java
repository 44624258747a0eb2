package io.curvefs.client.mount.options;

import io.curvefs.client.mount.options.DiskCacheOptions.CachePopulation;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.runtime.rpc.HostPort;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiFunction;

/**
 * The syntax of a mount option's value.
 *
 * @param placeholder the placeholder for the value in option lists; empty if the option takes no
 *     value
 * @param description explains the placeholder and its unit; empty if it is self-explanatory
 * @param parser converts the option's name and value text to the value; rejects invalid text with a
 *     message that names the option
 */
record OptionSyntax<T>(
    String placeholder, String description, BiFunction<String, String, T> parser) {
  static final OptionSyntax<Boolean> SWITCH = new OptionSyntax<>("", "", OptionSyntax::on);

  static final OptionSyntax<Long> SIZE =
      new OptionSyntax<>(
          "SIZE",
          "such as 500M, 100G or 2T, in powers of 1024; bytes if there is no unit",
          (name, text) -> ByteSize.parse(name, present(name, text)));

  static final OptionSyntax<Integer> COUNT =
      new OptionSyntax<>("N", "a whole number", OptionSyntax::count);

  static final OptionSyntax<Duration> SECONDS =
      new OptionSyntax<>("SECONDS", "such as 30 or 0.5", OptionSyntax::seconds);

  /** Whether a cache also stores written blocks. */
  static final OptionSyntax<Boolean> POPULATE =
      new OptionSyntax<>("read|all", "", OptionSyntax::all);

  static final OptionSyntax<CachePopulation> DISK_POPULATE =
      new OptionSyntax<>("MODE", "", OptionSyntax::population);

  static final OptionSyntax<String> TREE = new OptionSyntax<>("/PATH", "", OptionSyntax::present);

  static final OptionSyntax<String> NAME = new OptionSyntax<>("NAME", "", OptionSyntax::present);

  static final OptionSyntax<Path> FILE =
      new OptionSyntax<>(
          "FILE", "", (name, text) -> FileNameCodec.path(present(name, text)).toAbsolutePath());

  static final OptionSyntax<Path> DIRECTORY =
      new OptionSyntax<>("DIR", "", (name, text) -> directory(present(name, text)));

  static final OptionSyntax<List<Path>> DIRECTORIES =
      new OptionSyntax<>("DIR[:DIR...]", "", OptionSyntax::directories);

  static final OptionSyntax<MinFreeSpace> FREE_SPACE =
      new OptionSyntax<>(
          "N%|SIZE", "", (name, text) -> MinFreeSpace.parse(name, present(name, text)));

  static final OptionSyntax<HostPort> ADDRESS =
      new OptionSyntax<>("HOST:PORT", "", OptionSyntax::address);

  /** URLs contain colons, and commas separate the options. */
  static final OptionSyntax<List<String>> NAMES =
      new OptionSyntax<>(
          "A[+B...]",
          "",
          (name, text) ->
              text.equals("none") ? List.of() : List.of(present(name, text).split("[+]", -1)));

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

  private static Duration seconds(String name, String text) {
    try {
      double seconds = Double.parseDouble(text);
      if (seconds >= 0 && seconds <= 1e9) {
        return Duration.ofNanos((long) (seconds * 1e9));
      }
    } catch (NumberFormatException e) {
      // reported below
    }
    throw new IllegalArgumentException(
        "option " + name + "=" + text + " is not a number of seconds such as 1 or 0.5");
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

  private static CachePopulation population(String name, String text) {
    return switch (present(name, text)) {
      case "read" -> CachePopulation.READ;
      case "auto" -> CachePopulation.AUTO;
      case "all" -> CachePopulation.ALL;
      default ->
          throw new IllegalArgumentException(
              "option " + name + "=" + text + " is not 'read', 'auto' or 'all'");
    };
  }

  private static Path directory(String text) {
    return FileNameCodec.path(text).toAbsolutePath().normalize();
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
