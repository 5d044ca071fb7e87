// Resolves the names of files to types, and works out how each field is written. The names form a tree of scopes, so a
// look-up costs no more in a large schema than in a small one.
import {
  camelCase,
  type Declarations,
  EDITIONS,
  EMPTY_MESSAGE,
  type Enum,
  entryName,
  type Field,
  type File,
  isScalar,
  type Message,
  NAME_LENGTH_MAX,
  NESTING_MAX,
  type Option,
  optionValue,
  optionWord,
  refuse,
  type Scalar,
  shortened,
  word
} from './model.ts'

/** Of the messages, maps, enums and extensions of a schema together with all that it refers to. */
export const DECLARATIONS_MAX = 30_000

/** A package, a message, an enum or an extension. */
export interface Scope {
  readonly fullName: string
  readonly parent: Scope | undefined
  children?: Map<string, Scope>
  type?: MessageType | EnumType
  extension?: LinkedField
}

/** The types and extensions of a file or a message, in the order of its descriptor. */
export interface Container {
  readonly scope: Scope
  readonly file: File
  /** With the types of groups and of the entries of maps. */
  readonly messages: MessageType[]
  readonly enums: EnumType[]
  readonly extensions: LinkedField[]
}

export interface MessageType extends Container {
  readonly kind: 'message'
  readonly source: Message
  /** The map or the group for which this type exists, if it is not written as a message. */
  readonly madeFor: Field | undefined
  readonly isMapEntry: boolean
  readonly fields: LinkedField[]
}

export interface EnumType {
  readonly kind: 'enum'
  readonly scope: Scope
  readonly source: Enum
}

export interface LinkedField {
  readonly source: Field
  readonly name: string
  readonly number: number
  /** Where it is declared. */
  readonly scope: Scope
  readonly type: Scalar | MessageType | EnumType
  readonly oneof: string | undefined
  readonly extendee: MessageType | undefined
  readonly isRepeated: boolean
  readonly isRequired: boolean
  /** False if a reader cannot tell an absent value from zero. */
  readonly hasPresence: boolean
  readonly isPacked: boolean
  /** Written between two tags, as a group is, and not after its length. */
  readonly isDelimited: boolean
  readonly checksUtf8: boolean
}

const FEATURES = ['field_presence', 'repeated_field_encoding', 'message_encoding', 'utf8_validation'] as const
type Features = Readonly<Record<(typeof FEATURES)[number], string>>

function featuresOfSyntax(syntax: string): Features {
  const isProto2 = syntax !== 'proto3' && !EDITIONS.has(syntax)
  return {
    field_presence: syntax === 'proto3' ? 'IMPLICIT' : 'EXPLICIT',
    repeated_field_encoding: isProto2 ? 'EXPANDED' : 'PACKED',
    message_encoding: 'LENGTH_PREFIXED',
    utf8_validation: isProto2 ? 'NONE' : 'VERIFY'
  }
}

function withFeatures(outer: Features, options: readonly Option[]): Features {
  let features = outer
  for (const { name, value } of options.filter(each => each.name[0] === 'features')) {
    for (const feature of FEATURES) {
      const set = value.kind === 'message' ? value.entries.get(feature) : name[1] === feature ? value : undefined
      if (set?.kind === 'word') features = { ...features, [feature]: set.text }
    }
  }
  return features
}

export const qualified = (scope: Scope, name: string): string => (scope.fullName ? `${scope.fullName}.${name}` : name)
export const messageOf = ({ type }: LinkedField): MessageType | undefined =>
  typeof type !== 'string' && type.kind === 'message' ? type : undefined
export const isPackable = (type: LinkedField['type']): boolean =>
  typeof type === 'string' ? type !== 'string' && type !== 'bytes' : type.kind === 'enum'

/** The key and the value, if the field is a map. */
export function entryOf(field: LinkedField): readonly [LinkedField, LinkedField] | undefined {
  const type = messageOf(field)
  return field.isRepeated && type?.isMapEntry ? (type.fields as [LinkedField, LinkedField]) : undefined
}

export function jsonNameOf({ name, options }: Field): string {
  const given = optionValue(options, 'json_name')
  return given?.kind === 'string' ? given.bytes.toString() : camelCase(name)
}

