// Lists the paths at which two large values differ. Prototypes count, so a class instance differs from a plain object.
import { inspect, isDeepStrictEqual } from 'node:util'

const isContainer = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Buffer.isBuffer(value)

const textOf = (value: unknown): string =>
  inspect(value, { breakLength: Number.POSITIVE_INFINITY, maxStringLength: 80 })

export function differences(actual: unknown, expected: unknown, path = ''): string[] {
  if (isDeepStrictEqual(actual, expected)) return []
  if (isContainer(actual) && isContainer(expected)) {
    const names = Object.keys({ ...actual, ...expected })
    const inner = names.flatMap(name => differences(actual[name], expected[name], `${path}.${name}`))
    if (inner.length > 0) return inner
  }
  return [`${path} is ${textOf(actual)} instead of ${textOf(expected)}`]
}
