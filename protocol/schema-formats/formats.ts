// Loads the code for a type of schema, with its libraries, when it is first needed.
import type { SchemaFormat, SchemaType } from './base/format.ts'

export async function loadFormat(type: SchemaType): Promise<SchemaFormat> {
  if (type === 'AVRO') return (await import('./avro/avro.ts')).avro
  if (type === 'JSON') return (await import('./json/json-schema.ts')).jsonSchema
  return (await import('./protobuf/protobuf.ts')).protobuf
}
