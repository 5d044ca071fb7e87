// JSON Schema, drafts 4 to 2020-12: reads a schema, and prints the texts that the registry stores.
import {
  type Codec,
  type Comparison,
  type Incompatibility,
  type Schema,
  SchemaError,
  type SchemaFormat,
  type SchemaSource
} from '../base/format.ts'
import { isObject, type Json, parseJson, printJson, withSortedKeys } from '../base/json-tree.ts'
import { jsonCodec } from './codec/codec.ts'
import { differences } from './compare/compare.ts'
import { explained } from './compare/wording.ts'
import { Documents, missingMessage } from './documents.ts'
import { draftRefusal } from './drafts.ts'
import { effectivePart } from './effective.ts'
import { modelOf, type Subschema } from './model.ts'
import { Steps } from './steps.ts'
import { plainOf } from './values.ts'

/** For the work that is not linear in the length of the text: URLs and unusual patterns. */
const READING_STEPS_MAX = 2_000_000

export const jsonSchema: SchemaFormat = {
  parse: (source, isNew) => new JsonSchema(source, isNew),
  importsOf: text => new Documents(rootOf(text), [], readingSteps()).missing()
}

class JsonSchema implements Schema {
  readonly type = 'JSON'
  readonly text: string
  readonly recordNames: readonly string[]
  readonly #model: Subschema
  #codec: Codec | undefined

  constructor({ text, imports }: SchemaSource, isNew: boolean) {
    const root = rootOf(text)
    const steps = readingSteps()
    const documents = new Documents(root, imports, steps)
    const [missing] = isNew ? documents.missing() : []
    if (missing !== undefined) throw new SchemaError(missingMessage(missing))
    const model = modelOf(documents, isNew, steps)
    if (isNew) checkDraft(documents, model.used)
    const title = isObject(root) ? root.get('title') : undefined
    this.#model = model.root
    this.text = printJson(root)
    this.recordNames = typeof title === 'string' && title !== '' ? [title] : []
  }

  normalized(): string {
    return printJson(withSortedKeys(parseJson(this.text)))
  }

  meaning(): string {
    return this.normalized()
  }

  formatted(): null {
    return null
  }

  incompatibilities(writer: Schema, { newIs, isLenient }: Comparison): readonly Incompatibility[] {
    const found = differences((writer as JsonSchema).#model, this.#model, isLenient)
    const title = (newIs === 'reader' ? this : writer).recordNames[0]
    return found.map(each => explained(each, newIs, title))
  }

  codec(): Codec {
    this.#codec ??= jsonCodec(this.#model, this.recordNames[0])
    return this.#codec
  }
}

const readingSteps = (): Steps => new Steps(READING_STEPS_MAX, 'reading the $refs and patterns of the schema')

function rootOf(text: string): Json {
  const root = parseJson(text)
  if (!isObject(root) && typeof root !== 'boolean') throw new SchemaError('a JSON Schema is an object, true or false')
  return root
}

function checkDraft({ root: { schema, resource } }: Documents, used: ReadonlySet<Json>): void {
  const refusal = draftRefusal(plainOf(effectivePart(schema, resource.draft, used), nearestDouble), resource.draft)
  if (refusal !== null) throw new SchemaError(refusal)
}

const nearestDouble = (text: string): number => Math.max(-Number.MAX_VALUE, Math.min(Number.MAX_VALUE, Number(text)))
