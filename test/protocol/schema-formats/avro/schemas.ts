// Short ways to write Avro schemas in tests.
import { avro } from '../../../../protocol/schema-formats/avro/avro.ts'
import { type Schema, SchemaError } from '../../../../protocol/schema-formats/base/format.ts'

/** A string is the text of a schema, unless it is a bare name. */
const textOf = (schema: unknown): string =>
  typeof schema === 'string' && !/^[\w.]+$/.test(schema) ? schema : JSON.stringify(schema)

export function parsed(schema: unknown, imports: readonly unknown[] = [], isNew = true): Schema {
  const imported = imports.map((each, index) => ({ name: `import${index}`, text: textOf(each) }))
  return avro.parse({ text: textOf(schema), imports: imported }, isNew)
}

export const record = (name: string, ...fields: readonly unknown[]): object => ({ type: 'record', name, fields })
export const field = (name: string, type: unknown, more: object = {}): object => ({ name, type, ...more })
export const enumOf = (name: string, symbols: string, more: object = {}): object => ({
  type: 'enum',
  name,
  symbols: [...symbols],
  ...more
})
export const arrayOf = (items: unknown): object => ({ type: 'array', items })
export const mapOf = (values: unknown): object => ({ type: 'map', values })
export const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, at) => make(at))

/** The message of the SchemaError, or null if there is none. Any other exception fails the test. */
export function refusalOf(work: () => unknown): string | null {
  try {
    work()
    return null
  } catch (error) {
    if (error instanceof SchemaError) return error.message
    throw error
  }
}
