package io.curvefs.client.mount.options;

import java.util.Map;

/**
 * The definition of a mount option, shared by the parser, the help, {@code mount.curvefs} and the
 * docs.
 *
 * @param name the text before the {@code =}
 * @param form the syntax of the value
 * @param defaultText the default, in option syntax, or a description if it depends on the mount
 * @param minimumText the smallest accepted value; empty if there is no minimum
 * @param help a one-line description of any length
 */
record MountOptionDefinition<T>(
    String name, OptionSyntax<T> form, String defaultText, String minimumText, String help) {

  /** Returns the usage syntax, such as {@code cache_size=SIZE}. */
  String usage() {
    return form.placeholder().isEmpty() ? name : name + "=" + form.placeholder();
  }

  boolean isSetIn(Map<String, String> given) {
    return given.containsKey(name);
  }

  /**
   * Returns the given value, or the default.
   *
   * @param given unparsed values by option name
   * @throws IllegalArgumentException if the value is invalid; the message names this option
   */
  T valueIn(Map<String, String> given) {
    return valueIn(given, defaultText);
  }

  /** Like {@link #valueIn(Map)}, for an option whose default depends on the mount. */
  T valueIn(Map<String, String> given, String otherwise) {
    return parse(given.getOrDefault(name, otherwise));
  }

  T minimumValue() {
    return parse(minimumText);
  }

  private T parse(String text) {
    return form.parser().apply(name, text);
  }
}
