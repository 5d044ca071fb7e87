// Whether a reader's schema can read what a writer's has written, with the verdicts and names of Confluent's registry.
// Messages are paired by name, and fields by number. Each pair of messages is compared once, from a list, so neither
// recursive types nor long chains of types are a danger.
import { type Comparison, type Incompatibility, SchemaError } from '../base/format.ts'
import { type Container, entryOf, type LinkedField, type MessageType, messageOf } from './link.ts'
import { fieldsOf } from './members.ts'
import type { Scalar } from './model.ts'

/** Of fields and messages that are looked at. */
export const COMPARISON_STEPS_MAX = 1_000_000
export const INCOMPATIBILITIES_MAX = 100

/** Types of one list have the same encoding. */
const ENCODINGS: readonly (readonly (Scalar | 'an enum')[])[] = [
  ['int32', 'int64', 'uint32', 'uint64', 'bool', 'an enum'],
  ['sint32', 'sint64'],
  ['fixed32', 'sfixed32'],
  ['fixed64', 'sfixed64'],
  ['string', 'bytes'],
  ['float'],
  ['double']
]
const NEW_NUMBER = 'add a field with a new number for the new type, and reserve this number'

interface Pair {
  readonly writer: MessageType
  readonly reader: MessageType
  /** The fields that have this type, and the pairs that they belong to. */
  readonly users: { readonly path: string; readonly owner: Pair }[]
}

const localName = ({ scope, file }: MessageType): string =>
  scope.fullName.slice(file.package ? file.package.length + 1 : 0)
const encodingOf = ({ type }: LinkedField): readonly string[] =>
  ENCODINGS.find(each => each.includes(typeof type === 'string' ? type : 'an enum')) ?? []

function kindOf(field: LinkedField): string {
  if (entryOf(field) !== undefined) return 'map'
  return field.isDelimited ? 'group' : messageOf(field) ? 'message' : 'scalar'
}

function typeText(field: LinkedField, depth = 0): string {
  const entry = depth === 0 ? entryOf(field) : undefined
  if (entry !== undefined) return `map<${typeText(entry[0], 1)}, ${typeText(entry[1], 1)}>`
  return typeof field.type === 'string'
    ? field.type
    : `${field.isDelimited ? 'group ' : ''}${field.type.scope.fullName}`
}

export function incompatibilities(reader: Container, writer: Container, { newIs }: Comparison): Incompatibility[] {
  return new Comparer(newIs === 'reader').files(writer, reader)
}

class Comparer {
  readonly #isReaderNew: boolean
  readonly #found: Incompatibility[] = []
  readonly #pairs: Pair[] = []
  readonly #known = new Map<MessageType, Map<MessageType, Pair>>()
  readonly #refused = new Set<Pair>()
  #current: Pair | undefined
  #steps = 0

  constructor(isReaderNew: boolean) {
    this.#isReaderNew = isReaderNew
  }

