// Reads JAAS configurations (javax.security.auth.login.Configuration): the value of sasl.jaas.config is a list of login
// modules, and a JAAS file has named sections that each contain a list of login modules. Errors give a position and
// never quote the text, because the text contains passwords.
import { MoldauError } from '../../../protocol/failure.ts'
import type { LoginModule } from '../../config/login-module.ts'

export { jaasText, type LoginModule } from '../../config/login-module.ts'

interface Token {
  readonly text: string
  readonly isSign: boolean
  readonly at: number
}

const BLANK = /\s+|\/\/[^\r\n]*|\/\*[\s\S]*?\*\//y
/**
 * Unquoted words may contain more kinds of characters than Java allows. This does not change the meaning of any
 * configuration that Java accepts.
 */
const TOKEN = /([=;{}])|"((?:[^"\\\r\n]|\\.)*)"|'((?:[^'\\\r\n]|\\.)*)'|((?:[^\s=;{}"'\u201c\u201d/]|\/(?![/*]))+)/y
const FLAG = /^(required|requisite|sufficient|optional)$/i
/** The escape sequences of java.io.StreamTokenizer. */
const ESCAPES: Readonly<Record<string, string>> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' }

/** `source` names the setting in errors. Throws ERR_CONFIG. */
export function parseJaasModules(text: string, source: string): LoginModule[] {
  const reader = new Reader(text, source)
  const modules = [reader.module()]
  while (!reader.isAtEnd) modules.push(reader.module())
  return modules
}

/** Returns the login modules by section. Throws ERR_CONFIG. */
export function parseJaasFile(text: string, source: string): Map<string, LoginModule[]> {
  const reader = new Reader(text, source)
  const sections = new Map<string, LoginModule[]>()
  while (!reader.isAtEnd) {
    const modules: LoginModule[] = []
    sections.set(reader.word('the name of a section'), modules)
    reader.expect('{')
    while (!reader.skips('}')) modules.push(reader.module())
    reader.expect(';')
  }
  return sections
}

/** All entries of one class as one module, or null. The first entry that has an option decides, as in Kafka. */
export function mergedModule(modules: readonly LoginModule[], className: string): LoginModule | null {
  const entries = modules.filter(each => each.className === className)
  if (entries.length === 0) return null
  return { className, options: new Map(entries.toReversed().flatMap(each => [...each.options])) }
}

/** The options whose names begin with `prefix`, without the prefix. */
export function optionsAfter(options: LoginModule['options'], prefix: string): Map<string, string> {
  const found = [...options].filter(([name]) => name.startsWith(prefix))
  return new Map(found.map(([name, value]) => [name.slice(prefix.length), value]))
}

class Reader {
  readonly #text: string
  readonly #source: string
  #at = 0
  #next: Token | null

  constructor(text: string, source: string) {
    this.#text = text
    this.#source = source
    this.#next = this.#read()
  }

  get isAtEnd(): boolean {
    return this.#next === null
  }

  module(): LoginModule {
    const className = this.word('the class name of a login module', /^[\w.$]+$/)
    this.word("'required' after the class name", FLAG)
    const options = new Map<string, string>()
    while (!this.skips(';')) {
      const name = this.word("an option, or ';' after the last option")
      this.expect('=')
      options.set(name, this.word('a value in quotes'))
    }
    return { className, options }
  }

  word(expected: string, form?: RegExp): string {
    const token = this.#next
    if (token === null || token.isSign || form?.test(token.text) === false) throw this.#failure(expected, token?.at)
    this.#next = this.#read()
    return token.text
  }

  skips(sign: string): boolean {
    if (!this.#next?.isSign || this.#next.text !== sign) return false
    this.#next = this.#read()
    return true
  }

  expect(sign: string): void {
    if (!this.skips(sign)) throw this.#failure(`'${sign}'`, this.#next?.at)
  }

  #read(): Token | null {
    for (BLANK.lastIndex = this.#at; BLANK.test(this.#text);) this.#at = BLANK.lastIndex
    const at = this.#at
    if (at === this.#text.length) return null
    TOKEN.lastIndex = at
    const match = TOKEN.exec(this.#text)
    if (match === null) throw this.#failure('a value between two straight quotes on one line', at)
    this.#at = TOKEN.lastIndex
    const [, sign, double, single, bare] = match
    return { text: sign ?? bare ?? unescaped(double ?? single ?? ''), isSign: sign !== undefined, at }
  }

  #failure(expected: string, at: number | undefined): MoldauError {
    const lines = this.#text.slice(0, at).split('\n')
    const position = `${lines.length > 1 ? `line ${lines.length}, ` : ''}character ${lines.at(-1)!.length + 1}`
    return new MoldauError(
      'ERR_CONFIG',
      `${this.#source}: expected ${expected} (at ${at === undefined ? 'the end' : position})`
    )
  }
}

function unescaped(text: string): string {
  return text.replace(/\\(?:([0-3][0-7]{2}|[0-7]{1,2})|(.))/g, (_, octal: string | undefined, char: string) =>
    octal === undefined ? (ESCAPES[char] ?? char) : String.fromCharCode(Number.parseInt(octal, 8))
  )
}
