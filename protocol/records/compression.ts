// Compresses and decompresses record batches with gzip, snappy, lz4 and zstd, synchronously. Decompression enforces a
// size limit before it allocates memory. Damaged data causes ERR_COMPRESSION, and an exceeded limit ERR_TOO_LARGE.
import { gunzipSync, gzipSync } from 'node:zlib'
import { MoldauError } from '../failure.ts'
import type { Codec } from './batch.ts'
import { compressLz4, decompressLz4 } from './lz4.ts'
import { compressSnappy, decompressSnappy } from './snappy.ts'
import { compressZstd, decompressZstd } from './zstd.ts'

export type { Codec }

const GZIP_CHUNK_BYTES_MAX = 1024 * 1024

/** `level` is used only by gzip and zstd (compression.gzip.level, compression.zstd.level). */
export function compress(codec: Codec, bytes: Buffer, level?: number): Buffer {
  switch (codec) {
    case 'none':
      return bytes
    case 'gzip':
      return level === undefined ? gzipSync(bytes) : gzipSync(bytes, { level })
    case 'snappy':
      return compressSnappy(bytes)
    case 'lz4':
      return compressLz4(bytes)
    case 'zstd':
      return compressZstd(bytes, level)
  }
}

export function decompress(codec: Codec, bytes: Buffer, maxBytes: number): Buffer {
  switch (codec) {
    case 'none':
      return bytes
    case 'gzip':
      return decompressGzip(bytes, maxBytes)
    case 'snappy':
      return decompressSnappy(bytes, maxBytes)
    case 'lz4':
      return decompressLz4(bytes, maxBytes)
    case 'zstd':
      return decompressZstd(bytes, maxBytes)
  }
}

/** Chooses the size of zlib's output buffer from the uncompressed size that gzip declares in its last four bytes. If
 *  the buffer is one byte larger than the declared size, decompression needs only one step and is twice as fast. A
 *  wrong declared size only makes decompression slower. */
function gzipChunkBytes(bytes: Buffer): number {
  const declared = bytes.length < 4 ? 0 : bytes.readUInt32LE(bytes.length - 4)
  return Math.min(Math.max(declared + 1, bytes.length, 64), GZIP_CHUNK_BYTES_MAX)
}

function decompressGzip(bytes: Buffer, maxBytes: number): Buffer {
  try {
    return gunzipSync(bytes, { maxOutputLength: Math.max(1, maxBytes), chunkSize: gzipChunkBytes(bytes) })
  } catch (error) {
    if ((error as { code?: string }).code === 'ERR_BUFFER_TOO_LARGE') {
      throw new MoldauError('ERR_TOO_LARGE', 'gzip: more bytes than the limit allows')
    }
    throw new MoldauError('ERR_COMPRESSION', 'gzip: the data is corrupt', { cause: error })
  }
}
