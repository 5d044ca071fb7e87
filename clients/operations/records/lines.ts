// Divides a stream of bytes into lines. Without a byte order mark the bytes are not decoded, because a value may have
// any encoding.
import type { Readable } from 'node:stream'
import { MoldauError } from '../../../protocol/failure.ts'
import { withoutByteOrderMark } from './text-input.ts'

const LF = 0x0a
const CR = 0x0d
const [SPACE, TAB] = Buffer.from(' \t')
/** The default of socket.request.max.bytes. A longer line is refused, because brokers with this default would not
 *  accept it. */
export const MAX_LINE_BYTES = 104_857_600

/** Yields the lines of each chunk, without their line breaks (LF or CRLF). A last line without a line break is
 *  included. But if the signal has ended the reading, that last line is omitted, because it may be incomplete.
 *  A caller that has begun to read the stream passes all its `chunks`. */
export async function* linesOf(
  stream: Readable,
  signal: AbortSignal,
  chunks: AsyncIterable<Buffer> = withoutByteOrderMark(stream)
): AsyncGenerator<readonly Buffer[], void, undefined> {
  const stop = (): void => {
    stream.destroy()
  }
  if (signal.aborted) stop()
  signal.addEventListener('abort', stop, { once: true })
  let parts: Buffer[] = []
  let bytes = 0
  try {
    for await (const chunk of chunks) {
      const lines: Buffer[] = []
      let from = 0
      for (let end = chunk.indexOf(LF); end >= 0; end = chunk.indexOf(LF, from)) {
        const tail = chunk.subarray(from, end)
        lines.push(withoutCr(parts.length === 0 ? tail : Buffer.concat([...parts, tail])))
        parts = []
        bytes = 0
        from = end + 1
      }
      if (from < chunk.length) {
        parts.push(chunk.subarray(from))
        bytes += chunk.length - from
        if (bytes > MAX_LINE_BYTES)
          throw new MoldauError('ERR_TOO_LARGE', `a line has more than ${MAX_LINE_BYTES} bytes`)
      }
      if (lines.length > 0) yield lines
    }
  } catch (error) {
    if (!signal.aborted) throw error
  } finally {
    signal.removeEventListener('abort', stop)
  }
  if (bytes > 0 && !signal.aborted) yield [withoutCr(Buffer.concat(parts))]
}

export function isBlank(line: Buffer): boolean {
  return line.every(byte => byte === SPACE || byte === TAB)
}

function withoutCr(line: Buffer): Buffer {
  return line.at(-1) === CR ? line.subarray(0, -1) : line
}
