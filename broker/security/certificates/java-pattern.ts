// Converts a Java regular expression to a JavaScript regular expression. A construct that JavaScript lacks or reads
// differently is refused, so that a pattern never silently behaves differently than in Java. re2js is not used, because
// it has no lookahead.

const POSIX_CLASSES: Readonly<Record<string, string>> = {
  Lower: 'a-z',
  Upper: 'A-Z',
  Alpha: 'a-zA-Z',
  Digit: '0-9',
  Alnum: 'a-zA-Z0-9',
  XDigit: '0-9a-fA-F',
  ASCII: '\\x00-\\x7f',
  Punct: '!-\\/:-@\\[-`\\{-~',
  Graph: '!-~',
  Print: ' -~',
  Blank: ' \\t',
  Space: ' \\t-\\r'
}
const ANCHORS: Readonly<Record<string, string>> = { '\\A': '^', '\\z': '$', '\\Z': '$' }
/** Quoted text, a named class, another escape, a number of repetitions, the intersection of
 *  classes, the start of a class, or one character. */
const TOKEN = /\\Q.*?(?:\\E|$)|\\[pP]\{\w+\}|\\.|\{\d+,?\d*\}|&&|\[\^?\]?|./gs
const LEADING_FLAGS = /^(\^?)\(\?([is]+)\)/
const LINE_ENDS = '\\n\\r\\x85\\u2028\\u2029'

/** Throws a SyntaxError for a pattern that is invalid or cannot be converted. */
export function javaPattern(pattern: string): RegExp {
  const flags = LEADING_FLAGS.exec(pattern)?.[2] ?? ''
  const tokens: readonly string[] = pattern.replace(LEADING_FLAGS, '$1').match(TOKEN) ?? []
  let source = ''
  let isInClass = false
  for (const [index, token] of tokens.entries()) {
    if (token.startsWith('\\')) source += convertEscape(token, isInClass)
    else if (isInClass) {
      if (token.startsWith('[') || token === '&&') throw new SyntaxError('nested character classes are not supported')
      // In Java, a hyphen after a class such as \w is an ordinary character.
      source += token === '-' && /^\\[dwsp]/i.test(tokens[index - 1] ?? '') ? '\\-' : token
      isInClass = token !== ']'
    } else if (token === '.') source += flags.includes('s') ? '[^]' : `[^${LINE_ENDS}]`
    else {
      source += token === '}' ? '\\}' : token.replace(']', '\\]')
      isInClass = token.startsWith('[')
    }
  }
  // With the flag u, an unknown escape is an error.
  const strict = new RegExp(source, 'u')
  if (!flags.includes('i')) return strict
  // The flag u is dropped for a case-insensitive pattern: with both u and i, the Kelvin sign would match the letter k,
  // unlike in Java. Unicode classes need the flag u, so they are refused in a case-insensitive pattern.
  if (/\\p\{/i.test(source)) throw new SyntaxError('(?i) is not supported together with a Unicode class')
  return new RegExp(source, 'i')
}

function convertEscape(token: string, isInClass: boolean): string {
  if (token.startsWith('\\Q')) return literal(token.slice(2).replace(/\\E$/, ''))
  if (/^\\[^a-zA-Z\d]$/.test(token)) return literal(token.slice(1))
  if (token === '\\v') throw new SyntaxError('\\v is not supported')
  const name = /^\\s$/i.test(token) ? 'Space' : token.slice(3, -1)
  if (!/^\\[sp]/i.test(token) || !Object.hasOwn(POSIX_CLASSES, name))
    return isInClass ? token : (ANCHORS[token] ?? token)
  const isNegated = /^\\[SP]/.test(token)
  if (!isInClass) return `[${isNegated ? '^' : ''}${POSIX_CLASSES[name]}]`
  if (token === '\\S') return '\\S\\x80-\\uffff'
  if (isNegated) throw new SyntaxError(`${token} is not supported in a class`)
  return POSIX_CLASSES[name]!
}

function literal(text: string): string {
  return text.replace(/./gs, character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
