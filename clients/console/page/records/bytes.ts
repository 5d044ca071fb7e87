// What the page knows of the bytes of a key, a value or a header. Long ones arrive shortened.
import type { Bytes } from '../../contract/contract.ts'

/** Each character is a byte, as atob returns it. */
export function binaryOf({ text, base64 = '' }: Bytes): string {
  if (text === undefined) return atob(base64)
  return Array.from(new TextEncoder().encode(text), each => String.fromCharCode(each)).join('')
}

export function isWhole({ size, text, base64 = '' }: Bytes): boolean {
  return size === (text === undefined ? atob(base64) : new TextEncoder().encode(text)).length
}
