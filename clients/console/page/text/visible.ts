// Characters that cannot be seen, or that turn the text after them around, would let one key or name pass for another.

/** Control characters except tabs and line ends, the controls of the writing direction, and spaces without a width.
 *  Joiners stay, because emoji and several scripts need them. */
const HIDDEN = /[^\P{Cc}\t\n\r]|[\p{Bidi_Control}\u200B\u2060\uFEFF]/gu

/** Replaces them by escapes, such as `\x00` and `\u202e`. */
export function visible(text: string): string {
  return text.replace(HIDDEN, character => {
    const code = character.charCodeAt(0).toString(16)
    return code.length <= 2 ? `\\x${code.padStart(2, '0')}` : `\\u${code.padStart(4, '0')}`
  })
}
