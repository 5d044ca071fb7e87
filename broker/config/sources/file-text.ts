// Decodes a settings file. Java reads properties files as Latin-1, but people save them as UTF-8, and on Windows also
// as UTF-16 (PowerShell's `>`, "Unicode" in Notepad). These three encodings are accepted. Any other encoding is
// refused: if the file were misread, the broker would start with defaults.
import { MoldauError } from '../../../protocol/failure.ts'

export interface SettingsFile {
  readonly path: string
  readonly text: string
  /** True if the bytes were not valid UTF-8 and were read as Latin-1. */
  readonly isLatin1?: boolean
}

type Encoding = 'utf8' | 'utf16le' | 'utf16be'

const MARKS: readonly (readonly [readonly number[], Encoding | 'UTF-32'])[] = [
  [[0xff, 0xfe, 0, 0], 'UTF-32'],
  [[0, 0, 0xfe, 0xff], 'UTF-32'],
  [[0xff, 0xfe], 'utf16le'],
  [[0xfe, 0xff], 'utf16be'],
  [[0xef, 0xbb, 0xbf], 'utf8']
]

/** Throws ERR_CONFIG if the content cannot be a settings file. */
export function readSettingsFile(path: string, bytes: Buffer): SettingsFile {
  return { path, ...decodeText(bytes, `settings file ${path}`) }
}

/** Decodes other short texts, such as a password, in the same way. Error messages begin with `title`. */
export function decodeText(bytes: Buffer, title: string): Omit<SettingsFile, 'path'> {
  const refuse = (why: string): never => {
    throw new MoldauError('ERR_CONFIG', `${title}: ${why}; save it as UTF-8`)
  }
  const [mark, marked] = MARKS.find(([start]) => start.every((byte, index) => bytes[index] === byte)) ?? [[], null]
  if (marked === 'UTF-32') return refuse('it is in UTF-32')
  const content = bytes.subarray(mark.length)
  const encoding = marked ?? withoutMark(content)
  if (encoding === null) return refuse('it is not a text file')
  if (encoding !== 'utf8') {
    if (content.length % 2 !== 0) return refuse('it is in UTF-16, and its last character is incomplete')
    return { text: encoding === 'utf16le' ? content.toString('utf16le') : swapped(content) }
  }
  const text = content.toString('utf8')
  if (!text.includes('\ufffd') || Buffer.from(text).equals(content)) return { text }
  // Bytes 0x80 to 0x9F are control characters in Latin-1, so a settings file that contains them is not Latin-1. The
  // file probably uses a Windows code page, where these bytes are letters or quotation marks.
  const stranger = content.findIndex(byte => byte >= 0x80 && byte < 0xa0)
  if (stranger >= 0) {
    const line = content.toString('latin1', 0, stranger).split(/\r\n|\r|\n/).length
    return refuse(`line ${line} is neither UTF-8 nor Latin-1`)
  }
  return { text: content.toString('latin1'), isLatin1: true }
}

/** Detects the encoding of a file without a byte order mark. Names of settings are ASCII. In UTF-16, one of the two
 *  bytes of each ASCII character is 0. Text in UTF-8 or Latin-1 does not contain the byte 0. */
function withoutMark(content: Buffer): Encoding | null {
  const zeros = [0, 0]
  for (const [index, byte] of content.entries()) if (byte === 0) zeros[index % 2] = zeros[index % 2]! + 1
  const [even, odd] = zeros as [number, number]
  if (even + odd === 0) return 'utf8'
  const half = content.length / 4
  if (odd > half && even === 0) return 'utf16le'
  return even > half && odd === 0 ? 'utf16be' : null
}

function swapped(content: Buffer): string {
  return Buffer.from(content).swap16().toString('utf16le')
}
