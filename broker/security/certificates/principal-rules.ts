// The setting ssl.principal.mapping.rules (KIP-371): makes a user name from the subject of a client's certificate, as
// Kafka's SslPrincipalMapper does. The first rule whose pattern matches the whole subject is applied.
import { MoldauError } from '../../../protocol/failure.ts'
import { javaPattern } from './java-pattern.ts'

/** Returns null if no rule matches. The client must then be refused. */
export type PrincipalRules = (distinguishedName: string) => string | null

/** A piece of a replacement: fixed text, or a group of the match. */
type Piece = (match: RegExpExecArray) => string

const PART = String.raw`(?:[^/\\]|\\.)*`
const RULE = new RegExp(`^(?:DEFAULT|RULE:(${PART})/(${PART})/([LU]?))\\s*(?=,|$)`)
const SEPARATORS = /^[\s,]+/

/** Throws ERR_CONFIG for a rule that cannot be used. */
export function parsePrincipalRules(text: string): PrincipalRules {
  const rules: PrincipalRules[] = []
  let rest = text.replace(SEPARATORS, '')
  while (rest !== '') {
    const [rule, pattern, replacement = '', letterCase = ''] = RULE.exec(rest) ?? []
    if (rule === undefined)
      throw invalid(rest, 'write DEFAULT or RULE:pattern/replacement/, optionally followed by L or U')
    try {
      rules.push(pattern === undefined ? name => name : ruleOf(javaPattern(pattern), replacement, letterCase))
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error
      throw invalid(rule, error.message.replace(/^Invalid regular expression.*: /s, 'invalid or unsupported pattern: '))
    }
    rest = rest.slice(rule.length).replace(SEPARATORS, '')
  }
  return name => rules.reduce<string | null>((found, rule) => found ?? rule(name), null)
}

function invalid(rule: string, reason: string): MoldauError {
  return new MoldauError('ERR_CONFIG', `ssl.principal.mapping.rules: '${rule.replace(/\s+/g, ' ')}': ${reason}`)
}

function ruleOf({ source, flags }: RegExp, replacement: string, letterCase: string): PrincipalRules {
  const whole = new RegExp(`^(?:${source})$`, flags)
  const everywhere = new RegExp(source, `${flags}g`)
  // Find out which groups the pattern has. With an empty alternative added, the pattern always matches, and the match
  // lists all groups.
  const groups = new RegExp(`|${source}`, flags).exec('') as RegExpExecArray
  const pieces = (replacement.match(/\\.|\$\d+|\$\{\w+\}|./gs) ?? []).map(token => pieceOf(token, groups))
  return name => {
    if (!whole.test(name)) return null
    // Like Kafka, replace every match in the subject. For a pattern without ^ and $, these matches may differ from the
    // match of the whole subject.
    let result = ''
    let end = 0
    for (const match of name.matchAll(everywhere)) {
      result += name.slice(end, match.index) + pieces.map(piece => piece(match)).join('')
      end = match.index + match[0].length
    }
    result += name.slice(end)
    if (letterCase === '') return result
    return letterCase === 'L' ? result.toLowerCase() : result.toUpperCase()
  }
}

function pieceOf(token: string, groups: RegExpExecArray): Piece {
  if (!token.startsWith('$')) return () => token.slice(-1)
  if (token === '$') throw new SyntaxError('write a dollar sign in the replacement as \\$')
  if (token[1] === '{') {
    const name = token.slice(2, -1)
    if (!Object.hasOwn(groups.groups ?? {}, name)) throw new SyntaxError(`the pattern has no group ${name}`)
    return match => match.groups?.[name] ?? ''
  }
  // As in Java, use the longest run of digits that is a valid group number. The remaining digits are literal text.
  for (let end = token.length; end > 1; end--) {
    const number = Number(token.slice(1, end))
    if (number < groups.length) return match => (match[number] ?? '') + token.slice(end)
  }
  if (groups.length === 1) throw new SyntaxError(`the pattern has no group for ${token}`)
  return () => token
}
