// Reads the backslashes in a KAFKA_ variable. Kafka's images copy each variable into a properties file, so people write
// the continued lines and the escape sequences of that format. Other backslashes stay, although Java would drop them:
// in a password, a distinguished name or a pattern, the writer means them.
import { unescapedSequence } from '../../../protocol/properties.ts'

/** On Windows, the backslashes in these settings separate directories. */
const PATH_KEY = /\.(dirs?|location|file|url)$/
/** A line break continues the line only after an odd number of backslashes, so pairs are matched too. */
const CONTINUATION = /(\\\\)|\\(?:\r\n|\r|\n)[ \t\f]*/g
/** The placeholder of a config provider is matched as a whole, because it may contain a path. */
const ESCAPE = /\$\{[^}]*\}|\\(u[\da-fA-F]{4}|[tnrf\\"'=: #!$])/g
/** `password="a\"b"`: this backslash is for the JAAS parser, which would refuse the value without it. */
const QUOTE_IN_QUOTES = /=\s*"[^"\\]*\\"/

export function unescapedVariable(key: string, text: string): string {
  const joined = text.replace(CONTINUATION, '$1')
  if (PATH_KEY.test(key) || QUOTE_IN_QUOTES.test(joined)) return joined
  return joined.replace(ESCAPE, (whole, sequence: string | undefined) =>
    sequence === undefined ? whole : unescapedSequence(sequence)
  )
}
