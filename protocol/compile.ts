// Compiles codecs on first use: one function per message, version and direction, generated with `new Function` (0.1 ms
// each). Where code generation from strings is forbidden, the interpreter is used instead; it is about fifty times
// slower.

import { type Cursor, malformed, textAt, uuidAt } from './cursor.ts'
import { MoldauError } from './failure.ts'
import { interpret } from './interpret.ts'
import { readerSource } from './reader-source.ts'
import {
  type Codec,
  type Decoded,
  type Draft,
  EMPTY_BYTES,
  type Fields,
  INT64_MAX,
  isKnownVersion,
  type Message
} from './schema.ts'
import {
  closeTag,
  countOf,
  FULL,
  putBytes,
  putText,
  putUuid,
  putUvarint,
  type Sink,
  sizeOf,
  sizeOfPart
} from './sink.ts'
import { writerSource } from './writer-source.ts'

/** The codec of a message at a version. Throws ERR_UNSUPPORTED_VERSION for an unknown version. */
export function codecOf<F extends Fields>(of: Message<F>, version: number): Codec<Decoded<F>, Draft<F>> {
  let codec = of.codecs[version]
  if (codec === undefined) {
    if (!Number.isInteger(version) || !isKnownVersion(of, version)) {
      throw new MoldauError('ERR_UNSUPPORTED_VERSION', `${of.name} has no version ${version}`)
    }
    codec = mayGenerate ? compile(of, version) : interpret(of, version)
    of.codecs[version] = codec
  }
  return codec as Codec<Decoded<F>, Draft<F>>
}

/** Compiles a codec without caching it. */
export function compile(of: Message, version: number): Codec {
  // Each direction is generated on first use, because a broker only reads requests and only writes responses.
  let read: Codec['read'] | null = null
  let write: Codec['write'] | null = null
  const name = `${of.name} ${version}`
  return {
    read(cursor: Cursor): unknown {
      read ??= generate(readerSource(of, version), readerScope) as Codec['read']
      const start = cursor.position
      try {
        return read(cursor)
      } catch (error) {
        // Reading a number beyond the end of a Buffer throws a RangeError. Nothing else in the generated code can throw
        // a RangeError.
        if (error instanceof RangeError) throw malformed(`${name}: the data ends too early; the message begins`, start)
        if (!(error instanceof MoldauError)) throw error
        throw new MoldauError(error.code, `${name}: ${error.message}`)
      }
    },
    write(sink: Sink, draft: unknown): void {
      write ??= generate(writerSource(of, version), writerScope) as Codec['write']
      write(sink, draft as Record<string, unknown>)
    }
  }
}

function refuseNull(name: string): never {
  throw new TypeError(`${name} cannot be null at this version`)
}

const readerScope = { malformed, textAt, uuidAt, EMPTY_BYTES }
const writerScope = {
  closeTag,
  countOf,
  EMPTY_BYTES,
  FULL,
  INT64_MAX,
  putBytes,
  putText,
  putUuid,
  putUvarint,
  refuseNull,
  sizeOf,
  sizeOfPart
}

function generate(code: string, scope: object): unknown {
  return new Function('scope', `'use strict'\nconst { ${Object.keys(scope).join(', ')} } = scope\n${code}`)(scope)
}

function tryGenerate(): boolean {
  try {
    return new Function('return true')() === true
  } catch {
    return false // Node.js was started with --disallow-code-generation-from-strings.
  }
}

const mayGenerate = tryGenerate()
