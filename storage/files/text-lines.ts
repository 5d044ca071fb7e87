// Splits the text files of a log directory into lines. Operators may have opened and saved them.

/** Accepts what editors add: a byte order mark, other line endings, and white space at the end of a line or the file. */
export function linesOf(text: string): string[] {
  return text.trim().split(/[ \t]*(?:\r?\n|\r)/)
}
