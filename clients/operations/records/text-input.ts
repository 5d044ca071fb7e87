// Input as Windows programs save it. Notepad and Excel put a byte order mark before UTF-8, and PowerShell's `>` writes
// UTF-16. The mark is not part of the first record.
import { MoldauError } from '../../../protocol/failure.ts'

const MARKS = [
  ['efbbbf', 'utf-8'],
  ['fffe0000', 'utf-32'],
  ['0000feff', 'utf-32'],
  ['fffe', 'utf-16le'],
  ['feff', 'utf-16be']
] as const
const LONGEST_MARK_BYTES = 4

/** Drops a byte order mark, and converts UTF-16 to UTF-8. Input without a mark stays as it is. Throws
 *  ERR_INVALID_RECORD if the input cannot be converted. */
export async function* withoutByteOrderMark(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  let start = Buffer.alloc(0)
  let convert: Converter | null = null
  for await (const chunk of chunks) {
    if (convert !== null) {
      yield convert(chunk)
      continue
    }
    start = Buffer.concat([start, chunk])
    const hex = start.toString('hex', 0, LONGEST_MARK_BYTES)
    if (MARKS.some(([mark]) => mark.length > hex.length && mark.startsWith(hex))) continue
    const [mark, encoding] = MARKS.find(([mark]) => hex.startsWith(mark)) ?? ['', 'utf-8']
    convert = converterFrom(encoding)
    yield convert(start.subarray(mark.length / 2))
  }
  // PowerShell saves an empty file as a mark alone.
  if (convert === null && start.toString('hex') !== 'fffe') yield start
  convert?.()
}

/** A call without a chunk ends the input. */
type Converter = (chunk?: Buffer) => Buffer

function converterFrom(encoding: (typeof MARKS)[number][1]): Converter {
  if (encoding === 'utf-8') return (chunk = Buffer.alloc(0)) => chunk
  if (encoding === 'utf-32') throw new MoldauError('ERR_INVALID_RECORD', 'the input is in UTF-32; save it as UTF-8')
  const decoder = new TextDecoder(encoding, { fatal: true, ignoreBOM: true })
  return chunk => {
    try {
      return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }))
    } catch (cause) {
      throw new MoldauError('ERR_INVALID_RECORD', 'the input begins as UTF-16, but is not valid UTF-16', { cause })
    }
  }
}
