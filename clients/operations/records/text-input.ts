// Input as Windows programs save it. Notepad and Excel put a byte order mark before UTF-8, and PowerShell's `>` writes
// UTF-16. The mark is not part of the first record.
import { encodingOf } from '../../../broker/config/sources/file-text.ts'
import { MoldauError } from '../../../protocol/failure.ts'

const UTF8_MARK = Buffer.from('\ufeff')
const UTF32_MARKS = ['fffe0000', '0000feff']
const LONGEST_MARK = 4
const NOT_UTF16 = 'the input begins as UTF-16, but is not valid UTF-16; save it as UTF-8'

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
    // A short line that a person has typed must not wait for the next one.
    if (start.length < LONGEST_MARK && !start.includes('\n')) continue
    convert = converterFor(start)
    yield convert(withoutUtf8Mark(start))
  }
  if (convert === null) yield converterFor(start)(withoutUtf8Mark(start))
  else convert()
}

function withoutUtf8Mark(start: Buffer): Buffer {
  return start.indexOf(UTF8_MARK) === 0 ? start.subarray(UTF8_MARK.length) : start
}

/** A call without a chunk ends the input. */
type Converter = (chunk?: Buffer) => Buffer

function converterFor(start: Buffer): Converter {
  if (UTF32_MARKS.includes(start.toString('hex', 0, LONGEST_MARK)))
    throw new MoldauError('ERR_INVALID_RECORD', 'the input is in UTF-32; save it as UTF-8')
  const encoding = encodingOf(start)
  if (encoding === 'utf-8') return (chunk = Buffer.alloc(0)) => chunk
  const decoder = new TextDecoder(encoding, { fatal: true })
  return chunk => {
    try {
      return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }))
    } catch (cause) {
      throw new MoldauError('ERR_INVALID_RECORD', NOT_UTF16, { cause })
    }
  }
}
