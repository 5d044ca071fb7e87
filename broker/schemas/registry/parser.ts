// Parses a schema together with the versions that it refers to, and remembers the results within a limit.
import { createHash } from 'node:crypto'
import {
  type Imported,
  type Schema,
  SchemaError,
  type SchemaFormat,
  type SchemaType
} from '../../../protocol/schema-formats/base/format.ts'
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

  /** `subject` gives the context of the references. Throws a SchemaError. */
  parse(state: RegistryState, subject: string, content: Content, isNew: boolean): Schema {
    const format = this.formats.get(content.schemaType)
    if (format === undefined) throw new FormatMissing(content.schemaType)
    const source = { text: content.schema, imports: importsOf(state, subject, content) }
    const whole = JSON.stringify([content.schemaType, isNew, source])
    const key = createHash('sha256').update(whole).digest('base64')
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
    if (!this.#prints.has(version)) {
      try {
        const schema = this.parse(state, version.subject, version, false)
        this.#prints.set(version, { text: schema.text, normalized: schema.normalized() })
      } catch (error) {
        if (!(error instanceof SchemaError)) throw error
        this.#prints.set(version, null)
      }
    }
    return this.#prints.get(version) ?? null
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
