// Regular expressions from clients, in the syntax of RE2. The time of a match grows only with the length of the text
// multiplied by the size of the compiled pattern.
import { createRequire } from 'node:module'

/** Returns a test for whole texts, or the reason why the pattern is refused. */
export function matcherOf(pattern: string, sizeMax: number): ((text: string) => boolean) | string {
  if (pattern.length > sizeMax) return `it has more than ${sizeMax} characters`
  // The library is loaded on first use to keep the start short, and synchronously so that simulated runs are repeatable.
  const { RE2JS, RE2JSException } = createRequire(import.meta.url)('re2js') as typeof import('re2js')
  try {
    const compiled = RE2JS.compile(pattern)
    return compiled.programSize() > sizeMax ? 'it is too complex' : text => compiled.testExact(text)
  } catch (error) {
    if (error instanceof RE2JSException) return error.message
    throw error
  }
}
