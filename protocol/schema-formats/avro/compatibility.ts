// Decides whether a reader's schema can read all that a writer's schema can write, with the verdicts of Java's
// SchemaCompatibility, and words each reason as a change from the old schema to the new one.
import { type Comparison, type Incompatibility, SchemaError } from '../base/format.ts'
import {
  type EnumType,
  type Field,
  isNamed,
  type Named,
  type RecordType,
  remembered,
  rootPath,
  shortened,
  someOf,
  type Type,
  type Union
} from './model.ts'
import { type Reasons, reasonsFor } from './reasons.ts'

export const COMPARISON_STEPS_MAX = 2_000_000
export const COMPARISON_DEPTH_MAX = 600
export const INCOMPATIBILITIES_MAX = 100
/** A pair of named types and a reason take memory, and so count as several steps. */
const STEPS_OF_AN_OBJECT = 10

/** The other types that each primitive type can read. */
const PROMOTIONS: Partial<Record<Type['kind'], readonly Type['kind'][]>> = {
  long: ['int'],
  float: ['int', 'long'],
  double: ['int', 'long', 'float'],
  string: ['bytes'],
  bytes: ['string']
}

type Found = readonly Incompatibility[]
const NONE: Found = []

export function incompatibilities(reader: Type, writer: Type, { newIs }: Comparison): Found {
  return new Comparer(reasonsFor(newIs)).compare(reader, writer, rootPath(newIs === 'reader' ? reader : writer))
}

class Comparer {
  readonly #reasons: Reasons
  readonly #pairs = new Map<Named, Map<Named, Found>>()
  readonly #indexes = new Map<Union, Map<string, Type[]>>()
  #steps = 0
  #depth = 0

  constructor(reasons: Reasons) {
    this.#reasons = reasons
  }

