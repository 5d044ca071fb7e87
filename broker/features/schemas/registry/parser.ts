// Parses a schema together with the versions that it refers to, and remembers the results within a limit.
import { createHash } from 'node:crypto'
import {
  type Imported,
  type Schema,
  SchemaError,
  type SchemaFormat,
  type SchemaSource,
  type SchemaType
} from '../../../../protocol/schema-formats/base/format.ts'
import type { Content, Reference } from './content.ts'
import type { Version } from './records.ts'
import { type RegistryState, subjectOfReference } from './state.ts'

/** The most that the direct and indirect references of one schema may have. */
const IMPORTS_MAX = 1000
const IMPORTED_CHARACTERS_MAX = 4 * 1024 * 1024
/** Characters of text. A parsed schema takes some tens of times as many bytes. */
const CACHED_CHARACTERS_MAX = 2 * 1024 * 1024
const ENTRY_CHARACTERS = 200

/** Thrown if the code for a type is not loaded. The caller loads it, and decides again. */
export class FormatMissing extends Error {
  readonly type: SchemaType

  constructor(type: SchemaType) {
    super(`${type} is not loaded`)
    this.type = type
  }
}

export interface TypedSource extends SchemaSource {
  readonly type: SchemaType
}

export const digestOf = (text: string): string => createHash('sha256').update(text).digest('base64')

/** `subject` gives the context of the references. Throws a SchemaError. */
export function sourceOf(state: RegistryState, subject: string, content: Content): TypedSource {
  return { type: content.schemaType, text: content.schema, imports: importsOf(state, subject, content) }
}

export interface Prints {
  readonly text: string
  readonly normalized: string
}

export class Parser {
  readonly formats = new Map<SchemaType, SchemaFormat>()
  /** The entry that was used last comes last. */
  readonly #cache = new Map<string, { readonly schema: Schema; readonly characters: number }>()
  #characters = 0
  readonly #prints = new WeakMap<Version, Prints | null>()
  readonly #meanings = new WeakMap<Version, string | null>()
  readonly #recordNames = new WeakMap<Version, readonly string[] | null>()

  /** `subject` gives the context of the references. Throws a SchemaError. */
  parse(state: RegistryState, subject: string, content: Content, isNew: boolean): Schema {
    return this.parseSource(sourceOf(state, subject, content), isNew)
  }

  parseSource(source: TypedSource, isNew: boolean): Schema {
    const format = this.formats.get(source.type)
    if (format === undefined) throw new FormatMissing(source.type)
    const whole = JSON.stringify([isNew, source])
    const key = digestOf(whole)
    const entry = this.#cache.get(key) ?? {
      schema: format.parse(source, isNew),
      characters: whole.length + ENTRY_CHARACTERS
    }
    if (!this.#cache.delete(key)) this.#characters += entry.characters
    for (const [oldest, { characters }] of this.#cache) {
      if (this.#characters <= CACHED_CHARACTERS_MAX) break
      this.#cache.delete(oldest)
      this.#characters -= characters
    }
    this.#cache.set(key, entry)
    return entry.schema
  }

  /** How this registry prints a version that came from elsewhere. Null if it cannot be parsed. */
  printsOf(state: RegistryState, version: Version): Prints | null {
    return this.#derived(this.#prints, state, version, each => ({ text: each.text, normalized: each.normalized() }))
  }

  /** The digest of `Schema.meaning`. Null if the version cannot be parsed. */
  meaningOf(state: RegistryState, version: Version): string | null {
    return this.#derived(this.#meanings, state, version, each => digestOf(each.meaning()))
  }

  recordNamesOf(state: RegistryState, version: Version): readonly string[] {
    return this.#derived(this.#recordNames, state, version, each => each.recordNames) ?? []
  }

  #derived<T>(known: WeakMap<Version, T | null>, state: RegistryState, version: Version, of: (schema: Schema) => T) {
    if (known.has(version)) return known.get(version) ?? null
    let source: TypedSource | undefined
    try {
      source = sourceOf(state, version.subject, version)
      known.set(version, of(this.parseSource(source, false)))
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error
      // A missing reference may still be read or imported.
      if (source !== undefined) known.set(version, null)
    }
    return known.get(version) ?? null
  }
}

function targetOf(state: RegistryState, reference: Reference, referrer: string): Version {
  const target = state.version(subjectOfReference(reference, referrer), reference.version)
  if (target === undefined) throw missingReference(reference)
  return target
}

export function missingReference({ name, subject, version }: Reference): SchemaError {
  return new SchemaError(
    `the reference "${name}" names version ${version} of subject "${subject}", which does not exist`
  )
}

/** A name that occurs twice keeps its first version, which also ends a cycle of imported references. */
function importsOf(state: RegistryState, subject: string, content: Content): readonly Imported[] {
  const imports: Imported[] = []
  const names = new Set<string>()
  let characters = 0
  const visit = (referrer: string, { references }: Content): void => {
    for (const reference of references) {
      const target = targetOf(state, reference, referrer)
      if (names.has(reference.name)) continue
      if (target.schemaType !== content.schemaType) {
        throw new SchemaError(`the reference "${reference.name}" has the type ${target.schemaType}`)
      }
      names.add(reference.name)
      characters += target.schema.length
      if (names.size > IMPORTS_MAX || characters > IMPORTED_CHARACTERS_MAX) {
        throw new SchemaError(
          `the references have more than ${IMPORTS_MAX} schemas or ${IMPORTED_CHARACTERS_MAX} characters`
        )
      }
      visit(target.subject, target)
      imports.push({ name: reference.name, text: target.schema })
    }
  }
  visit(subject, content)
  return imports
}
