// The normal form of a file: what can be sorted is sorted, names are full, and each option has one spelling. So the text
// and the descriptor of one file have the same normal form. Messages keep their order, because records name them by it.
import { optionsType } from './built-in.ts'
import {
  type Container,
  entryOf,
  type LinkedField,
  type MessageType,
  messageNamed,
  messageOf,
  type Scope
} from './link.ts'
import {
  camelCase,
  type Declarations,
  type Enum,
  entryName,
  type Field,
  type File,
  IMPORT_KINDS,
  type Literal,
  type Message,
  type Method,
  type Option,
  type Reserved,
  type Service
} from './model.ts'
import { interpret, literalOf, type OptionsKind, optionsOf, scalarValue } from './options.ts'

const byText = (one: string, other: string): number => (one < other ? -1 : Number(one > other))
const byNumber = (one: { number: number }, other: { number: number }): number => one.number - other.number

export function normalize(root: Container): File {
  const { file, scope } = root
  const imports = new Map(file.imports.map(each => [`${IMPORT_KINDS.indexOf(each.kind)}${each.path}`, each]))
  return {
    syntax: file.syntax === 'proto2' ? '' : file.syntax,
    package: file.package,
    imports: [...imports].sort(([one], [other]) => byText(one, other)).map(([, each]) => each),
    options: options('File', file.options, scope),
    ...declarations(root, new Set()),
    services: file.services.map(each => service(each, scope))
  }
}

function options(kind: OptionsKind, given: readonly Option[], scope: Scope): Option[] {
  if (given.length === 0) return []
  const type = optionsType(kind)
  const { values, others } = interpret(type, given, scope)
  return [...optionsOf(type, values), ...others]
    .map(({ name, value }) => ({ key: name.join('.').replace(/[()]/g, ''), option: { name, value: sorted(value) } }))
    .sort((one, other) => byText(one.key, other.key))
    .map(each => each.option)
}

function sorted(literal: Literal): Literal {
  if (literal.kind === 'list') return { kind: 'list', items: literal.items.map(sorted) }
  if (literal.kind !== 'message') return literal
  const entries = [...literal.entries].sort(([one], [other]) => byText(one, other))
  return { kind: 'message', entries: new Map(entries.map(([key, value]) => [key, sorted(value)])) }
}

/** `entries` are printed as maps. */
function declarations(container: Container, entries: ReadonlySet<unknown>): Omit<Declarations, 'options'> {
  const extended = new Map<string, Field[]>()
  for (const each of container.extensions) {
    const name = `.${each.extendee?.scope.fullName}`
    if (!extended.has(name)) extended.set(name, [])
    extended.get(name)?.push(field(each))
  }
  return {
    messages: container.messages.filter(each => each.madeFor === undefined && !entries.has(each)).map(message),
    enums: container.enums.map(each => enumeration(each.source, each.scope)),
    extends: [...extended].map(([extendee, fields]) => ({ extendee, fields: fields.sort(byNumber) }))
  }
}

function message(type: MessageType): Message {
  const { source, scope } = type
  const outer = scope.parent as Scope
  const members = new Map<string | undefined, Field[]>()
  for (const each of type.fields.toSorted(byNumber)) {
    if (!members.has(each.oneof)) members.set(each.oneof, [])
    members.get(each.oneof)?.push(field(each))
  }
  const oneofOptions = new Map(source.oneofs.map(each => [each.name, each.options]))
  return {
    name: source.name,
    visibility: source.visibility,
    options: options('Message', source.options, outer),
    fields: members.get(undefined) ?? [],
    oneofs: [...members].flatMap(([name, fields]) =>
      name === undefined ? [] : [{ name, fields, options: options('Oneof', oneofOptions.get(name) ?? [], scope) }]
    ),
    reserved: reserved(source.reserved),
    extensionRanges: source.extensionRanges
      .flatMap(each => {
        const shared = options('ExtensionRange', each.options, outer)
        return each.ranges.map(range => ({ ranges: [range] as const, options: shared }))
      })
      .sort((one, other) => one.ranges[0].from - other.ranges[0].from),
    ...declarations(type, new Set(type.fields.filter(isWrittenAsMap).map(messageOf)))
  }
}

/** True if `map<,>` would declare the very type that the field has. */
function isWrittenAsMap(linked: LinkedField): boolean {
  const type = messageOf(linked)
  if (type === undefined || entryOf(linked) === undefined) return false
  const isBare = type.messages.length + type.enums.length + type.extensions.length === 0
  return (
    linked.source.mapKey !== undefined ||
    (isBare && !linked.extendee && type.scope.parent === linked.scope && type.source.name === entryName(linked.name))
  )
}

const typeName = ({ type }: LinkedField): string => (typeof type === 'string' ? type : `.${type.scope.fullName}`)

function field(linked: LinkedField): Field {
  const { source, type } = linked
  const given = source.options.flatMap((option): Option[] => {
    const { name, value } = option
    if (name[0] === 'json_name' && value.kind === 'string' && value.bytes.toString() === camelCase(source.name))
      return []
    const parsed = name[0] === 'default' && typeof type === 'string' ? scalarValue(type, value) : undefined
    return [parsed === undefined ? option : { name, value: literalOf(type, parsed) }]
  })
  const found = { ...source, options: options('Field', given, linked.scope) }
  if (source.group) return { ...found, group: message(type as MessageType) }
  const entry = isWrittenAsMap(linked) ? entryOf(linked) : undefined
  if (entry) return { ...found, label: '', mapKey: typeName(entry[0]), type: typeName(entry[1]) }
  return source.mapKey === undefined ? { ...found, type: typeName(linked) } : found
}

function reserved(statements: readonly Reserved[]): Reserved[] {
  const items = statements.flat()
  return [
    ...items.filter(each => typeof each !== 'string').sort((one, other) => one.from - other.from),
    ...items.filter(each => typeof each === 'string').sort(byText)
  ].map(each => [each])
}

function enumeration(source: Enum, scope: Scope): Enum {
  return {
    ...source,
    options: options('Enum', source.options, scope),
    reserved: reserved(source.reserved),
    values: source.values
      .map(each => ({ ...each, options: options('EnumValue', each.options, scope) }))
      .sort((one, other) => byNumber(one, other) || byText(one.name, other.name))
  }
}

function service(source: Service, scope: Scope): Service {
  const argument = (given: Method['input']): Method['input'] => {
    const type = messageNamed(scope, given.type)
    return type === undefined ? given : { ...given, type: `.${type.scope.fullName}` }
  }
  return {
    name: source.name,
    options: options('Service', source.options, scope),
    methods: source.methods.map(each => ({
      name: each.name,
      input: argument(each.input),
      output: argument(each.output),
      options: options('Method', each.options, scope)
    }))
  }
}
