// A .proto file as it is written: names are not resolved, and options are not interpreted. Text and descriptors are both
// read into this model. Each list has the order of the stored text, so all that is derived from the model depends on
// that text alone.
import { SchemaError } from '../base/format.ts'

/** Of messages in messages, and of values in an option. protoc has the same limit for messages. */
export const NESTING_MAX = 32
/** Of a name with its package and the messages around it. */
export const NAME_LENGTH_MAX = 512
export const FIELD_NUMBER_MAX = 536_870_911
export const ENUM_NUMBER_MAX = 2_147_483_647

/** The numbers of FieldDescriptorProto.Type. */
export const SCALARS = {
  double: 1,
  float: 2,
  int64: 3,
  uint64: 4,
  int32: 5,
  fixed64: 6,
  fixed32: 7,
  bool: 8,
  string: 9,
  bytes: 12,
  uint32: 13,
  sfixed32: 15,
  sfixed64: 16,
  sint32: 17,
  sint64: 18
} as const
export type Scalar = keyof typeof SCALARS
export const isScalar = (type: string): type is Scalar => Object.hasOwn(SCALARS, type)

export const EDITIONS: ReadonlyMap<string, number> = new Map([
  ['2023', 1000],
  ['2024', 1001]
])
export const IMPORT_KINDS = ['', 'public', 'weak', 'option'] as const

export type Literal =
  /** A number or a name, with its sign. */
  | { readonly kind: 'word'; readonly text: string }
  | { readonly kind: 'string'; readonly bytes: Buffer }
  | { readonly kind: 'list'; readonly items: readonly Literal[] }
  /** The key of an extension is in square brackets. */
  | { readonly kind: 'message'; readonly entries: ReadonlyMap<string, Literal> }

export interface Option {
  /** The parts between the dots. An extension is one part, in its parentheses: `['(confluent.field_meta)', 'doc']`. */
  readonly name: readonly string[]
  readonly value: Literal
}

export type Label = '' | 'optional' | 'required' | 'repeated'

export interface Field {
  readonly label: Label
  /** For a map, the type of its values. */
  readonly type: string
  readonly name: string
  readonly number: number
  /** With `default` and `json_name`. */
  readonly options: readonly Option[]
  readonly mapKey?: string
  readonly group?: Message
}

export interface Oneof {
  readonly name: string
  readonly options: readonly Option[]
  readonly fields: readonly Field[]
}

/** Both ends are included. */
export interface Range {
  readonly from: number
  readonly to: number
}

/** One `reserved` statement. */
export type Reserved = readonly (Range | string)[]

export interface Extend {
  readonly extendee: string
  readonly fields: readonly Field[]
}

/** What both a file and a message can declare. */
export interface Declarations {
  readonly options: readonly Option[]
  readonly messages: readonly Message[]
  readonly enums: readonly Enum[]
  readonly extends: readonly Extend[]
}

export type Visibility = '' | 'local' | 'export'

export interface Message extends Declarations {
  readonly name: string
  readonly visibility: Visibility
  /** Those outside of oneofs. */
  readonly fields: readonly Field[]
  readonly oneofs: readonly Oneof[]
  readonly reserved: readonly Reserved[]
  readonly extensionRanges: readonly { readonly ranges: readonly Range[]; readonly options: readonly Option[] }[]
}

export interface Enum {
  readonly name: string
  readonly visibility: Visibility
  readonly options: readonly Option[]
  readonly reserved: readonly Reserved[]
  readonly values: readonly { readonly name: string; readonly number: number; readonly options: readonly Option[] }[]
}

export interface Method {
  readonly name: string
  readonly input: { readonly type: string; readonly isStream: boolean }
  readonly output: Method['input']
  readonly options: readonly Option[]
}

export interface Service {
  readonly name: string
  readonly options: readonly Option[]
  readonly methods: readonly Method[]
}

export interface Import {
  readonly path: string
  readonly kind: (typeof IMPORT_KINDS)[number]
}

export interface File extends Declarations {
  /** `proto2`, `proto3`, an edition, or empty if the file does not say, which means proto2. */
  readonly syntax: string
  readonly package: string
  readonly imports: readonly Import[]
  readonly services: readonly Service[]
}

export const EMPTY_MESSAGE: Message = {
  name: '',
  visibility: '',
  options: [],
  messages: [],
  enums: [],
  extends: [],
  fields: [],
  oneofs: [],
  reserved: [],
  extensionRanges: []
}

export const word = (text: string): Literal => ({ kind: 'word', text })
export const quoted = (text: string): Literal => ({ kind: 'string', bytes: Buffer.from(text) })

export function optionValue(options: readonly Option[], name: string): Literal | undefined {
  return options.find(each => each.name.length === 1 && each.name[0] === name)?.value
}

export function optionWord(options: readonly Option[], name: string): string | undefined {
  const value = optionValue(options, name)
  return value?.kind === 'word' ? value.text : undefined
}

/** The JSON name of a field without the option `json_name`. */
export const camelCase = (name: string): string => name.replace(/_+(.?)/g, (_, next: string) => next.toUpperCase())
export const entryName = (field: string): string => `${camelCase(`_${field}`)}Entry`

/** For text from outside in the message of an error. */
export const shortened = (text: string): string => (text.length > 60 ? `${text.slice(0, 60)}...` : text)

export function refuse(place: string, problem: string): never {
  throw new SchemaError(`${place}: ${problem}`)
}
