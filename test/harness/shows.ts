// An assertion on some fields of a value. It is exact where t.match is not: t.match accepts any list for [], [1, 2] for
// [1], 'ab' for 'a', '' for 0, and undefined for null.
import type { Test } from 'tap'

/**
 * Asserts that `actual` has the fields that `expected` names, at every depth. Other fields of objects are ignored.
 * A list must have the same length and order. A regular expression must match a string, or the text in a buffer.
 * Everything else must be equal, as for t.strictSame: primitives, buffers, maps, sets, and `{}`, which would otherwise
 * accept any object.
 */
export function shows(t: Test, actual: unknown, expected: unknown, name = 'has the expected fields'): boolean {
  t.currentAssert = shows // A failure then names the line of the caller.
  return t.strictSame(namedPart(actual, expected), expected, name)
}

/** `actual` without the fields that `expected` does not name. A text that matches is replaced by its pattern. */
function namedPart(actual: unknown, expected: unknown): unknown {
  if (expected instanceof RegExp) {
    if (typeof actual !== 'string' && !Buffer.isBuffer(actual)) return actual
    return actual.toString().search(expected) >= 0 ? expected : actual.toString()
  }
  if (Array.isArray(expected)) {
    return Array.isArray(actual) ? actual.map((element, index) => namedPart(element, expected[index])) : actual
  }
  if (!namesFields(expected) || typeof actual !== 'object' || actual === null) return actual
  return Object.fromEntries(
    Object.entries(expected).map(([key, value]) => [key, namedPart(Reflect.get(actual, key), value)])
  )
}

const namesFields = (value: unknown): value is object =>
  typeof value === 'object' &&
  value !== null &&
  Object.getPrototypeOf(value) === Object.prototype &&
  Object.keys(value).length > 0
