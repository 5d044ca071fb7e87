// Escapes the characters on which a terminal or a log viewer would act. Clients choose names and the contents of
// records, so these must not reach an operator's screen as they are.

/** Includes the marks that change the direction of text, and Unicode's line separators. */
const CONTROL = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu

export function hasControl(text: string): boolean {
  return text.search(CONTROL) >= 0
}

/** Writes `\x1b` and `\u202e`, except for the characters in `kept`. */
export function escapeControls(text: string, kept = ''): string {
  return text.replace(CONTROL, character => {
    if (kept.includes(character)) return character
    return character < '\u0100' ? `\\x${hexOf(character, 2)}` : `\\u${hexOf(character, 4)}`
  })
}

/** Writes `\u001b`, and keeps line feeds. JSON keeps its value; JSON.stringify escapes only what is below the space. */
export function escapeControlsAsJson(text: string): string {
  return text.replace(CONTROL, character => (character === '\n' ? character : `\\u${hexOf(character, 4)}`))
}

function hexOf(character: string, digits: number): string {
  return character.charCodeAt(0).toString(16).padStart(digits, '0')
}
