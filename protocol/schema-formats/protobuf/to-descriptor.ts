// Writes a file as the FileDescriptorProto that protoc makes of its stored text. As in generated code, `json_name` is
// present only where the file sets it. As in Confluent's registry, the entry types of maps follow the declared messages,
// because consumers look up a record's message indexes in this descriptor.
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary
} from '@bufbuild/protobuf'
import * as wkt from '@bufbuild/protobuf/wkt'
import { writeMessage } from './binary.ts'
import { optionsType } from './built-in.ts'
import {
  type Container,
  type EnumType,
  jsonNameOf,
  type LinkedField,
  type MessageType,
  messageNamed,
  type Scope
} from './link.ts'
import { escapedBytes } from './literals.ts'
import { orderOf } from './message-indexes.ts'
import { EDITIONS, type File, type Option, optionValue, type Reserved, refuse, SCALARS, type Service } from './model.ts'
import { interpret, literalOf, type OptionsKind, scalarValue } from './options.ts'

/** A schema has no file name. Confluent's registry gives it this one. */
const FILE_NAME = 'default'

const Type = wkt.FieldDescriptorProto_Type
const Label = wkt.FieldDescriptorProto_Label
const VISIBILITIES = { '': {}, local: { visibility: 1 }, export: { visibility: 2 } } as const

export function toDescriptor(root: Container): Buffer {
  const { file, scope } = root
  const edition = EDITIONS.get(file.syntax)
  const imports = [...new Map(file.imports.map(each => [each.path, each])).values()]
  const needed = imports.filter(each => each.kind !== 'option')
  const positions = (kind: string): number[] => needed.flatMap((each, index) => (each.kind === kind ? [index] : []))
  const descriptor = create(wkt.FileDescriptorProtoSchema, {
    name: FILE_NAME,
    ...(file.package !== '' && { package: file.package }),
    ...(file.syntax === 'proto3' && { syntax: 'proto3' }),
    ...(edition !== undefined && { syntax: 'editions', edition }),
    dependency: needed.map(each => each.path),
    publicDependency: positions('public'),
    weakDependency: positions('weak'),
    optionDependency: imports.filter(each => each.kind === 'option').map(each => each.path),
    messageType: root.messages.map(message),
    enumType: root.enums.map(enumeration),
    extension: root.extensions.map(each => field(each, file)),
    service: file.services.map(each => service(each, scope)),
    ...options('File', wkt.FileOptionsSchema, file.options, scope)
  })
  return Buffer.from(toBinary(wkt.FileDescriptorProtoSchema, descriptor))
}

function options<Schema extends DescMessage>(
  kind: OptionsKind,
  schema: Schema,
  given: readonly Option[],
  scope: Scope
): { options?: MessageShape<Schema> } {
  if (given.length === 0) return {}
  const { values } = interpret(optionsType(kind), given, scope)
  if (values.size === 0) return {}
  try {
    return { options: fromBinary(schema, writeMessage(values)) }
  } catch (cause) {
    // An old schema can give a custom option the number of a standard one, or one that no field can have.
    return refuse(scope.fullName || 'the file', `its options cannot be encoded: ${(cause as Error).message}`)
  }
}

/** The end of a message's range is one above its last number, that of an enum's range is the last number. */
function reserved(statements: readonly Reserved[], above: 0 | 1) {
  const items = statements.flat()
  return {
    reservedName: items.filter(each => typeof each === 'string'),
    reservedRange: items.filter(each => typeof each !== 'string').map(each => rangeOf(each.from, each.to + above))
  }
}

const rangeOf = (start: number, end: number): { start: number; end: number } => ({
  start,
  end: Math.min(end, 2 ** 31 - 1)
})

const isProto3Optional = ({ source }: LinkedField, file: File): boolean =>
  file.syntax === 'proto3' && source.label === 'optional'