/** With the nested ones, outer ones first. */
export function allMessages(container: Container): MessageType[] {
  const all = [...container.messages]
  for (const each of all) for (const nested of each.messages) all.push(nested)
  return all
}

/** Searches from the innermost scope outwards. */
export function lookUp<T>(from: Scope, name: string, pick: (scope: Scope) => T | undefined): T | undefined {
  const isFull = name.startsWith('.')
  const parts = (isFull ? name.slice(1) : name).split('.')
  for (let outer: Scope | undefined = from; outer !== undefined; outer = outer.parent) {
    if (isFull && outer.parent !== undefined) continue
    let scope: Scope | undefined = outer
    for (let at = 0; scope !== undefined && at < parts.length; at++) scope = scope.children?.get(parts[at] as string)
    const found = scope && pick(scope)
    if (found !== undefined) return found
  }
  return undefined
}

export function messageNamed(from: Scope, name: string): MessageType | undefined {
  return lookUp(from, name, ({ type }) => (type?.kind === 'message' ? type : undefined))
}

export function undefinedType(place: string, name: string): never {
  return refuse(
    place,
    `type "${name}" is not defined: define it, or import its file, with a reference unless it is built in`
  )
}

function entryMessage({ name, type }: Field, key: string): Message {
  return {
    ...EMPTY_MESSAGE,
    name: entryName(name),
    options: [{ name: ['map_entry'], value: word('true') }],
    fields: [
      { label: '', type: key, name: 'key', number: 1, options: [] },
      { label: '', type, name: 'value', number: 2, options: [] }
    ]
  }
}

function isEntry({ options, fields, oneofs }: Message): boolean {
  const isPlain = (field: Field, index: number): boolean =>
    field.number === index + 1 && field.label !== 'repeated' && field.mapKey === undefined && !field.group
  return (
    optionWord(options, 'map_entry') === 'true' &&
    oneofs.length === 0 &&
    fields.length === 2 &&
    fields.every(isPlain) &&
    isScalar((fields[0] as Field).type)
  )
}

/** A field whose type is not resolved yet. */
interface Member {
  readonly field: Field
  readonly features: Features
  readonly oneof?: string
  readonly extendee?: string
}

/** The types of a schema and its imports. A file sees all that were added before it, and its own names hide theirs. */
export class Types {
  readonly root: Scope = { fullName: '', parent: undefined }
  /** By the full name of the message that they extend, and by number. */
  readonly extensions = new Map<string, Map<number, LinkedField>>()
  #unresolved: (readonly [Container, Member])[] = []
  #declarations = 0

  add(file: File): Container {
    const parts = file.package === '' ? [] : file.package.split('.')
    if (parts.length > NESTING_MAX) refuse('the package', `its name has more than ${NESTING_MAX} parts`)
    const scope = parts.reduce((outer, name) => outer.children?.get(name) ?? this.#declare(outer, name), this.root)
    const container: Container = { scope, file, messages: [], enums: [], extensions: [] }
    this.#unresolved = []
    this.#fill(container, file, [], withFeatures(featuresOfSyntax(file.syntax), file.options))
    for (const [owner, member] of this.#unresolved) this.#link(owner, member)
    return container
  }

  #declare(parent: Scope, name: string): Scope {
    const scope: Scope = { fullName: qualified(parent, name), parent }
    if (scope.fullName.length > NAME_LENGTH_MAX)
      refuse(shortened(scope.fullName), `a full name has at most ${NAME_LENGTH_MAX} characters`)
    if (++this.#declarations > DECLARATIONS_MAX) refuse(scope.fullName, `there are more than ${DECLARATIONS_MAX} types`)
    parent.children ??= new Map()
    parent.children.set(name, scope)
    return scope
  }

  #fill(container: Container, source: Declarations, own: readonly Member[], features: Features): void {
    const extensions = source.extends.flatMap(({ extendee, fields }) =>
      fields.map((field): Member => ({ field, features, extendee }))
    )
    // In the stored text, a file has its messages before its extensions, and a message has them after all fields.
    const [early, late] = 'kind' in container ? [[], source.messages] : [source.messages, []]
    for (const message of early) this.#addMessage(container, message, features, undefined)
    for (const member of [...own, ...extensions]) {
      const { field } = member
      const made = field.mapKey === undefined ? field.group : entryMessage(field, field.mapKey)
      if (made !== undefined) this.#addMessage(container, made, features, field)
      this.#unresolved.push([container, member])
    }
    for (const message of late) this.#addMessage(container, message, features, undefined)
    for (const each of source.enums) {
      const scope = this.#declare(container.scope, each.name)
      scope.type = { kind: 'enum', scope, source: each }
      container.enums.push(scope.type)
    }
  }

  #addMessage(outer: Container, source: Message, inherited: Features, madeFor: Field | undefined): void {
    const scope = this.#declare(outer.scope, source.name)
    const type: MessageType = {
      kind: 'message',
      scope,
      file: outer.file,
      source,
      madeFor,
      isMapEntry: isEntry(source),
      fields: [],
      messages: [],
      enums: [],
      extensions: []
    }
    scope.type = type
    outer.messages.push(type)
    const features = withFeatures(inherited, source.options)
    const plain = source.fields.map((field): Member => ({ field, features }))
    const inOneofs = source.oneofs.flatMap(({ name, fields, options }) => {
      const ofOneof = withFeatures(features, options)
      return fields.map((field): Member => ({ field, features: ofOneof, oneof: name }))
    })
    const members = [...plain.filter(each => !each.field.group), ...inOneofs, ...plain.filter(each => each.field.group)]
    this.#fill(type, source, members, features)
  }

