// Avro as a type of schema.
import assert from 'node:assert'
import {
  type Codec,
  type Comparison,
  type Imported,
  type Incompatibility,
  type Schema,
  SchemaError,
  type SchemaFormat
} from '../base/format.ts'
import { incompatibilities } from './compatibility.ts'
import { check, decode } from './decode.ts'
import { checkDefaults } from './defaults.ts'
import { encode } from './encode.ts'
import { isNamed, shortened, type Type } from './model.ts'
import { Parser } from './parse.ts'
import { print } from './print.ts'

export const avro: SchemaFormat = {
  parse({ text, imports }, isNew) {
    const parser = new Parser()
    const imported = imports.map(each => parseImport(parser, each))
    const { root, records } = parser.parse(text, isNew)
    parser.requireAllDefined()
    if (isNew) checkDefaults(records)
    return new AvroSchema(
      root,
      imports,
      imported.filter(isNamed).map(type => type.name.full)
    )
  },

  importsOf(text) {
    const parser = new Parser()
    parser.parse(text, false)
    return parser.missingNames()
  }
}

function parseImport(parser: Parser, { name, text }: Imported): Type {
  try {
    return parser.parse(text, false).root
  } catch (error) {
    throw error instanceof SchemaError
      ? new SchemaError(`in the reference "${shortened(name)}": ${error.message}`)
      : error
  }
}

class AvroSchema implements Schema {
  readonly type = 'AVRO'
  readonly text: string
  readonly recordNames: readonly string[]
  readonly #root: Type
  readonly #imports: readonly Imported[]
  /** The types that are printed by name. As in Java, a type inside a referenced one is not among them. */
  readonly #imported: readonly string[]

  constructor(root: Type, imports: readonly Imported[], imported: readonly string[]) {
    this.#root = root
    this.#imports = imports
    this.#imported = imported
    this.text = print(root, imported, 'plain')
    const types = root.kind === 'union' ? root.branches : [root]
    this.recordNames = types.flatMap(type => (type.kind === 'record' ? [type.name.full] : []))
  }

  normalized(): string {
    const text = print(this.#root, this.#imported, 'normalized')
    // A type from inside a referenced one is defined in the text, and stays as the reference has it.
    return this.#imports.length === 0 ? text : avro.parse({ text, imports: this.#imports }, false).text
  }

  meaning(): string {
    return print(this.#root, [], 'normalized')
  }

  formatted(format: string): string | null {
    return format.toLowerCase() === 'resolved' ? print(this.#root, [], 'plain') : null
  }

  incompatibilities(writer: Schema, comparison: Comparison): readonly Incompatibility[] {
    assert(writer instanceof AvroSchema, 'only schemas of one type are compared')
    return incompatibilities(this.#root, writer.#root, comparison)
  }

  codec(): Codec {
    const root = this.#root
    return {
      decode: payload => decode(root, payload),
      check: payload => check(root, payload),
      encode: json => encode(root, json)
    }
  }
}
