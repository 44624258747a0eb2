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
  private static final int WRAPPED_LINES_MAX = 32;

  static ParsedTokens parse(String text, String location) {
    List<AccessToken> tokens = new ArrayList<>();
    List<String> errors = new ArrayList<>();
    // (?s): the byte 0x85, which occurs in UTF-8 characters, must not end a comment
    List<String> words =
        text.lines().map(line -> line.replaceAll("(?s)#.*|[\"'\\s\u00c2\u00a0]", "")).toList();
    for (int i = 0; i < words.size(); i++) {
      if (words.get(i).isEmpty()) {
        continue;
      }
      try {
        tokens.add(0, AccessToken.parse(words.get(i)));
      } catch (IllegalArgumentException e) {
        int lines = wrappedLines(words, i);
        String cause =
            lines > 1 ? "it is wrapped over " + lines + " lines" : cause(words.get(i), e);
        errors.add("%s, line %d: invalid token (%s)".formatted(location, i + 1, cause));
        i += lines - 1;
      }
    }
    return new ParsedTokens(List.copyOf(tokens), List.copyOf(errors));
  }

  /** Returns how many lines form a token when they are joined, or 1 if joining does not help. */
  private static int wrappedLines(List<String> words, int first) {
    StringBuilder joined = new StringBuilder(words.get(first));
    int end = Math.min(words.size(), first + WRAPPED_LINES_MAX);
    for (int i = first + 1; i < end && words.get(first).startsWith(AccessToken.PREFIX); i++) {
      try {
        AccessToken.parse(joined.append(words.get(i)).toString());
        return i - first + 1;
      } catch (IllegalArgumentException e) {
        // the token may continue on the next line
      }
    }
    return 1;
  }

  private static String cause(String word, IllegalArgumentException failure) {
    int start = word.indexOf(AccessToken.PREFIX);
    if (start != word.lastIndexOf(AccessToken.PREFIX)) {
      return "the line has more than one token";
    }
    return start > 0 ? "other text precedes it" : String.valueOf(failure.getMessage());
  }
}