  files(writer: Container, reader: Container): Incompatibility[] {
    if (writer.file.package !== reader.file.package) {
      const [before, after] = this.#oldAndNew(writer.file.package || '(none)', reader.file.package || '(none)')
      this.#add(
        'PACKAGE_CHANGED',
        'package',
        `was changed from ${before} to ${after}`,
        'keep the package, or use a new subject'
      )
    }
    this.#nested(writer, reader)
    for (const pair of this.#pairs) {
      this.#current = pair
      this.#message(pair)
    }
    for (const pair of this.#refused) {
      for (const { path, owner } of pair.users) {
        const name = localName(pair.reader)
        this.#current = owner
        this.#add(
          'FIELD_NAMED_TYPE_CHANGED',
          path,
          `has the type ${name}, which was changed incompatibly`,
          `mend ${name}`
        )
      }
    }
    return this.#found
  }

  #oldAndNew<T>(ofWriter: T, ofReader: T): [T, T] {
    return this.#isReaderNew ? [ofWriter, ofReader] : [ofReader, ofWriter]
  }

  #add(kind: string, path: string, change: string, cure: string): void {
    if (this.#current !== undefined) this.#refused.add(this.#current)
    if (this.#found.length < INCOMPATIBILITIES_MAX) this.#found.push({ kind, path, change, cure })
  }

  /** Each of the two is a change and its cure. */
  #addEither(kind: string, path: string, ifReaderIsNew: [string, string], ifWriterIsNew: [string, string]): void {
    this.#add(kind, path, ...(this.#isReaderNew ? ifReaderIsNew : ifWriterIsNew))
  }

  #spend(steps: number): void {
    this.#steps += steps
    if (this.#steps > COMPARISON_STEPS_MAX)
      throw new SchemaError(`the comparison of the two schemas takes more than ${COMPARISON_STEPS_MAX} steps`)
  }

  #pair(writer: MessageType, reader: MessageType): Pair {
    const ofWriter = this.#known.get(writer) ?? new Map<MessageType, Pair>()
    const known = ofWriter.get(reader)
    if (known !== undefined) return known
    const pair: Pair = { writer, reader, users: [] }
    this.#known.set(writer, ofWriter.set(reader, pair))
    this.#pairs.push(pair)
    return pair
  }

  #nested(writer: Container, reader: Container): void {
    this.#spend(1 + writer.messages.length + reader.messages.length)
    const partners = new Map(reader.messages.map(each => [each.source.name, each]))
    for (const type of writer.messages.filter(each => !each.isMapEntry && each.madeFor === undefined)) {
      const partner = partners.get(type.source.name)
      if (partner !== undefined) this.#pair(type, partner)
      else
        this.#addEither(
          'MESSAGE_REMOVED',
          localName(type),
          ['was removed or renamed', 'keep the message, and mark it with option deprecated = true'],
          ['was added, and the old schema does not have it', 'define the message in a schema of its own, and import it']
        )
    }
  }

  #message({ writer, reader }: Pair): void {
    this.#spend(writer.fields.length + reader.fields.length)
    const name = localName(reader)
    const written = fieldsOf(writer).byNumber
    const read = fieldsOf(reader).byNumber
    const keptOneofs = new Set([
      ...reader.source.oneofs.map(each => each.name),
      ...writer.fields.filter(each => read.has(each.number)).map(each => each.oneof)
    ])
    this.#joinedOneofs(reader, written)
    for (const field of writer.fields) {
      const partner = read.get(field.number)
      const path = `${name}.${(partner && this.#isReaderNew ? partner : field).name}`
      if (partner !== undefined) this.#field(field, partner, path)
      else if (field.oneof !== undefined && keptOneofs.has(field.oneof))
        this.#addEither(
          'ONEOF_FIELD_REMOVED',
          path,
          [`was removed from the oneof ${field.oneof}`, 'keep the field, and mark it with [deprecated = true]'],
          [`was added to the oneof ${field.oneof}`, 'add the field outside of the oneof']
        )
      else if (field.isRequired) this.#required('REQUIRED_FIELD_REMOVED', path, !this.#isReaderNew)
    }
    for (const field of reader.fields.filter(each => each.isRequired && !written.has(each.number)))
      this.#required('REQUIRED_FIELD_ADDED', `${name}.${field.name}`, this.#isReaderNew)
    this.#nested(writer, reader)
  }

  #required(kind: string, path: string, isAdded: boolean): void {
    if (isAdded) this.#add(kind, path, 'was added as a required field', 'make it optional')
    else this.#add(kind, path, 'is required, and was removed', 'keep the field')
  }

  /** A reader keeps only one member of a oneof, so it loses data if the writer could set several of them. */
  #joinedOneofs(reader: MessageType, written: ReadonlyMap<number, LinkedField>): void {
    for (const { name, fields } of reader.source.oneofs) {
      const members = fields.flatMap(each => written.get(each.number) ?? [])
      if (new Set(members.map(each => each.oneof ?? each.number)).size < 2) continue
      const plain = members.filter(each => each.oneof === undefined)
      const names =
        members
          .slice(0, 5)
          .map(each => each.name)
          .join(', ') + (members.length > 5 ? ' and others' : '')
      this.#addEither(
        plain.length > 1 ? 'MULTIPLE_FIELDS_MOVED_TO_ONEOF' : 'FIELD_MOVED_TO_EXISTING_ONEOF',
        `${localName(reader)}.${name}`,
        [
          `joins ${names}, which could be set together before`,
          'leave these fields where they were, and give the oneof new fields'
        ],
        [`was split, so that ${names} can be set together`, 'keep these fields in one oneof']
      )
    }
  }

  #field(writer: LinkedField, reader: LinkedField, path: string): void {
    const [before, after] = this.#oldAndNew(writer, reader)
    const changed = (kind: string, cure = NEW_NUMBER): void =>
      this.#add(kind, path, `was changed from ${typeText(before)} to ${typeText(after)}`, cure)
    const compare = (written: LinkedField, read: LinkedField): void => {
      const from = messageOf(written)
      const to = messageOf(read)
      if (kindOf(written) !== kindOf(read)) changed('FIELD_KIND_CHANGED')
      else if (from !== undefined && to !== undefined) {
        if (localName(from) !== localName(to)) changed('FIELD_NAMED_TYPE_CHANGED')
        else this.#pair(from, to).users.push({ path, owner: this.#current as Pair })
      } else if (encodingOf(written) !== encodingOf(read)) {
        const alike = encodingOf(this.#oldAndNew(written, read)[0])
        changed('FIELD_SCALAR_KIND_CHANGED', `use ${alike.join(' or ')}, or ${NEW_NUMBER}`)
      } else if (!encodingOf(read).includes('string') && written === writer) this.#labels(before, after, path)
    }
    const writtenEntry = entryOf(writer)
    const readEntry = entryOf(reader)
    if (writtenEntry === undefined || readEntry === undefined) compare(writer, reader)
    else for (const index of [0, 1] as const) compare(writtenEntry[index], readEntry[index])
  }

  #labels({ source: before }: LinkedField, { source: after }: LinkedField, path: string): void {
    if (before.label === '' || after.label === '' || before.label === after.label) return
    const cure = `keep it ${before.label}, and add a field with a new number`
    this.#add('FIELD_NUMERIC_LABEL_CHANGED', path, `was changed from ${before.label} to ${after.label}`, cure)
  }
}
