// Short forms for the tests of JSON Schema.
import { type Incompatibility, type Schema, SchemaError } from '../../../../protocol/schema-formats/base/format.ts'
import { jsonSchema } from '../../../../protocol/schema-formats/json/json-schema.ts'

export const DRAFT_4 = 'http://json-schema.org/draft-04/schema#'
export const DRAFT_6 = 'http://json-schema.org/draft-06/schema#'
export const DRAFT_2019 = 'https://json-schema.org/draft/2019-09/schema'
export const DRAFT_2020 = 'https://json-schema.org/draft/2020-12/schema'

/** A string is JSON text already. */
export const textOf = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value))

export function parsed(schema: unknown, imports: Record<string, unknown> = {}, isNew = true): Schema {
  const list = Object.entries(imports).map(([name, each]) => ({ name, text: textOf(each) }))
  return jsonSchema.parse({ text: textOf(schema), imports: list }, isNew)
}

export function reasons(writer: unknown, reader: unknown, isLenient = false): readonly Incompatibility[] {
  return parsed(reader).incompatibilities(parsed(writer), { newIs: 'reader', isLenient })
}

/** The message of the SchemaError, or null. */
export function refusal(work: () => unknown): string | null {
  try {
    work()
    return null
  } catch (error) {
    if (error instanceof SchemaError) return error.message
    throw error
  }
}

export function checked(schema: unknown, value: unknown): string | null {
  const codec = parsed(schema).codec()
  return refusal(() => codec.check(Buffer.from(textOf(value))))
}

/** Definitions of which each uses the next one as `level` says. */
export function chain(length: number, level: (next: object) => object, last: object): object {
  const levels = Array.from({ length }, (_, index) => [`d${index}`, level({ $ref: `#/definitions/d${index + 1}` })])
  return { $ref: '#/definitions/d0', definitions: { ...Object.fromEntries(levels), [`d${length}`]: last } }
}
