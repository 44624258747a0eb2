// Runs at the start of the theme's search worker. Turns what people type into plain words, because in the theme's query language
// "-" excludes a word, and quotation marks require each one.
"use strict";
{
  const [SETUP, QUERY] = [0, 2]; // the theme's SearchMessageType
  // Words that people search for, and the manual's own.
  const SYNONYMS = [
    [/\brebalanc\w*/g, "balancing"],
    [/\bwarm(?:ing|ed|s)?[ -]up\b/g, "warmup"],
  ];

  const plain = (typed) =>
    SYNONYMS.reduce((query, [words, term]) => query.replace(words, term), typed.toLowerCase())
      .replace(/(^|\s)-[a-z] (?=\S)/g, " ") // as in '-o writeback'
      .replace(/--([a-z][\w-]*)/g, (_, flag) => " " + flag.replaceAll("-", "\u2011")) // as in search_index.py
      .replace(/[^\p{L}\p{N}_.\u2011]+|\.(?!\w)/gu, " ")
      .replace(/(?<=\S )\s*(?:a|an|as|at|be|by|do|for|in|is|it|no|not|of|on|or|the|to|up)(?= )/g, "") // would match as prefixes
      .trim();

  addEventListener("message", ({ data: message }) => {
    if (message.type === QUERY) {
      message.data = plain(message.data);
    } else if (message.type === SETUP) {
      // Lunr's own key for a node joins labels and ids, which is ambiguous for digits. Lunr then invents words, and a query
      // that matches one finds nothing.
      lunr.TokenSet.prototype.toString = function () {
        return this._str ?? [this.final, ...Object.keys(this.edges).sort().flatMap((label) => [label, this.edges[label].id])].join(" ");
      };
    }
  });
}
