// Encodes JSON with a version of a subject, as Confluent's serializers do: the schema's id, then the payload. Codecs run
// compiled code, so this must not be used on a broker's own thread.

import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { SchemaError } from '../../../protocol/schema-formats/base/format.ts'
import { ID_HEADERS, type Side, withId } from '../../../protocol/schema-formats/base/wire.ts'
import type { OutgoingRecord } from '../requests/writer.ts'
import type { RegistryClient, Version } from './client.ts'
import { parseStored } from './references.ts'

/** Throws ERR_INVALID_RECORD with the field that does not fit. */
export type Encode = (json: string) => Buffer

/** `message` is the name of a Protobuf message; by default, the first of the file. Throws ERR_USAGE. */
export async function encoderFor(client: RegistryClient, version: Version, message?: string): Promise<Encode> {
  const name = `${version.subject} version ${version.version}`
  if (message !== undefined && version.schemaType !== 'PROTOBUF') {
    throw new MoldauError('ERR_USAGE', `only Protobuf has messages, and ${name} has the type ${version.schemaType}`)
  }
  try {
    const codec = (await parseStored(client, version, version.subject)).schema.codec()
    return json => {
      try {
        return withId(version.id, codec.encode(json, message))
      } catch (error) {
        if (!(error instanceof SchemaError)) throw error
        throw new MoldauError('ERR_INVALID_RECORD', `does not fit ${name}: ${error.message}`, { cause: error })
      }
    }
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    throw new MoldauError('ERR_REQUEST_FAILED', `${name} cannot be used: ${error.message}`, { cause: error })
  }
}

/** Replaces the JSON text of one side by its encoding. Null stays null. Throws ERR_INVALID_RECORD. */
export function encoded(record: OutgoingRecord, side: Side, encode: Encode): OutgoingRecord {
  const bytes = record[side]
  if (bytes === null) return record
  // Readers would believe the header, and not the new prefix.
  const headers = record.headers?.filter(each => each.key !== ID_HEADERS[side]) ?? []
  try {
    const json = bytes.toString()
    // Decoding replaces the letters of a Windows code page.
    if (json.includes('\uFFFD') && !Buffer.from(json).equals(bytes)) {
      throw new MoldauError('ERR_INVALID_RECORD', 'is not UTF-8; save the input as UTF-8')
    }
    return { ...record, headers, [side]: side === 'key' ? encodedKey(json, encode) : encode(json) }
  } catch (error) {
    if (!isFailure(error, 'ERR_INVALID_RECORD')) throw error
    throw new MoldauError('ERR_INVALID_RECORD', `the ${side} ${error.message}`, { cause: error })
  }
}

/** Most keys are strings, and people type them without quotes. */
function encodedKey(text: string, encode: Encode): Buffer {
  try {
    return encode(text)
  } catch (error) {
    if (!isFailure(error) || /^\s*["{[]/.test(text)) throw error
    try {
      return encode(JSON.stringify(text))
    } catch {
      throw error
    }
  }
}
