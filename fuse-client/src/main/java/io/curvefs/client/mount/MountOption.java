package io.curvefs.client.mount;

import java.util.Map;

/**
 * A mount option: all that the parser, the help, {@code mount.curvefs} and the docs say of it.
 *
 * @param name what stands before the {@code =}
 * @param form of its value
 * @param standard what holds where it is not given: a value as it would be written, or words where
 *     that depends on the mount
 * @param least smallest value that is taken; empty: any that has the form
 * @param help what it does, in one line of any length
 */
record MountOption<T>(String name, OptionForm<T> form, String standard, String least, String help) {

  /** As it is written: {@code cache_size=SIZE}. */
  String usage() {
    return form.sign().isEmpty() ? name : name + "=" + form.sign();
  }

  boolean isIn(Map<String, String> given) {
    return given.containsKey(name);
  }

  /**
   * The value that was given, or the standard one.
   *
   * @param given texts of values by the names of options
   * @throws IllegalArgumentException naming this option
   */
  T in(Map<String, String> given) {
    return in(given, standard);
  }

  /** As {@link #in(Map)}, for an option whose standard value depends on the mount. */
  T in(Map<String, String> given, String otherwise) {
    return parse(given.getOrDefault(name, otherwise));
  }

  T leastValue() {
    return parse(least);
  }

  private T parse(String text) {
    return form.parser().apply(name, text);
  }
}