  compare(reader: Type, writer: Type, path: string): Found {
    if (++this.#depth > COMPARISON_DEPTH_MAX)
      throw new SchemaError(
        `the schemas cannot be compared: they are nested more than ${COMPARISON_DEPTH_MAX} types deep`
      )
    this.#step(1)
    const found = this.#compare(reader, writer, path)
    this.#step(found.length * STEPS_OF_AN_OBJECT)
    this.#depth--
    return found
  }

  #compare(reader: Type, writer: Type, path: string): Found {
    if (writer.kind === 'union') return this.#writerUnion(reader, writer, path)
    if (reader.kind === 'union') return this.#readerUnion(reader, writer, path)
    if (reader.kind !== writer.kind)
      return PROMOTIONS[reader.kind]?.includes(writer.kind) ? NONE : [this.#reasons.otherType(path, reader, writer)]
    if (isNamed(reader) && isNamed(writer)) return this.#named(reader, writer, path)
    if ('element' in reader && 'element' in writer)
      return this.compare(reader.element, writer.element, `${path}${reader.kind === 'array' ? '[]' : '{}'}`)
    return NONE
  }

  #writerUnion(reader: Type, writer: Union, path: string): Found {
    const found = new Set<Incompatibility>()
    for (const branch of writer.branches) {
      const reasons = this.compare(reader, branch, path)
      const isOtherType = reasons.length > 0 && reader.kind !== 'union' && reader.kind !== branch.kind
      addTo(found, isOtherType ? [this.#reasons.noBranch('TYPE_MISMATCH', path, reader, branch)] : reasons)
    }
    return [...found]
  }

  /** If a branch was meant for the writer's type, the reasons inside that branch say what to change. */
  #readerUnion(reader: Union, writer: Type, path: string): Found {
    let nearest: Found | undefined
    for (const branch of this.#candidates(reader, writer)) {
      const found = this.compare(branch, writer, path)
      if (found.length === 0) return NONE
      nearest ??= found
    }
    const kind = 'MISSING_UNION_BRANCH'
    return nearest?.map(reason => ({ ...reason, kind })) ?? [this.#reasons.noBranch(kind, path, reader, writer)]
  }

  /** The branches that could read the writer's type. With an index, two large unions take linear time. */
  *#candidates(reader: Union, writer: Type): Iterable<Type> {
    let index = this.#indexes.get(reader)
    if (!index) {
      for (const branch of reader.branches) this.#step(2 + (isNamed(branch) ? 2 * branch.aliases.length : 0))
      index = indexOf(reader)
      this.#indexes.set(reader, index)
    }
    for (const key of isNamed(writer) ? [`full ${writer.name.full}`, `short ${writer.name.short}`] : [writer.kind])
      for (const branch of index.get(key) ?? []) {
        this.#step(1)
        if (!isNamed(branch) || branch.kind === writer.kind) yield branch
      }
  }

  #named(reader: Named, writer: Named, path: string): Found {
    const results = this.#pairs.get(reader) ?? new Map<Named, Found>()
    const known = results.get(writer)
    if (known) return known
    // A pair that is met again inside itself counts as compatible.
    this.#pairs.set(reader, results.set(writer, NONE))
    this.#step(STEPS_OF_AN_OBJECT + reader.aliases.length)
    const found = new Set<Incompatibility>()
    if (reader.name.short !== writer.name.short && !aliasesOf(reader).includes(writer.name.full))
      found.add(this.#reasons.otherName(path, reader, writer))
    if (reader.kind === 'record' && writer.kind === 'record')
      for (const field of reader.fields.values()) addTo(found, this.#field(field, writer, path))
    else if (reader.kind === 'enum' && writer.kind === 'enum') addTo(found, this.#symbols(reader, writer, path))
    else if (reader.kind === 'fixed' && writer.kind === 'fixed' && reader.size !== writer.size)
      found.add(this.#reasons.otherSize(path, reader.size, writer.size))
    const result = found.size === 0 ? NONE : [...found]
    results.set(writer, result)
    return result
  }

  #field(field: Field, writer: RecordType, recordPath: string): Found {
    this.#step(1 + field.aliases.length)
    const matches = [field.name, ...field.aliases].filter(name => writer.fields.has(name))
    if (matches.length === 0 && field.default !== undefined) return NONE
    const path = `${recordPath}.${shownName(field)}`
    if (matches.length === 1)
      return this.compare(field.type, (writer.fields.get(matches[0] as string) as Field).type, path)
    this.#step(STEPS_OF_AN_OBJECT)
    if (matches.length > 1) return [this.#reasons.severalFields(path, someOf(matches, shortened))]
    return [this.#reasons.noDefault(path)]
  }

  #symbols(reader: EnumType, writer: EnumType, path: string): Found {
    if (reader.default !== undefined) return NONE
    this.#step(writer.symbols.length)
    const missing = writer.symbols.filter(symbol => !reader.positions.has(symbol))
    return missing.length === 0 ? NONE : [this.#reasons.noSymbols(path, someOf(missing, shortened))]
  }

  #step(count: number): void {
    this.#steps += count
    if (this.#steps > COMPARISON_STEPS_MAX)
      throw new SchemaError(`the schemas cannot be compared within ${COMPARISON_STEPS_MAX} steps`)
  }
}

const shownName = remembered((field: Field) => shortened(field.name))

function addTo(found: Set<Incompatibility>, more: Found): void {
  for (const each of more) if (found.size < INCOMPATIBILITIES_MAX) found.add(each)
}

/** In Java, an alias without a namespace matches nothing if its type has one. */
const aliasesOf = (type: Named): string[] =>
  type.aliases.filter(alias => alias.namespace !== '' || type.name.namespace === '').map(alias => alias.full)

/** The branches of a union by what they can read. */
function indexOf(union: Union): Map<string, Type[]> {
  const index = new Map<string, Type[]>()
  const add = (key: string, branch: Type): unknown => index.get(key)?.push(branch) ?? index.set(key, [branch])
  for (const branch of union.branches) {
    if (isNamed(branch)) {
      add(`short ${branch.name.short}`, branch)
      for (const name of [branch.name.full, ...aliasesOf(branch)]) add(`full ${name}`, branch)
    } else for (const kind of [branch.kind, ...(PROMOTIONS[branch.kind] ?? [])]) add(kind, branch)
  }
  return index
}
