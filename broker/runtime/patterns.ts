// Regular expressions from clients, in the syntax of RE2. The time of a match grows only with the length of the text
// multiplied by the size of the compiled pattern.
import { createRequire } from 'node:module'

const TOO_COMPLEX = 'it is too complex'
/** Quoted text, an escape, a class, a counted repetition, or any other character. */
const TOKEN = /\\Q.*?(?:\\E|$)|\\x\{\w*\}|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]?|\{(\d+)(?:,(\d*))?\}|./gs

/** Returns a function that matches the pattern against a whole string, or the reason why the pattern is refused. */
export function matcherOf(pattern: string, sizeMax: number): ((text: string) => boolean) | string {
  if (pattern.length > sizeMax) return `it has more than ${sizeMax} characters`
  if (expandedSize(pattern) > sizeMax) return TOO_COMPLEX
  // The library is loaded on first use to keep the start short, and synchronously so that simulated runs are repeatable.
  const { RE2JS, RE2JSException } = createRequire(import.meta.url)('re2js') as typeof import('re2js')
  try {
    const compiled = RE2JS.compile(pattern)
    return compiled.programSize() > sizeMax ? TOO_COMPLEX : text => compiled.testExact(text)
  } catch (error) {
    if (error instanceof RE2JSException) return error.message
    throw error
  }
}

/**
 * Estimates the size of a pattern after counted repetitions are expanded. Compiling `a{1000}` a thousand times over
 * would block the event loop, so an oversized pattern is refused before it is compiled.
 */
function expandedSize(pattern: string): number {
  const groupStarts: number[] = []
  let size = 0
  let lastSize = 0
  for (const [token, least, most] of pattern.matchAll(TOKEN)) {
    if (token === '(') groupStarts.push(size)
    else if (token === ')') lastSize = size - (groupStarts.pop() ?? 0)
    else if (least !== undefined) size += lastSize * Math.max(0, Number(most || least) - 1)
    else {
      lastSize = token.startsWith('\\Q') ? token.length : 1
      size += lastSize
    }
  }
  return size
}
