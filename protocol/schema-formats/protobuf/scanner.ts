// The tokens of .proto text. Blanks, comments and a byte order mark are skipped.
import { integerOf, unescaped } from './literals.ts'
import { NAME_LENGTH_MAX, refuse, shortened } from './model.ts'

const BLANKS = /[ \t\r\n\f\v]*/y
const REST_OF_LINE = /[^\r\n]*/y
const NAME = /[A-Za-z_]\w*/y
const NUMBER = /0[xX][\da-fA-F]+|(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?[fF]?/y

export class Scanner {
  readonly #text: string
  #start = 0
  #end: number
  /** The next token, as written. Empty at the end of the text. */
  token = ''
  kind: 'name' | 'number' | 'string' | 'symbol' = 'symbol'

  constructor(text: string) {
    this.#text = text
    this.#end = text.startsWith('\uFEFF') ? 1 : 0
    this.next()
  }

  /** Returns the token that it leaves. */
  next(): string {
    const left = this.token
    this.#skipBlanks()
    const first = this.#text[this.#start]
    if (first === '"' || first === "'") this.#take('string', this.#endOfString(first))
    else if (this.#matches(NAME)) this.#take('name', NAME.lastIndex)
    else if (this.#matches(NUMBER)) this.#take('number', NUMBER.lastIndex)
    else this.#take('symbol', this.#start + ((this.#text.codePointAt(this.#start) ?? 0) > 0xffff ? 2 : 1))
    return left
  }

  /** The token after the next one. */
  following(): string {
    const start = this.#start
    const end = this.#end
    const kind = this.kind
    this.next()
    const found = this.token
    this.#start = start
    this.#take(kind, end)
    return found
  }

  takes(token: string): boolean {
    if (this.token !== token) return false
    this.next()
    return true
  }

  expect(token: string): void {
    if (!this.takes(token)) this.expected(`'${token}'`)
  }

  name(what: string): string {
    return this.kind === 'name' ? this.next() : this.expected(what)
  }

  /** Names with dots between them, and perhaps one before them. */
  path(what: string): string {
    let path = (this.takes('.') ? '.' : '') + this.name(what)
    while (this.takes('.')) path += `.${this.name(what)}`
    if (path.length > NAME_LENGTH_MAX + 1) this.fail(`a name has more than ${NAME_LENGTH_MAX} characters`)
    return path
  }

  int32(what: string): number {
    const sign = this.takes('-') ? '-' : ''
    const value = integerOf(sign + this.token) ?? this.expected(what)
    if (value !== BigInt.asIntN(32, value)) this.fail(`${value} is too large for ${what}`)
    this.next()
    return Number(value)
  }

  /** Strings that follow each other are one. */
  string(what: string): Buffer {
    const parts: Buffer[] = []
    for (; this.kind === 'string'; this.next())
      parts.push(unescaped(this.token.slice(1, -1)) ?? this.fail('a string has a wrong escape'))
    return parts.length > 1 ? Buffer.concat(parts) : (parts[0] ?? this.expected(what))
  }

  expected(what: string): never {
    const found = this.token === '' ? 'the text ends' : `found ${JSON.stringify(shortened(this.token))}`
    return this.fail(`expected ${what}, but ${found}`)
  }

  fail(problem: string): never {
    const lines = this.#text.slice(0, this.#start).split(/\r\n?|\n/)
    return refuse(`line ${lines.length}, column ${(lines.at(-1) as string).length + 1}`, problem)
  }

  #take(kind: Scanner['kind'], end: number): void {
    this.kind = kind
    this.#end = end
    this.token = this.#text.slice(this.#start, end)
  }

  #matches(pattern: RegExp): boolean {
    pattern.lastIndex = this.#start
    return pattern.test(this.#text)
  }

  #skipBlanks(): void {
    this.#start = Math.min(this.#end, this.#text.length)
    for (;;) {
      this.#matches(BLANKS)
      this.#start = BLANKS.lastIndex
      if (this.#text.startsWith('//', this.#start)) {
        this.#matches(REST_OF_LINE)
        this.#start = REST_OF_LINE.lastIndex
      } else if (this.#text.startsWith('/*', this.#start)) {
        const end = this.#text.indexOf('*/', this.#start + 2)
        if (end < 0) this.fail('a comment does not end')
        this.#start = end + 2
      } else return
    }
  }

  #endOfString(quote: string): number {
    const text = this.#text
    for (let at = this.#start + 1; at < text.length && text[at] !== '\n'; at += text[at] === '\\' ? 2 : 1)
      if (text[at] === quote) return at + 1
    return this.fail('a string does not end in its line')
  }
}