  #link(owner: Container | MessageType, member: Member): void {
    const { field } = member
    const { scope } = owner
    const isInEntry = 'kind' in owner && owner.isMapEntry
    const missing = (name: string): never => {
      const map = isInEntry ? owner.madeFor : undefined
      const place = map ? qualified(scope.parent as Scope, map.name) : qualified(scope, shortened(field.name))
      return undefinedType(place, name)
    }
    if (field.name.length > NAME_LENGTH_MAX)
      refuse(qualified(scope, shortened(field.name)), `a name has at most ${NAME_LENGTH_MAX} characters`)
    const name = field.mapKey === undefined ? field.type : entryName(field.name)
    const type = isScalar(name) && !field.group ? name : (lookUp(scope, name, each => each.type) ?? missing(name))
    const extendee =
      member.extendee === undefined ? undefined : (messageNamed(scope, member.extendee) ?? missing(member.extendee))
    const linked = linkedField(member, { scope, type, extendee }, isInEntry)
    if (extendee === undefined) (owner as MessageType).fields.push(linked)
    else {
      owner.extensions.push(linked)
      const holder = scope.children?.get(field.name) ?? this.#declare(scope, field.name)
      holder.extension = linked
      const known = this.extensions.get(extendee.scope.fullName) ?? new Map<number, LinkedField>()
      this.extensions.set(extendee.scope.fullName, known.set(field.number, linked))
    }
  }
}

function linkedField(
  { field, oneof, features: inherited }: Member,
  { scope, type, extendee }: Pick<LinkedField, 'scope' | 'type' | 'extendee'>,
  isInEntry: boolean
): LinkedField {
  const features = withFeatures(inherited, field.options)
  const isRepeated = field.label === 'repeated' || field.mapKey !== undefined
  const isMessage = typeof type !== 'string' && type.kind === 'message'
  const isExplicit = field.label !== '' || isMessage || oneof !== undefined || extendee !== undefined
  const packed = optionWord(field.options, 'packed') ?? String(features.repeated_field_encoding === 'PACKED')
  const mayBeDelimited = isMessage && !type.isMapEntry && !isInEntry
  return {
    source: field,
    name: field.name,
    number: field.number,
    scope,
    type,
    oneof,
    extendee,
    isRepeated,
    isRequired: field.label === 'required' || features.field_presence === 'LEGACY_REQUIRED',
    hasPresence: !isRepeated && (isExplicit || features.field_presence !== 'IMPLICIT'),
    isPacked: isRepeated && isPackable(type) && packed === 'true',
    isDelimited: field.group !== undefined || (mayBeDelimited && features.message_encoding === 'DELIMITED'),
    checksUtf8: features.utf8_validation === 'VERIFY'
  }
}
