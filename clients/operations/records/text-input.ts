// Input as Windows programs save it. Notepad and Excel put a byte order mark before UTF-8, and PowerShell's `>` writes
// UTF-16. The mark is not part of the first record.
import { encodingOf } from '../../../broker/config/sources/file-text.ts'
import { MoldauError } from '../../../protocol/failure.ts'

const UTF8_MARK = Buffer.from('\ufeff')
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
    if (start.length < UTF8_MARK.length && !start.includes('\n')) continue
    convert = converterFor(start)
    yield convert(start.indexOf(UTF8_MARK) === 0 ? start.subarray(UTF8_MARK.length) : start)
  }
  if (convert === null) yield converterFor(start)(start)
  else convert()
}

/** A call without a chunk ends the input. */
type Converter = (chunk?: Buffer) => Buffer

function converterFor(start: Buffer): Converter {
  const encoding = encodingOf(start)
  if (encoding === 'utf-8') return (chunk = Buffer.alloc(0)) => chunk
  const decoder = new TextDecoder(encoding, { fatal: true })
  return chunk => {
    let text: string
    try {
      text = decoder.decode(chunk, { stream: chunk !== undefined })
    } catch (cause) {
      throw new MoldauError('ERR_INVALID_RECORD', NOT_UTF16, { cause })
    }
    // The mark of UTF-32LE begins with that of UTF-16LE.
    if (text.includes('\0')) throw new MoldauError('ERR_INVALID_RECORD', NOT_UTF16)
    return Buffer.from(text)
  }
}
