// Prints the model as the text that is stored. The layout is that of Confluent's registry, down to the blanks in the empty
// lines of nested messages, because a schema's guid is a hash of this text.
import { SchemaError } from '../base/format.ts'
import { inQuotes } from './literals.ts'
import {
  type Declarations,
  EDITIONS,
  ENUM_NUMBER_MAX,
  type Enum,
  type Extend,
  FIELD_NUMBER_MAX,
  type Field,
  type File,
  type Literal,
  type Message,
  type Method,
  type Option,
  type Range,
  type Reserved,
  type Service
} from './model.ts'

/** Indentation and full names can make the text much longer than its source. */
export const PRINTED_LENGTH_MAX = 4 * 1024 * 1024

/** Prints some lines. Null if it would print none. */
type Section = (() => void) | null

const section = <T>(items: readonly T[], print: (item: T) => void): Section =>
  items.length === 0
    ? null
    : () => {
        for (const item of items) print(item)
      }
const joined = (...sections: Section[]): Section =>
  section(
    sections.filter(each => each !== null),
    print => print()
  )
const before = (keyword: string): string => (keyword === '' ? '' : `${keyword} `)
const stringText = (text: string): string => inQuotes(Buffer.from(text))

function rangeText({ from, to }: Range, max: number): string {
  return from === to ? `${from}` : `${from} to ${to === max ? 'max' : to}`
}

/** Without `hasExtensions`, it leaves out extensions, their ranges, and custom options other than those of Confluent. */
export function printText(file: File, { hasExtensions = true } = {}): string {
  return new Printer(file, hasExtensions).whole()
}

class Printer {
  readonly #file: File
  readonly #hasExtensions: boolean
  readonly #lines: string[] = []
  #length = 0
  #indent = ''

  constructor(file: File, hasExtensions: boolean) {
    this.#file = file
    this.#hasExtensions = hasExtensions
  }

  whole(): string {
    const file = this.#file
    if (file.syntax !== '') this.#line(`${EDITIONS.has(file.syntax) ? 'edition' : 'syntax'} = "${file.syntax}";`)
    if (file.package !== '') this.#line(`package ${file.package};`)
    const sections = [
      section(file.imports, ({ kind, path }) => this.#line(`import ${before(kind)}${stringText(path)};`)),
      this.#options(file.options),
      this.#types(file),
      this.#extends(file.extends),
      section(file.services, each => this.#service(each))
    ]
    for (const print of sections.filter(each => each !== null)) {
      this.#line('')
      print()
    }
    return this.#lines.join('')
  }

  #line(text: string, indent = this.#indent): void {
    this.#length += indent.length + text.length + 1
    if (this.#length > PRINTED_LENGTH_MAX)
      throw new SchemaError(`the printed schema has more than ${PRINTED_LENGTH_MAX} characters`)
    this.#lines.push(`${indent}${text}\n`)
  }

  #indented(opening: string, print: () => void, closing: string): void {
    const outer = this.#indent
    this.#line(opening)
    this.#indent += '  '
    print()
    this.#indent = outer
    this.#line(closing)
  }

  /** An empty line, indented like the head of the block, separates the sections. */
  #body(sections: Section[]): Section {
    const present = sections.filter(each => each !== null)
    return section(present, print => {
      if (print !== present[0]) this.#line('', this.#indent.slice(2))
      print()
    })
  }

