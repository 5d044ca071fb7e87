// What the records of other registries need: Redpanda's lost races, and one schema in several spellings.
import type { LogRecord } from '../../../../protocol/records/records.ts'
import { SchemaError } from '../../../../protocol/schema-formats/base/format.ts'
import { parseJson, printJson, withSortedKeys } from '../../../../protocol/schema-formats/base/json-tree.ts'
import type { Parser } from './parser.ts'
import type { Version } from './records.ts'
import type { RegistryState } from './state.ts'

/**
 * Redpanda counts a record only at the offset `seq` that its key names; at a later one it has lost a race. But in a copy
 * of the topic, commit markers and repeated records raise the offsets. What holds in any copy is that the `seq` of a
 * record that counts is above all before it.
 */
export class RedpandaOrder {
  #highest = -1
  /** A tombstone has the key of an old record, so only its key tells that a copy has repeated it. */
  readonly #removedKeys = new Set<string>()

  counts({ key, value, offset }: LogRecord, seq: number): boolean {
    return value?.length ? seq >= offset || seq > this.#highest : !this.#removedKeys.has(String(key))
  }

  /** For each record that counts. */
  note({ key, value }: LogRecord, seq: number): void {
    if (value?.length) {
      this.#highest = Math.max(this.#highest, seq)
      this.#removedKeys.delete(String(key))
    } else this.#removedKeys.add(String(key))
  }
}

/** Karapace stores its own print of a schema that it has read. Throws FormatMissing. */
export function isSameSchema(a: Version, b: Version, state: RegistryState, parser: Parser): boolean {
  if (a.schemaType !== b.schemaType) return false
  const [first, second] = [a, b].map(each => parser.meaningOf(state, each))
  // After compaction, a reference may come later in the topic than its referrer.
  return first && second ? first === second : withoutLayout(a) === withoutLayout(b)
}

/** A comment, or in the group a string, a word or a sign. */
const PROTOBUF_TOKEN = /\/\/.*|\/\*[\s\S]*?(?:\*\/|$)|("(?:[^"\\]|\\.)*"?|'(?:[^'\\]|\\.)*'?|\w+|\S)/g

/** Drops blanks, comments and the order of JSON's keys. The order of fields and messages decides how a record is read. */
function withoutLayout({ schemaType, schema }: Version): string {
  if (schemaType === 'PROTOBUF') return [...schema.matchAll(PROTOBUF_TOKEN)].flatMap(each => each[1] ?? []).join(' ')
  try {
    return printJson(withSortedKeys(parseJson(schema, { allowsComments: true })))
  } catch (error) {
    if (error instanceof SchemaError) return schema
    throw error
  }
}
