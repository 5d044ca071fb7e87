// Reads the pieces of a filter from left to right: words, fields and operands.
import { editDistance } from '../../../../protocol/edit-distance.ts'
import { cited, type Field, FilterRefusal, type Operand } from './syntax.ts'

const ROOTS = ['key', 'value', 'header', 'any', 'partition', 'offset', 'timestamp', 'reason'] as const
/** Word processors and chats replace straight quotes by curved ones. */
const QUOTES: Readonly<Record<string, string>> = { '"': '"', "'": "'", '“': '”', '‘': '’' }
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', '\\': '\\', '*': '*' }
const NAME = /[^\s.[\]()=~<>!,&|"']+/y
const HEADER_NAME = /[^\s[\]()=~<>!,&|"']+/y
const CONNECTIVE = /\s+(?:and|or)(?=[\s(!]|$)|\s*(?:&&|\|\|)/iy
/** Another condition, without `and` or `or` before it. */
const NEXT_WITH_SYMBOL =
  /[\s,;&|]+(?:(?:key|value|any|partition|offset|timestamp|reason)\b|headers?[:.]|\$?\.[a-z_])[\w.:[\]-]{0,200}\s?(?:[=~<>]|![=~])/y
/** Only for fields that are not words, because "the key is lost" is a text. */
const NEXT_WITH_WORD =
  /[\s,;&|]+(?:(?:key|value|\$)\.|headers?[:.])[\w.:[\]-]{1,200}\s+(?:not|is|in|between|i?like|contains|matches|starts|ends|exists)\b/y

export class Scanner {
  readonly text: string
  at = 0
  /** After such a text, a mistake may be an `and`, `or` or bracket that was meant as a part of it. */
  hasUnquotedText = false

  constructor(text: string) {
    this.text = text
  }

  refuse(reason: string, at = this.at): never {
    const advice = this.hasUnquotedText ? "; a text with 'and', 'or' or brackets needs single quotes" : ''
    throw new FilterRefusal(this.text, at, reason + advice)
  }

  /** Refuses the filter for a reason that needs no further advice. */
  refuseExplained(reason: string, at = this.at): never {
    throw new FilterRefusal(this.text, at, reason)
  }

  /** Refuses the filter, because something else was expected at the next word. */
  expected(what: string): never {
    this.skipSpace()
    const found = this.peek(/\S+/y)
    return this.refuse(
      found === null ? `the filter ends where ${what} must follow` : `expected ${what}, not ${cited(found)}`
    )
  }

  /** The pattern must be sticky. */
  peek(pattern: RegExp, at = this.at): string | null {
    pattern.lastIndex = at
    return pattern.exec(this.text)?.[0] ?? null
  }

  take(pattern: RegExp): string | null {
    const found = this.peek(pattern)
    this.at += found?.length ?? 0
    return found
  }

  skipSpace(): void {
    this.take(/\s+/y)
  }

  /** Like `take`, after any space. */
  next(pattern: RegExp): string | null {
    this.skipSpace()
    return this.take(pattern)
  }

  field(): Field {
    this.skipSpace()
    const start = this.at
    const typed = (): string => this.text.slice(start, this.at)
    // JSONPath begins with $, and jq with a dot.
    const word = this.take(/\$(?=[.[])|(?=\.)/y) === null ? this.take(/[\p{L}_][\p{L}\d_-]*/uy) : 'value'
    if (word === null) return this.expected('a field such as key or value.total')
    const root = ROOTS.find(each => each === word.toLowerCase().replace(/^headers$/, 'header'))
    if (root === undefined) return this.#refuseRoot(word, start)
    if (root === 'header') return { root, name: this.#headerName(), typed: typed() }
    if (root === 'key' || root === 'value') return { root, path: this.#path(), typed: typed() }
    return { root, typed: typed() }
  }

  #refuseRoot(word: string, at: number): never {
    const lower = word.toLowerCase()
    if (lower === 'and' || lower === 'or') this.refuse(`expected a condition before ${cited(word)}`, at)
    const rest = this.peek(/[.:][\w.-]*/y) ?? ''
    const meant = rootMeantBy(lower)
    if (meant !== undefined) this.refuseExplained(`${cited(word)} is not a field; did you mean ${meant}${rest}?`, at)
    return this.refuse(`${cited(word)} is not a field; a field of a JSON value is written value.${word}${rest}`, at)
  }

  #headerName(): string {
    if (this.peek(/\[/y) !== null) return this.#inBrackets() ?? this.expected('the name of a header')
    if (this.take(/[:.]/y) === null) this.refuse('a header needs its name; write header:NAME')
    return this.quoted()?.text ?? this.take(HEADER_NAME) ?? this.expected('the name of a header')
  }

  #path(): readonly string[] {
    const path: string[] = []
    for (;;) {
      if (this.take(/\.?(?=\[)/y) !== null) {
        const name = this.#inBrackets()
        if (name !== null) path.push(name)
      } else if (this.take(/\./y) !== null) {
        path.push(this.quoted()?.text ?? this.take(NAME) ?? this.expected('the name of a field'))
      } else return path
    }
  }

  /** Null for `[]` and `[*]`: a path looks into every element of an array anyway. */
  #inBrackets(): string | null {
    if (this.take(/\[\*?\]/y) !== null) return null
    this.at++
    const name = this.quoted()?.text ?? this.take(/\d+/y) ?? this.expected('a number from 0, * or a name in quotes')
    if (this.take(/\]/y) === null) this.expected("']'")
    return name
  }

  /** Null if no quote is next. With `keepsEscapes`, a backslash is left for the regular expression. */
  quoted(keepsEscapes = false): Operand | null {
    const { text, at } = this
    const close = QUOTES[text.charAt(at)]
    if (close === undefined) return null
    const parts: string[] = []
    let part = ''
    for (let index = at + 1; index < text.length; index++) {
      const one = text.charAt(index)
      const next = text.charAt(index + 1)
      if (next === close && (one === '\\' || one === close)) part += text.charAt(++index)
      else if (one === '\\') {
        part += (keepsEscapes ? undefined : ESCAPES[next]) ?? one + next
        index++
      } else if (one === close) {
        this.at = index + 1
        parts.push(part)
        return { text: parts.join('*'), parts, isQuoted: true, at }
      } else if (one === '*') {
        parts.push(part)
        part = ''
      } else part += one
    }
    return this.refuseExplained('this quote is not closed', at)
  }

  /** An operand without quotes. It ends before `and`, `or`, a closing bracket that it has not opened, or one of `ends`. */
  bare(ends = ''): Operand {
    const { text, at } = this
    let depth = 0
    let hidesNextPart = false
    for (; this.at < text.length; this.at++) {
      const one = text.charAt(this.at)
      if (depth === 0 && (one === ')' || ends.includes(one) || this.#isAtNextPart(at))) break
      hidesNextPart ||= depth > 0 && this.#isAtNextPart(at)
      if (one === '\\') this.at++
      else if (one === '(') depth++
      else if (one === ')') depth--
    }
    this.at = Math.min(this.at, text.length)
    if (depth > 0 && hidesNextPart)
      this.refuseExplained('a text with a bracket that is not closed needs single quotes', at)
    return bareOperand(text.slice(at, this.at).trimEnd(), at)
  }

  /** Looks only at the first of several separators, so that a long row of them is read once. */
  #isAtNextPart(start: number): boolean {
    if (this.peek(/&&|\|\|/y) !== null) return true
    const before = this.at === start ? '' : this.text.charAt(this.at - 1)
    if (!/\s/.test(before) && this.peek(CONNECTIVE) !== null) return true
    return !/[\s,;&|]/.test(before) && (this.peek(NEXT_WITH_SYMBOL) ?? this.peek(NEXT_WITH_WORD)) !== null
  }

  get isAtEndOfCondition(): boolean {
    return this.peek(/\s*(?:\)|$)/y) !== null || this.peek(CONNECTIVE) !== null
  }
}

export function bareOperand(text: string, at: number): Operand {
  return { text, parts: text.split('*'), isQuoted: false, at }
}

function rootMeantBy(lower: string): string | undefined {
  const others: Readonly<Record<string, string>> = { time: 'timestamp', ts: 'timestamp', val: 'value' }
  const near = ROOTS.find(each => lower.length < 20 && editDistance(each, lower) <= (each.length > 4 ? 2 : 1))
  return near ?? (Object.hasOwn(others, lower) ? others[lower] : undefined)
}
