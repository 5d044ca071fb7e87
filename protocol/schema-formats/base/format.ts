// What the registry, the checks of records and the commands need from each type of schema. All of it is pure and
// synchronous. Its work is limited by counting steps, not by a clock, so that an input always gets the same answer.

export const SCHEMA_TYPES = ['AVRO', 'JSON', 'PROTOBUF'] as const
export type SchemaType = (typeof SCHEMA_TYPES)[number]

/** A schema that another one refers to. `name` is Avro's full name, Protobuf's import path, or JSON Schema's `$ref`. */
export interface Imported {
  readonly name: string
  readonly text: string
}

export interface SchemaSource {
  readonly text: string
  /** The direct and indirect references. Each name occurs once, after the schemas that it refers to. */
  readonly imports: readonly Imported[]
}

export { SchemaError } from './schema-error.ts'

export interface SchemaFormat {
  /** Throws a SchemaError. A schema that is stored already (`isNew` false) need not pass the checks that another
   *  registry may have skipped, such as those of Avro's names and defaults. */
  parse(source: SchemaSource, isNew: boolean): Schema
  /** The names that a text needs from other schemas, without those that are built in. Throws a SchemaError. */
  importsOf(text: string): readonly string[]
}

export interface Comparison {
  /** Which of the two schemas is the new one. It decides the wording of changes and cures. */
  readonly newIs: 'reader' | 'writer'
  /** compatibilityPolicy=LENIENT, which only JSON Schema knows. */
  readonly isLenient: boolean
}

/** One reason why a reader cannot read what a writer wrote. */
export interface Incompatibility {
  /** Confluent's name for it, such as READER_FIELD_MISSING_DEFAULT_VALUE. */
  readonly kind: string
  /** The field, as its author would name it: `Order.customer.email`. */
  readonly path: string
  /** From the old schema to the new one: `was added without a default`. */
  readonly change: string
  /** What to do in the new schema: `give it a default`. */
  readonly cure: string
}

export interface Schema {
  readonly type: SchemaType
  /** The text that is stored. It does not depend on blanks, comments or line ends. */
  readonly text: string
  /** The text that is stored with `normalize`. */
  normalized(): string
  /** A text that is the same for all spellings of this schema. For Avro, it has the referenced types written out. */
  meaning(): string
  /** The text for the query parameter `format`. An unknown format gives null. */
  formatted(format: string): string | null
  /** The full names of the records that this schema describes, for subjects that are named after records. */
  readonly recordNames: readonly string[]
  /** Empty if this schema can read all that `writer`, of the same type, can write. Throws a SchemaError if the
   *  comparison takes too many steps. */
  incompatibilities(writer: Schema, comparison: Comparison): readonly Incompatibility[]
  /** The libraries behind a codec compile code from the schema, so the broker's own thread must not call this. */
  codec(): Codec
}

/**
 * Converts between JSON text and what follows the schema's id in a record: for Protobuf the message indexes and the
 * message, else only the value. Numbers in JSON keep all their digits. Each function throws a SchemaError that names the
 * field.
 */
export interface Codec {
  /** For Protobuf, `indexes` are the message indexes from a header, and `payload` is then only the message. Without
   *  them, payloads with and without leading indexes are both read. */
  decode(payload: Buffer, indexes?: Buffer): string
  /** Like `decode`, without building the text. */
  check(payload: Buffer, indexes?: Buffer): void
  /** The full name of the Protobuf message that the payload is. */
  messageOf?(payload: Buffer, indexes?: Buffer): string
  /** `message` is the name of a Protobuf message; by default, the first of the file. */
  encode(json: string, message?: string): Buffer
}

export function charactersOf({ text, imports }: SchemaSource): number {
  return imports.reduce((sum, each) => sum + each.text.length, text.length)
}
