package io.curvefs.runtime.auth;

import java.util.ArrayList;
import java.util.List;

/**
 * The content of a token file or variable.
 *
 * @param tokens the well-formed tokens, last line first
 * @param errors the location and cause of each malformed line; never its text, which may be secret
 */
record ParsedTokens(List<AccessToken> tokens, List<String> errors) {
  static ParsedTokens parse(String text, String location) {
    List<AccessToken> tokens = new ArrayList<>();
    List<String> errors = new ArrayList<>();
    // (?s): the line separators of Unicode must not end a comment
    List<String> words =
        text.lines().map(line -> line.replaceAll("(?s)#.*|[\"'\\s\u00a0]", "")).toList();
    for (int i = 0; i < words.size(); i++) {
      if (words.get(i).isEmpty()) {
        continue;
      }
      try {
        tokens.add(0, AccessToken.parse(words.get(i)));
      } catch (IllegalArgumentException e) {
        errors.add(
            "%s, line %d: invalid token (%s)".formatted(location, i + 1, cause(words.get(i), e)));
      }
    }
    return new ParsedTokens(List.copyOf(tokens), List.copyOf(errors));
  }

  private static String cause(String word, IllegalArgumentException failure) {
    int start = word.indexOf(AccessToken.PREFIX);
    if (start != word.lastIndexOf(AccessToken.PREFIX)) {
      return "the line has more than one token";
    }
    return start > 0 ? "other text precedes it" : String.valueOf(failure.getMessage());
  }
}
