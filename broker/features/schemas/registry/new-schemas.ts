// The checks that only a new schema must pass. Older releases of Confluent's registry lack many of them.
import { type Schema, SchemaError } from '../../../../protocol/schema-formats/base/format.ts'

const WAY_OUT = 'To accept it as it is, set validateNewSchemas to false: moldau schema config SUBJECT --no-validate'

/** Throws a SchemaError, which names the way out if the schema can be read without these checks. */
export function parseNew(parse: (isNew: boolean) => Schema): Schema {
  try {
    return parse(true)
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    try {
      parse(false)
    } catch (other) {
      throw other instanceof SchemaError ? error : other
    }
    throw new SchemaError(`${error.message}. ${WAY_OUT}`)
  }
}
