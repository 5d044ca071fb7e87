// Reads a FileDescriptorProto into the model. The entries of maps stay messages, so that every message keeps its index.
import { type DescMessage, type Message as Encodable, isFieldSet, toBinary } from '@bufbuild/protobuf'
import * as wkt from '@bufbuild/protobuf/wkt'
import { unescaped } from './literals.ts'
import {
  type Declarations,
  EDITIONS,
  type Enum,
  FIELD_NUMBER_MAX,
  type Field,
  type File,
  type Import,
  type Label,
  type Literal,
  type Message,
  NESTING_MAX,
  type Option,
  quoted,
  type Range,
  refuse,
  SCALARS,
  type Service,
  shortened,
  word
} from './model.ts'
import type { OptionsKind } from './options.ts'

export type ReadOptions = (kind: OptionsKind, bytes: Buffer) => Option[]

const SCALAR_NAMES = new Map<number, string>(Object.entries(SCALARS).map(([name, number]) => [number, name]))
const VISIBILITIES = ['', 'local', 'export'] as const
const FIELD = wkt.FieldDescriptorProtoSchema.field
const OPTIONS: Readonly<Record<OptionsKind, DescMessage>> = {
  File: wkt.FileOptionsSchema,
  Message: wkt.MessageOptionsSchema,
  Field: wkt.FieldOptionsSchema,
  Oneof: wkt.OneofOptionsSchema,
  ExtensionRange: wkt.ExtensionRangeOptionsSchema,
  Enum: wkt.EnumOptionsSchema,
  EnumValue: wkt.EnumValueOptionsSchema,
  Service: wkt.ServiceOptionsSchema,
  Method: wkt.MethodOptionsSchema
}

const fail = (problem: string): never => refuse('the descriptor', problem)

/** Names are printed as they are, so nothing else may pass for one. */
function checked(name: string, pattern: RegExp): string {
  return pattern.test(name) ? name : fail(`${JSON.stringify(shortened(name))} is not a valid name`)
}
const nameOf = (name: string): string => checked(name, /^[A-Za-z_]\w*$/)
const pathOf = (path: string): string => checked(path, /^(?!.*\.(?![A-Za-z_]))[A-Za-z_.][\w.]*$/)

/** The end of a message's range is not part of it. */
const rangeOf = ({ start, end }: { start: number; end: number }): Range => ({
  from: start,
  to: Math.min(end - 1, FIELD_NUMBER_MAX)
})

function syntaxOf({ syntax, edition }: wkt.FileDescriptorProto): string {
  if (['', 'proto2', 'proto3'].includes(syntax)) return syntax
  if (syntax !== 'editions') fail(`the syntax ${JSON.stringify(shortened(syntax))} is unknown`)
  return [...EDITIONS].find(([, number]) => number === edition)?.[0] ?? fail(`the edition ${edition} is unknown`)
}

function importsOf(file: wkt.FileDescriptorProto): Import[] {
  const isPublic = new Set(file.publicDependency)
  const isWeak = new Set(file.weakDependency)
  return [
    ...file.dependency.map(
      (path, at): Import => ({ path, kind: isPublic.has(at) ? 'public' : isWeak.has(at) ? 'weak' : '' })
    ),
    ...file.optionDependency.map((path): Import => ({ path, kind: 'option' }))
  ]
}

function defaultOf({ type, defaultValue }: wkt.FieldDescriptorProto): Literal {
  if (SCALAR_NAMES.get(type) === 'string') return quoted(defaultValue)
  if (SCALAR_NAMES.get(type) !== 'bytes') return word(checked(defaultValue, /^-?[\w.][\w.+-]*$/))
  return { kind: 'string', bytes: unescaped(defaultValue) ?? fail('a default has a wrong escape') }
}

export function fromDescriptor(file: wkt.FileDescriptorProto, readOptions: ReadOptions): File {
  return new Converter(syntaxOf(file), readOptions).file(file)
}

class Converter {
  readonly #syntax: string
  readonly #readOptions: ReadOptions

  constructor(syntax: string, readOptions: ReadOptions) {
    this.#syntax = syntax
    this.#readOptions = readOptions
  }

  file(file: wkt.FileDescriptorProto): File {
    return {
      syntax: this.#syntax,
      package: file.package === '' ? '' : pathOf(file.package),
      imports: importsOf(file),
      ...this.#declarations(file, this.#messages(file.messageType, 1)),
      options: this.#options('File', file.options),
      services: file.service.map(each => this.#service(each))
    }
  }

  #options(kind: OptionsKind, options: Encodable | undefined): Option[] {
    return options === undefined ? [] : this.#readOptions(kind, Buffer.from(toBinary(OPTIONS[kind], options)))
  }