function message(type: MessageType): MessageInitShape<typeof wkt.DescriptorProtoSchema> {
  const { source, scope, file } = type
  const outer = scope.parent as Scope
  const oneofDecl = source.oneofs.map(each => ({
    name: each.name,
    ...options('Oneof', wkt.OneofOptionsSchema, each.options, scope)
  }))
  const oneofs = new Map(source.oneofs.map((each, index) => [each.name, index]))
  const taken = new Set([...oneofs.keys(), ...type.fields.map(each => each.name)])
  // An optional field of proto3 is the only member of a oneof, whose name protoc chooses like this.
  const ownOneof = (field: string): number => {
    let name = field.startsWith('_') ? field : `_${field}`
    while (taken.has(name)) name = `X${name}`
    taken.add(name)
    return oneofDecl.push({ name }) - 1
  }
  return {
    name: source.name,
    ...VISIBILITIES[source.visibility],
    field: type.fields.map(each => {
      const oneofIndex = isProto3Optional(each, file) ? ownOneof(each.name) : oneofs.get(each.oneof ?? '')
      return { ...field(each, file), ...(oneofIndex !== undefined && { oneofIndex }) }
    }),
    oneofDecl,
    nestedType: orderOf(type).declaredFirst.map(message),
    enumType: type.enums.map(enumeration),
    extension: type.extensions.map(each => field(each, file)),
    extensionRange: source.extensionRanges.flatMap(({ ranges, options: given }) => {
      const shared = options('ExtensionRange', wkt.ExtensionRangeOptionsSchema, given, outer)
      return ranges.map(each => ({ ...rangeOf(each.from, each.to + 1), ...shared }))
    }),
    ...reserved(source.reserved, 1),
    ...options('Message', wkt.MessageOptionsSchema, source.options, outer)
  }
}

function defaultText({ source, type }: LinkedField): string | undefined {
  const given = optionValue(source.options, 'default')
  const value = given && scalarValue(type, given)
  if (given === undefined || value === undefined) return undefined
  if (Buffer.isBuffer(value)) return type === 'bytes' ? escapedBytes(value) : value.toString()
  // The name of an enum's value is kept, because the value may have aliases.
  const literal = typeof type === 'string' ? literalOf(type, value) : given
  return literal.kind === 'word' ? literal.text : undefined
}

function field(linked: LinkedField, file: File) {
  const { source, type, extendee } = linked
  const defaultValue = defaultText(linked)
  const named = typeof type !== 'string' && type.kind === 'enum' ? Type.ENUM : source.group ? Type.GROUP : Type.MESSAGE
  return {
    name: source.name,
    number: source.number,
    label: linked.isRepeated ? Label.REPEATED : source.label === 'required' ? Label.REQUIRED : Label.OPTIONAL,
    ...(typeof type === 'string'
      ? { type: SCALARS[type] as number }
      : { type: named, typeName: `.${type.scope.fullName}` }),
    ...(extendee && { extendee: `.${extendee.scope.fullName}` }),
    ...(defaultValue !== undefined && { defaultValue }),
    ...(optionValue(source.options, 'json_name') && { jsonName: jsonNameOf(source) }),
    ...(isProto3Optional(linked, file) && { proto3Optional: true }),
    ...options('Field', wkt.FieldOptionsSchema, source.options, linked.scope)
  }
}

function enumeration({ source, scope }: EnumType): MessageInitShape<typeof wkt.EnumDescriptorProtoSchema> {
  return {
    name: source.name,
    ...VISIBILITIES[source.visibility],
    value: source.values.map(each => ({
      name: each.name,
      number: each.number,
      ...options('EnumValue', wkt.EnumValueOptionsSchema, each.options, scope)
    })),
    ...reserved(source.reserved, 0),
    ...options('Enum', wkt.EnumOptionsSchema, source.options, scope)
  }
}

function service(source: Service, scope: Scope): MessageInitShape<typeof wkt.ServiceDescriptorProtoSchema> {
  const fullName = (name: string): string => {
    const type = messageNamed(scope, name)
    return type === undefined ? name : `.${type.scope.fullName}`
  }
  return {
    name: source.name,
    method: source.methods.map(({ name, input, output, options: given }) => ({
      name,
      inputType: fullName(input.type),
      outputType: fullName(output.type),
      ...(input.isStream && { clientStreaming: true }),
      ...(output.isStream && { serverStreaming: true }),
      ...options('Method', wkt.MethodOptionsSchema, given, scope)
    })),
    ...options('Service', wkt.ServiceOptionsSchema, source.options, scope)
  }
}
