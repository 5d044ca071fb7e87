// Compares a new schema with earlier ones at a compatibility level, and says what would break and how to avoid it.

import { firstLines } from '../../../../protocol/listing.ts'
import type { Incompatibility, Schema } from '../../../../protocol/schema-formats/base/format.ts'
import type { Level } from './config.ts'

const MESSAGES_MAX = 20

export interface Earlier {
  /** As a message names it: `version 3`. */
  readonly name: string
  readonly schema: Schema
}

/** One message for each reason; none if the schemas are compatible. Throws a SchemaError if a comparison is too long. */
export function incompatibilities(schema: Schema, earlier: Earlier, level: Level, isLenient = false): string[] {
  if (level === 'NONE') return []
  if (schema.type !== earlier.schema.type) {
    const change = `the type of the schema was changed from ${earlier.schema.type} to ${schema.type}`
    return [`SCHEMA_TYPE_CHANGED: ${change}. Consumers would break. Cure: use a new subject, or the level NONE.`]
  }
  const messages: string[] = []
  const add = (found: readonly Incompatibility[], broken: string): void => {
    for (const { kind, path, change, cure } of found) {
      messages.push(`${kind}: ${path || 'the schema'} ${change}. ${broken}. Cure: ${cure}.`)
    }
  }
  if (!level.startsWith('FORWARD')) {
    const found = schema.incompatibilities(earlier.schema, { newIs: 'reader', isLenient })
    add(found, `Consumers with the new schema could not read records written with ${earlier.name}`)
  }
  if (!level.startsWith('BACKWARD')) {
    const found = earlier.schema.incompatibilities(schema, { newIs: 'writer', isLenient })
    add(found, `Consumers with ${earlier.name} could not read records written with the new schema`)
  }
  return firstLines(messages, MESSAGES_MAX)
}
