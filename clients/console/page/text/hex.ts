// Binary bytes as a hex dump: offset, 16 bytes, and the characters that can be printed.

const WIDTH = 16
const SHOWN = 16 * 1024

/** Each character of `binary` is a byte, as atob returns it. */
export function hexDump(binary: string): string {
  const lines: string[] = []
  for (let at = 0; at < Math.min(binary.length, SHOWN); at += WIDTH) {
    const codes = [...binary.slice(at, at + WIDTH)].map(each => each.charCodeAt(0))
    const hex = codes.map(each => each.toString(16).padStart(2, '0')).join(' ')
    const text = codes.map(each => (each >= 0x20 && each < 0x7f ? String.fromCharCode(each) : '.')).join('')
    lines.push(`${at.toString(16).padStart(6, '0')}  ${hex.padEnd(3 * WIDTH)} ${text}`)
  }
  return lines.join('\n')
}
