// Protobuf as a type of schema. A schema arrives as .proto text or as a FileDescriptorProto in base64.
import { fromBinary } from '@bufbuild/protobuf'
import { type FileDescriptorProto, FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import {
  type Codec,
  type Comparison,
  type Incompatibility,
  type Schema,
  SchemaError,
  type SchemaFormat,
  type SchemaSource
} from '../base/format.ts'
import { readMessage } from './binary.ts'
import { BUILT_IN, builtInFile, descriptorType, descriptorTypes, optionsReader } from './built-in.ts'
import { checkNew } from './checks.ts'
import { codecOf } from './codec.ts'
import { incompatibilities } from './compatibility.ts'
import { fromDescriptor } from './from-descriptor.ts'
import { allMessages, type Container, Types } from './link.ts'
import { type Declarations, type File, refuse, shortened } from './model.ts'
import { normalize } from './normalize.ts'
import { parseText } from './parse.ts'
import { printText } from './print.ts'
import { toDescriptor } from './to-descriptor.ts'

/** Of a schema together with all that it refers to. */
export const SOURCE_LENGTH_MAX = 8 * 1024 * 1024
/** Of the messages that a descriptor consists of: one for each field, type, value and set of options. */
export const DESCRIPTOR_PARTS_MAX = 50_000

export const protobuf: SchemaFormat = {
  parse({ text, imports }: SchemaSource, isNew: boolean): Schema {
    if (imports.reduce((sum, each) => sum + each.text.length, text.length) > SOURCE_LENGTH_MAX)
      throw new SchemaError(`the schema and its references have more than ${SOURCE_LENGTH_MAX} characters`)
    try {
      return schemaOf({ text, imports }, [], isNew)
    } catch (cause) {
      if (isNew || !(cause instanceof SchemaError)) throw cause
      // Confluent's registry stores schemas that use a built-in type without importing it.
      return schemaOf({ text, imports }, [...BUILT_IN], isNew)
    }
  },

  importsOf(text: string): readonly string[] {
    const descriptor = descriptorIn(text)
    const { imports } = descriptor === null ? parseText(text) : fromDescriptor(descriptor, () => [])
    return [...new Set(imports.map(each => each.path))].filter(each => !BUILT_IN.has(each))
  }
}

function schemaOf({ text, imports }: SchemaSource, builtIn: readonly string[], isNew: boolean): Schema {
  const files = new Files(imports.map(each => each.name))
  files.addBuiltIn(builtIn)
  for (const each of imports) {
    try {
      files.add(each.text)
    } catch (cause) {
      if (!(cause instanceof SchemaError)) throw cause
      refuse(`in the reference ${JSON.stringify(shortened(each.name))}`, cause.message)
    }
  }
  const root = files.add(text)
  if (isNew) checkNew(root)
  return new ProtobufSchema(root, files.types)
}

/** Null for .proto text, which always has a character that base64 does not have. */
function descriptorIn(text: string): FileDescriptorProto | null {
  const trimmed = text.trim()
  if (!/^[A-Za-z\d+][A-Za-z\d+/\r\n]*=?=?$/.test(trimmed)) return null
  const bytes = Buffer.from(trimmed, 'base64')
  try {
    // This reading bounds the size, and names the place of a fault.
    const budget = { max: DESCRIPTOR_PARTS_MAX, used: 0 }
    readMessage(descriptorType('FileDescriptorProto'), bytes, { types: descriptorTypes, path: ['file'], budget })
    return fromBinary(FileDescriptorProtoSchema, bytes)
  } catch (cause) {
    return refuse('the schema is neither .proto text nor a FileDescriptorProto in base64', (cause as Error).message)
  }
}

const definesExtensions = (outer: Declarations): boolean =>
  outer.extends.length > 0 || outer.messages.some(definesExtensions)

/** Adds files to one set of types, each after the built-in files that it imports. */
class Files {
  readonly types = new Types()
  /** A reference with the name of a built-in file replaces that file. */
  readonly #present: Set<string>

  constructor(references: readonly string[]) {
    this.#present = new Set(references)
  }

  add(text: string): Container {
    const descriptor = descriptorIn(text)
    if (descriptor === null) return this.#link(parseText(text))
    // The file may define its own options, so they can be read only when its types are known.
    const draft = fromDescriptor(descriptor, optionsReader(descriptorTypes))
    if (definesExtensions(draft)) this.#link(draft)
    else this.addBuiltIn(draft.imports.map(each => each.path))
    return this.#link(parseText(printText(fromDescriptor(descriptor, optionsReader(this.types)))))
  }

  addBuiltIn(paths: readonly string[]): void {
    for (const path of paths) {
      const file = this.#present.has(path) ? undefined : builtInFile(path)
      this.#present.add(path)
      if (file !== undefined) this.#link(file)
    }
  }

  #link(file: File): Container {
    this.addBuiltIn(file.imports.map(each => each.path))
    return this.types.add(file)
  }
}

class ProtobufSchema implements Schema {
  readonly type = 'PROTOBUF'
  readonly text: string
  readonly recordNames: readonly string[]
  readonly #root: Container
  readonly #types: Types

  constructor(root: Container, types: Types) {
    this.#root = root
    this.#types = types
    this.text = printText(root.file)
    if (this.text === '') throw new SchemaError('the schema is empty')
    this.recordNames = allMessages(root)
      .filter(each => !each.isMapEntry)
      .map(each => each.scope.fullName)
  }

  normalized(): string {
    // The normal form of a file that only names proto2 would be empty.
    return printText(normalize(this.#root)) || this.text
  }

  meaning(): string {
    return this.normalized()
  }

  formatted(format: string): string | null {
    if (format.toLowerCase() === 'serialized') return toDescriptor(this.#root).toString('base64')
    return format.toLowerCase() === 'ignore_extensions' ? printText(this.#root.file, { hasExtensions: false }) : null
  }

  incompatibilities(writer: Schema, comparison: Comparison): readonly Incompatibility[] {
    return incompatibilities(this.#root, (writer as ProtobufSchema).#root, comparison)
  }

  codec(): Codec {
    return codecOf(this.#root, this.#types)
  }
}
