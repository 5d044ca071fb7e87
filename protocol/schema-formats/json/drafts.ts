// The drafts of JSON Schema, and the check of a schema against its draft.
import { Ajv, type ErrorObject, type Options, type ValidateFunction } from 'ajv'
import { Ajv2019 } from 'ajv/dist/2019.js'
import { Ajv2020 } from 'ajv/dist/2020.js'
import draft04 from 'ajv-draft-04'
import { isObject, type Json } from '../base/json-tree.ts'
import { shortened } from './paths.ts'

/** Later drafts have higher numbers. */
export type Draft = 4 | 6 | 7 | 2019 | 2020

const DRAFTS: ReadonlyMap<string, Draft> = new Map([
  ['draft-04', 4],
  ['draft-06', 6],
  ['draft-07', 7],
  ['draft/2019-09', 2019],
  ['draft/2020-12', 2020]
])
const OPTIONS: Options = { strict: false, validateFormats: false, logger: false, code: { optimize: false } }

const validators = new Map<Draft, ValidateFunction>()

/** The draft whose meta-schema has this URL. */
export function draftAt(url: string): Draft | undefined {
  return DRAFTS.get(/^https?:\/\/json-schema\.org\/(.{8,13})\/schema#?$/.exec(url)?.[1] ?? '')
}

/** The draft that `$schema` names. */
export function draftOf(schema: Json): Draft | undefined {
  const url = isObject(schema) ? schema.get('$schema') : undefined
  return typeof url === 'string' ? draftAt(url) : undefined
}

/** Why a plain value is not a schema of this draft, or null. */
export function draftRefusal(schema: unknown, draft: Draft): string | null {
  const validate = validators.get(draft) ?? validatorOf(draft)
  validators.set(draft, validate)
  if (validate(schema)) return null
  // Where a keyword has several forms, the deepest error is that of the form which the author meant.
  const error = (validate.errors as ErrorObject[]).reduce((a, b) =>
    b.instancePath.length > a.instancePath.length ? b : a
  )
  const allowed = error.keyword === 'enum' ? ` (${error.params.allowedValues.join(', ')})` : ''
  const name = { 2019: '2019-09', 2020: '2020-12' }[draft as number] ?? draft
  return `#${shortened(error.instancePath)} ${error.message}${allowed} in JSON Schema draft ${name}`
}

function validatorOf(draft: Draft): ValidateFunction {
  const ajv = new { 4: draft04.default, 6: Ajv, 7: Ajv, 2019: Ajv2019, 2020: Ajv2020 }[draft](OPTIONS)
  // A value that is repeated in `enum` or `required` does no harm, and ajv's search for one takes quadratic time.
  ajv.removeKeyword('uniqueItems')
  const meta = ajv.defaultMeta() as string
  if (draft !== 6) return ajv.getSchema(meta) as ValidateFunction
  // Draft 6 is draft 7 without these keywords.
  const { $id: _, ...later } = ajv.schemas[meta]!.schema as { $id: string; properties: object }
  const added = ['$comment', 'if', 'then', 'else', 'readOnly', 'writeOnly', 'contentMediaType', 'contentEncoding']
  const properties = Object.fromEntries(Object.entries(later.properties).filter(([name]) => !added.includes(name)))
  return ajv.compile({ ...later, properties })
}