  #messages(messages: readonly wkt.DescriptorProto[], depth: number): Map<string, Message> {
    const found = new Map(messages.map(each => [each.name, this.#message(each, depth)]))
    return found.size === messages.length ? found : fail('two messages have the same name')
  }

  /** `messages` are those that no group has taken so far. */
  #declarations(
    source: wkt.FileDescriptorProto | wkt.DescriptorProto,
    messages: Map<string, Message>
  ): Omit<Declarations, 'options'> {
    const extended = new Map<string, Field[]>()
    for (const each of source.extension) {
      if (!extended.has(each.extendee)) extended.set(pathOf(each.extendee), [])
      extended.get(each.extendee)?.push(this.#field(each, messages, false))
    }
    return {
      extends: [...extended].map(([extendee, fields]) => ({ extendee, fields })),
      messages: [...messages.values()],
      enums: source.enumType.map(each => this.#enum(each))
    }
  }

  #message(message: wkt.DescriptorProto, depth: number): Message {
    if (depth > NESTING_MAX) fail(`messages are nested more than ${NESTING_MAX} levels deep`)
    const nested = this.#messages(message.nestedType, depth + 1)
    const fields: Field[] = []
    const oneofs = message.oneofDecl.map(({ name, options }) => ({
      name: nameOf(name),
      options: this.#options('Oneof', options),
      fields: [] as Field[]
    }))
    for (const each of message.field) {
      const isMember = isFieldSet(each, FIELD.oneofIndex) && !each.proto3Optional
      const list = isMember ? oneofs[each.oneofIndex]?.fields : fields
      if (list === undefined) fail(`the oneof of the field ${nameOf(each.name)} does not exist`)
      list?.push(this.#field(each, nested, isMember))
    }
    return {
      name: nameOf(message.name),
      visibility: VISIBILITIES[message.visibility] ?? '',
      options: this.#options('Message', message.options),
      fields,
      oneofs: oneofs.filter(each => each.fields.length > 0),
      reserved: [...message.reservedRange.map(rangeOf), ...message.reservedName].map(each => [each]),
      extensionRanges: message.extensionRange.map(each => ({
        ranges: [rangeOf(each)],
        options: this.#options('ExtensionRange', each.options)
      })),
      ...this.#declarations(message, nested)
    }
  }

  #label(field: wkt.FieldDescriptorProto): Label {
    if (field.label === wkt.FieldDescriptorProto_Label.REPEATED) return 'repeated'
    if (field.label === wkt.FieldDescriptorProto_Label.REQUIRED) return 'required'
    return field.proto3Optional || this.#syntax === '' || this.#syntax === 'proto2' ? 'optional' : ''
  }

  /** A group takes its type out of `siblings`. */
  #field(field: wkt.FieldDescriptorProto, siblings: Map<string, Message>, isInOneof: boolean): Field {
    const options = this.#options('Field', field.options)
    if (isFieldSet(field, FIELD.defaultValue) && this.#syntax !== 'proto3')
      options.push({ name: ['default'], value: defaultOf(field) })
    if (isFieldSet(field, FIELD.jsonName) && field.extendee === '')
      options.push({ name: ['json_name'], value: quoted(field.jsonName) })
    const name = nameOf(field.name)
    const scalar = isFieldSet(field, FIELD.type) ? SCALAR_NAMES.get(field.type) : undefined
    const type = field.typeName === '' ? (scalar ?? fail(`the field ${name} has no type`)) : pathOf(field.typeName)
    const found = { label: isInOneof ? '' : this.#label(field), type, name, number: field.number, options }
    if (field.type !== wkt.FieldDescriptorProto_Type.GROUP) return found
    const group = siblings.get(type.slice(type.lastIndexOf('.') + 1)) ?? fail(`the group ${name} has no type beside it`)
    siblings.delete(group.name)
    return { ...found, type: group.name, group }
  }

  #enum(source: wkt.EnumDescriptorProto): Enum {
    const ranges = source.reservedRange.map(({ start, end }) => ({ from: start, to: end }))
    return {
      name: nameOf(source.name),
      visibility: VISIBILITIES[source.visibility] ?? '',
      options: this.#options('Enum', source.options),
      reserved: [...ranges, ...source.reservedName].map(each => [each]),
      values: source.value.map(({ name, number, options }) => ({
        name: nameOf(name),
        number,
        options: this.#options('EnumValue', options)
      }))
    }
  }

  #service(service: wkt.ServiceDescriptorProto): Service {
    return {
      name: nameOf(service.name),
      options: this.#options('Service', service.options),
      methods: service.method.map(each => ({
        name: nameOf(each.name),
        input: { type: pathOf(each.inputType), isStream: each.clientStreaming },
        output: { type: pathOf(each.outputType), isStream: each.serverStreaming },
        options: this.#options('Method', each.options)
      }))
    }
  }
}
