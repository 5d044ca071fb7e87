// Snappy, lz4 and zstd. kafkajs has one table of codecs for the whole process, which must stay as it is. So kafkajs sees
// only uncompressed batches: they are converted in the bytes of Produce requests and Fetch responses.
import { type Codec, compress, decompress } from '../../protocol/records/compression.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { createEncoder, type Exchange, kafkajs } from './internals.ts'

interface Converter {
  compress(encoder: { buffer: Buffer }): Promise<Buffer>
  decompress(bytes: Buffer): Promise<Buffer>
}

/** Positions in a record batch. */
const AT = { length: 8, afterLength: 12, magic: 16, crc: 17, attributes: 21, codec: 22, count: 57, records: 61 }
const CODEC_BITS = 7
const MAX_BATCH_BYTES = 2 ** 30

const converterOf = (codec: Codec) => (): Converter => ({
  compress: async ({ buffer }) => compress(codec, buffer),
  decompress: async bytes => decompress(codec, bytes, MAX_BATCH_BYTES)
})

const plainCodecs: Record<number, () => Converter> = kafkajs.CompressionCodecs
export const CompressionCodecs: typeof plainCodecs = {
  ...plainCodecs,
  [kafkajs.CompressionTypes.Snappy]: converterOf('snappy'),
  [kafkajs.CompressionTypes.LZ4]: converterOf('lz4'),
  [kafkajs.CompressionTypes.ZSTD]: converterOf('zstd')
}

export const isOwnCodec = (type: number): boolean =>
  CompressionCodecs[type] !== undefined && CompressionCodecs[type] !== plainCodecs[type]

/** For a Produce request that was made without compression. */
export function compressing(exchange: Exchange, type: number): Exchange {
  const { request } = exchange
  if (request.apiVersion < 3) return exchange
  const convert = async (plain: Buffer): Promise<Buffer> => {
    const records = await CompressionCodecs[type]!().compress(createEncoder(plain.subarray(AT.records)))
    const batch = withRecords(plain, records, type)
    batch.writeUInt32BE(crc32c(batch.subarray(AT.attributes)), AT.crc)
    return batch
  }
  const encode = async () => {
    const { buffer } = await request.encode()
    // The transactional id, acks and the timeout precede the topics. A partition begins with its number.
    const topicsAt = 2 + Math.max(0, buffer.readInt16BE(0)) + 6
    return createEncoder(await convertRecords(buffer, topicsAt, at => at + 4, convert))
  }
  return { ...exchange, request: { ...request, encode } }
}

/** For a Fetch request. */
export function decompressing(exchange: Exchange): Exchange {
  const version = exchange.request.apiVersion
  if (version < 4) return exchange
  const decode = async (bytes: Buffer): Promise<unknown> => {
    // A partition has its number, error and offsets, the aborted transactions, and the preferred replica.
    const recordsAt = (at: number): number => {
      const abortedAt = at + (version >= 5 ? 30 : 22)
      return abortedAt + 4 + 16 * Math.max(0, bytes.readInt32BE(abortedAt)) + (version >= 11 ? 4 : 0)
    }
    return exchange.response.decode(await convertRecords(bytes, version >= 7 ? 10 : 4, recordsAt, decompressAll))
  }
  return { ...exchange, response: { ...exchange.response, decode } }
}

/** Leaves out the part of a batch with which a broker may end. Checksums are not renewed: kafkajs reads none. */
async function decompressAll(bytes: Buffer): Promise<Buffer> {
  if (bytes.length > AT.magic && bytes[AT.magic] !== 2) return bytes
  const parts: Buffer[] = []
  let copied = 0
  let at = 0
  while (at + AT.records <= bytes.length) {
    const end = at + AT.afterLength + bytes.readUInt32BE(at + AT.length)
    if (end > bytes.length) break
    const type = bytes[at + AT.codec]! & CODEC_BITS
    if (isOwnCodec(type)) {
      const isEmpty = bytes.readInt32BE(at + AT.count) <= 0
      const packed = bytes.subarray(at + AT.records, end)
      const records = isEmpty ? Buffer.alloc(0) : await CompressionCodecs[type]!().decompress(packed)
      parts.push(bytes.subarray(copied, at), withRecords(bytes.subarray(at), records, 0))
      copied = end
    }
    at = end
  }
  return copied === 0 && at > 0 ? bytes : Buffer.concat([...parts, bytes.subarray(copied, at)])
}

function withRecords(original: Buffer, records: Buffer, type: number): Buffer {
  const batch = Buffer.concat([original.subarray(0, AT.records), records])
  batch.writeInt32BE(batch.length - AT.afterLength, AT.length)
  batch[AT.codec] = (batch[AT.codec]! & ~CODEC_BITS) | type
  return batch
}

/** Walks through a list of topics whose partitions end with their records. Copies nothing if nothing changes. */
async function convertRecords(
  bytes: Buffer,
  topicsAt: number,
  recordsAt: (partitionAt: number) => number,
  convert: (records: Buffer) => Promise<Buffer>
): Promise<Buffer> {
  const parts: Buffer[] = []
  let copied = 0
  let at = topicsAt + 4
  for (let topics = bytes.readInt32BE(topicsAt); topics > 0; topics--) {
    at += 2 + bytes.readInt16BE(at) + 4
    for (let partitions = bytes.readInt32BE(at - 4); partitions > 0; partitions--) {
      const sizeAt = recordsAt(at)
      at = sizeAt + 4 + Math.max(0, bytes.readInt32BE(sizeAt))
      const records = bytes.subarray(sizeAt + 4, at)
      const converted = records.length === 0 ? records : await convert(records)
      if (converted === records) continue
      const size = Buffer.alloc(4)
      size.writeInt32BE(converted.length)
      parts.push(bytes.subarray(copied, sizeAt), size, converted)
      copied = at
    }
  }
  return copied === 0 ? bytes : Buffer.concat([...parts, bytes.subarray(copied)])
}