  #block(head: string, sections: Section[], end = ''): void {
    const body = this.#body(sections)
    if (body === null) this.#line(`${head} {}${end}`)
    else this.#indented(`${head} {`, body, `}${end}`)
  }

  #types({ messages, enums }: Declarations): Section {
    return joined(
      section(messages, each => this.#block(`${before(each.visibility)}message ${each.name}`, this.#members(each))),
      section(enums, each => this.#enum(each))
    )
  }

  #members(message: Message): Section[] {
    return [
      this.#reserved(message.reserved, FIELD_NUMBER_MAX),
      this.#options(message.options),
      this.#fields(message.fields.filter(each => !each.group)),
      section(message.oneofs, ({ name, options, fields }) =>
        this.#block(`oneof ${name}`, [
          this.#options(options),
          this.#fields(fields.filter(each => !each.group)),
          this.#fields(fields.filter(each => each.group))
        ])
      ),
      this.#fields(message.fields.filter(each => each.group)),
      section(this.#hasExtensions ? message.extensionRanges : [], ({ ranges, options }) =>
        this.#withOptions(
          `extensions ${ranges.map(each => rangeText(each, FIELD_NUMBER_MAX)).join(', ')}`,
          options,
          ';'
        )
      ),
      this.#extends(message.extends),
      this.#types(message)
    ]
  }

  #fields(fields: readonly Field[]): Section {
    return section(fields, ({ label, type, name, number, options, mapKey, group }) => {
      if (group === undefined) {
        const written = mapKey === undefined ? type : `map<${mapKey}, ${type}>`
        this.#withOptions(`${before(label)}${written} ${name} = ${number}`, options, ';')
        return
      }
      const body = this.#body(this.#members(group))
      const head = `${before(label)}group ${group.name} = ${number}`
      this.#withOptions(head, options, body === null ? ' {}' : ' {')
      if (body === null) return
      const opening = (this.#lines.pop() as string).slice(this.#indent.length, -1)
      this.#indented(opening, body, '}')
    })
  }

  #extends(all: readonly Extend[]): Section {
    return section(this.#hasExtensions ? all : [], each =>
      this.#block(`extend ${each.extendee}`, [this.#fields(each.fields)])
    )
  }

  #reserved(statements: readonly Reserved[], max: number): Section {
    const nameText = (name: string): string =>
      EDITIONS.has(this.#file.syntax) && /^[A-Za-z_]\w*$/.test(name) ? name : stringText(name)
    return section(statements, items =>
      this.#line(
        `reserved ${items.map(each => (typeof each === 'string' ? nameText(each) : rangeText(each, max))).join(', ')};`
      )
    )
  }

  #enum({ name, visibility, reserved, options, values }: Enum): void {
    const body = joined(
      this.#reserved(reserved, ENUM_NUMBER_MAX),
      this.#options(options),
      section(values, each => this.#withOptions(`${each.name} = ${each.number}`, each.options, ';'))
    )
    this.#block(`${before(visibility)}enum ${name}`, [body])
  }

  #service({ name, options, methods }: Service): void {
    const argument = ({ type, isStream }: Method['input']): string => `(${isStream ? 'stream ' : ''}${type})`
    const lines = section(methods, each => {
      const head = `rpc ${each.name} ${argument(each.input)} returns ${argument(each.output)}`
      const body = this.#options(each.options)
      if (body === null) this.#line(`${head};`)
      else this.#block(head, [body], ';')
    })
    this.#block(`service ${name}`, [this.#options(options), lines])
  }

  #kept(options: readonly Option[]): readonly Option[] {
    return this.#hasExtensions ? options : options.filter(({ name }) => !/^\((?!confluent\.)/.test(name[0] as string))
  }

  #options(options: readonly Option[]): Section {
    return section(this.#kept(options), ({ name, value }) => this.#literal(`option ${name.join('.')} = `, value, ';'))
  }

  #withOptions(head: string, all: readonly Option[], end: string): void {
    const entries = this.#kept(all).map(({ name, value }) => [`${name.join('.')} = `, value] as const)
    const [first] = entries
    if (first === undefined) this.#line(head + end)
    else if (entries.length === 1) this.#literal(`${head} [${first[0]}`, first[1], `]${end}`)
    else this.#entries(`${head} [`, entries, `]${end}`)
  }

  #entries(opening: string, entries: readonly (readonly [string, Literal])[], closing: string): void {
    const print = (): void => {
      for (const [index, [head, value]] of entries.entries())
        this.#literal(head, value, index < entries.length - 1 ? ',' : '')
    }
    this.#indented(opening, print, closing)
  }

  #literal(head: string, value: Literal, end: string): void {
    if (value.kind === 'word') this.#line(head + value.text + end)
    else if (value.kind === 'string') this.#line(head + inQuotes(value.bytes) + end)
    else if (value.kind === 'list')
      this.#entries(
        `${head}[`,
        value.items.map(each => ['', each]),
        `]${end}`
      )
    else
      this.#entries(
        `${head}{`,
        [...value.entries].map(([key, each]) => [`${key}: `, each]),
        `}${end}`
      )
  }
}
