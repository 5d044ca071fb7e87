// The compression codecs. Stock kafkajs has one table for the whole process, which must stay as it is.
import { type Codec, compress, decompress } from '../../protocol/records/compression.ts'
import { encoderOf } from './hooks/internals.ts'
import { kafkajs } from './hooks/stock.ts'

interface Converter {
  compress(encoder: { buffer: Buffer }): Promise<Buffer>
  decompress(bytes: Buffer): Promise<Buffer>
}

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

function converterFor(type: number): Converter {
  const create = CompressionCodecs[type]
  if (create === undefined) throw new kafkajs.KafkaJSNonRetriableError(`There is no compression codec ${type}`)
  return create()
}

export const compressed = (type: number, records: Buffer): Promise<Buffer> =>
  converterFor(type).compress(encoderOf(records))

export const decompressed = (type: number, bytes: Buffer): Promise<Buffer> => converterFor(type).decompress(bytes)
