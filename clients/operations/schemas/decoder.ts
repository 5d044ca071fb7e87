// Decodes the keys and values that name a schema, in a prefix or in a header. Codecs run compiled code, so this must
// not be used on a broker's own thread.

import { MoldauError } from '../../../protocol/failure.ts'
import type { LogRecord } from '../../../protocol/records/records.ts'
import { SchemaError } from '../../../protocol/schema-formats/base/format.ts'
import { type Framed, framed, ID_HEADERS, type Side } from '../../../protocol/schema-formats/base/wire.ts'
import type { RegistryClient } from './client.ts'
import { type Found, idText, RecordSchemas, type SchemaName } from './record-schemas.ts'

/** `json` is one line, and its numbers have all their digits. `problem` says why the bytes stay as they are.
 *  `message` names the message of a Protobuf record. */
export type Decoding =
  | {
      readonly json: string
      readonly schema: SchemaName
      readonly problem?: undefined
      readonly isOutage?: undefined
      readonly message?: () => string
    }
  | {
      readonly json?: undefined
      readonly schema: SchemaName | null
      readonly problem: string
      readonly isOutage?: boolean
    }

/** Null if that side of the record names no schema. */
export type Decodings = (side: Side) => Decoding | null

/** Decodes a side when it is first asked for. */
export type Decode = (record: Content) => Decodings

/** What an export says about the schema of a key or value, so that an import can tell whether the id means the same. */
export interface Label extends SchemaName {
  readonly fingerprint: string
  readonly cluster: string | null
}

export type Labels = (side: Side) => Label | undefined

export type Content = Pick<LogRecord, 'key' | 'value'> & { readonly headers: Readonly<LogRecord['headers']> }

export const SIDES: readonly Side[] = ['key', 'value']

const NO_DECODINGS: Decodings = () => null
export const DECODE_NOTHING: Decode = () => NO_DECODINGS

/** Null if the key or value names no schema. Small 64-bit numbers begin like the id 0, which no registry gives. */
export function frameOf(record: Content, side: Side): Framed | null {
  const bytes = record[side]
  if (bytes === null) return null
  const frame = framed(bytes, record.headers.findLast(each => each.key === ID_HEADERS[side])?.value)
  return typeof frame?.schemaId === 'number' && frame.schemaId <= 0 ? null : frame
}

/** For a caller whose result would be wrong without the schema. */
export function outageError(problem: string | undefined): MoldauError {
  return new MoldauError('ERR_REQUEST_FAILED', `a record needs a schema that cannot be fetched: ${problem}`)
}

export class RecordDecoder {
  readonly #schemas: RecordSchemas

  constructor(client: RegistryClient, nowMs = (): number => performance.now()) {
    this.#schemas = new RecordSchemas(client, nowMs)
  }

  /** Fetches the schemas that these records name. A failure of the registry becomes the `problem` of a record. */
  async prepare(topic: string, records: readonly Content[], sides: readonly Side[] = SIDES): Promise<Decode> {
    const found = await this.#find(topic, records, sides)
    if (found.key.size + found.value.size === 0) return DECODE_NOTHING
    return record => {
      const done: Partial<Record<Side, Decoding | null>> = {}
      return side => {
        done[side] ??= decodingOf(frameOf(record, side), found[side])
        return done[side]
      }
    }
  }

  /** Decodes nothing. A record whose schema cannot be fetched has no label. */
  async labels(
    { topic, cluster }: { readonly topic: string; readonly cluster: string | null },
    records: readonly Content[],
    sides: readonly Side[] = SIDES
  ): Promise<(record: Content) => Labels | undefined> {
    const found = await this.#find(topic, records, sides)
    if (found.key.size + found.value.size === 0) return () => undefined
    return record => side => {
      const frame = frameOf(record, side)
      const schema = frame && found[side].get(frame.schemaId)
      return schema && 'name' in schema ? { ...schema.name, fingerprint: schema.fingerprint(), cluster } : undefined
    }
  }

  async #find(topic: string, records: readonly Content[], sides: readonly Side[]) {
    const found = { key: new Map<number | string, Found>(), value: new Map<number | string, Found>() }
    for (const side of sides) {
      for (const record of records) {
        const frame = frameOf(record, side)
        if (frame === null || found[side].has(frame.schemaId)) continue
        const wanted = {
          schemaId: frame.schemaId,
          subject: `${topic}-${side}`,
          isInHeader: frame.indexes !== undefined
        }
        found[side].set(frame.schemaId, await this.#schemas.find(wanted))
      }
    }
    return found
  }
}

function decodingOf(frame: Framed | null, schemas: ReadonlyMap<number | string, Found>): Decoding | null {
  const found = frame && schemas.get(frame.schemaId)
  if (!found) return null
  if ('problem' in found) return { schema: null, ...found }
  try {
    // In JSON, a line break can only be a blank.
    const json = found.codec.decode(frame.payload, frame.indexes).replace(/[\r\n]+/g, ' ')
    const { messageOf } = found.codec
    return { json, schema: found.name, ...(messageOf && { message: () => messageOf(frame.payload, frame.indexes) }) }
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    return { schema: found.name, problem: `it does not fit the ${idText(frame.schemaId)}: ${error.message}` }
  }
}
