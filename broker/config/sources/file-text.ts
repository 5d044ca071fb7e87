// Decodes settings files and other short texts. They are in UTF-8, or in UTF-16 with a byte order mark, which PowerShell's
// `>` and "Unicode" in Notepad write. Other encodings are refused, because a guess could change a path or a password.
import { isUtf8 } from 'node:buffer'
import { MoldauError } from '../../../protocol/failure.ts'

export interface SettingsFile {
  readonly path: string
  readonly text: string
}

/** A comment line of a properties or JAAS file. The group takes the start of a line that continues a value. */
const COMMENT = /(\\\r?\n.?)|^[ \t]*(?:[#!*]|\/[/*]).*/gm

export function encodingOf(start: Buffer): 'utf-8' | 'utf-16le' | 'utf-16be' {
  const mark = start.toString('hex', 0, 2)
  return mark === 'fffe' ? 'utf-16le' : mark === 'feff' ? 'utf-16be' : 'utf-8'
}

/** Like `decodeText`, but comments may have another encoding, such as Java's Latin-1. */
export function readSettingsFile(path: string, bytes: Buffer): SettingsFile {
  return { path, text: decodeText(bytes, `settings file ${path}`, true) }
}

/** Throws ERR_CONFIG, with a message that begins with `title`. Invalid bytes do not count in comments. */
export function decodeText(bytes: Buffer, title: string, hasComments = false): string {
  const refuse = (why: string): never => {
    throw new MoldauError('ERR_CONFIG', `${title}: ${why}; save it as UTF-8`)
  }
  const encoding = encodingOf(bytes)
  const text = new TextDecoder(encoding).decode(bytes)
  if (text.includes('\0')) refuse('it has zero bytes, so it is binary, UTF-32, or UTF-16 without a byte order mark')
  if (isUtf8(bytes)) return text
  const lines = (hasComments ? text.replace(COMMENT, '$1') : text).split(/\r\n|\r|\n/)
  const invalid = lines.findIndex(line => line.includes('\ufffd'))
  return invalid < 0 ? text : refuse(`line ${invalid + 1} is not valid ${encoding.toUpperCase()}`)
}
