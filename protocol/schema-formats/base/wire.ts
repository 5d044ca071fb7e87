// Where a record names its schema: in a prefix of the key or value, or in a header (Confluent's SchemaId).

export type Side = 'key' | 'value'

export const ID_HEADERS: Readonly<Record<Side, string>> = { key: '__key_schema_id', value: '__value_schema_id' }

export interface Framed {
  /** A number is an id, a string a guid. */
  readonly schemaId: number | string
  readonly payload: Buffer
  /** What follows the id in a header: Protobuf's message indexes. Undefined if the id is in a prefix. */
  readonly indexes: Buffer | undefined
}

/** The magic byte and the id. */
const ID_BYTES = 5
const GUID_BYTES = 17

/** `header` is the value of the last header that ID_HEADERS names. Null if the record names no schema. */
export function framed(bytes: Buffer, header?: Buffer | null): Framed | null {
  const holder = header ?? bytes
  const length = holder[0] === 0 ? ID_BYTES : GUID_BYTES
  if ((holder[0] !== 0 && holder[0] !== 1) || holder.length < length) return null
  const schemaId = holder[0] === 0 ? holder.readInt32BE(1) : guidText(holder.subarray(1, length))
  const rest = holder.subarray(length)
  return header ? { schemaId, payload: bytes, indexes: rest } : { schemaId, payload: rest, indexes: undefined }
}

export function withId(id: number, payload: Buffer): Buffer {
  const prefix = Buffer.alloc(ID_BYTES)
  prefix.writeInt32BE(id, 1)
  return Buffer.concat([prefix, payload])
}

export function guidText(bytes: Buffer): string {
  return guidOfHex(bytes.toString('hex'))
}

export function guidOfHex(hex: string): string {
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`
}
