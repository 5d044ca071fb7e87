// Finds JSON bodies that would take far more memory after parsing than their size suggests. JSON.parse cannot be
// interrupted, so running out of memory in it ends the whole process, and not only the console's thread.

export const JSON_VALUES_MAX = 200_000
const [QUOTE, BACKSLASH, COMMA, BRACKET, BRACE] = Buffer.from('"\\,[{')

export function hasTooManyValues(json: Buffer): boolean {
  if (json.length <= JSON_VALUES_MAX) return false
  let values = 0
  let isInText = false
  for (let at = 0; at < json.length; at++) {
    const byte = json[at]
    if (byte === QUOTE) isInText = !isInText
    else if (isInText) at += byte === BACKSLASH ? 1 : 0
    else if ((byte === COMMA || byte === BRACKET || byte === BRACE) && ++values > JSON_VALUES_MAX) return true
  }
  return false
}
