// The check of one value: its limits, and the keywords that ajv would get wrong or take too long for. ajv compares
// numbers as doubles, and needs quadratic time for `uniqueItems`.
import { SchemaError } from '../../base/format.ts'
import { printJson } from '../../base/json-tree.ts'
import { compareDecimals, type Decimal, isMultiple } from '../decimal.ts'
import { missingMessage } from '../documents.ts'
import { draftAt, draftRefusal } from '../drafts.ts'
import type { Bound, Subschema } from '../model.ts'
import { quoted, shortened } from '../paths.ts'
import { backtrackingProgram, compilingCost, linearProgram, PATTERN_LENGTH_MAX } from '../patterns.ts'
import { Steps } from '../steps.ts'
import { fitsDouble, type PlainValue } from '../values.ts'

const CHECK_STEPS_MAX = 10_000_000
/** The worst case of the patterns, as instructions times characters, up to which a check needs no time limit. */
const PATTERN_WORK_MAX = 5_000_000
const VALUES_SHOWN = 10
/** For each bound, the result of the comparison that it refuses, whether it refuses equality, and its sign. */
const NUMBER_BOUNDS: readonly [Bound, number, boolean, string][] = [
  ['minimum', -1, false, '>='],
  ['maximum', 1, false, '<='],
  ['exclusiveMinimum', -1, true, '>'],
  ['exclusiveMaximum', 1, true, '<']
]

/** Thrown by a run without a time limit whose patterns may take long. */
export class NeedsTimeLimit extends Error {}

export class Run {
  readonly steps = new Steps(CHECK_STEPS_MAX, 'checking the value against its schema')
  readonly #value: PlainValue
  readonly #hasTimeLimit: boolean
  readonly #programs = new Map<string, { test(text: string): boolean; programSize?(): number }>()
  #patternWork = 0

  constructor(value: PlainValue, hasTimeLimit: boolean) {
    this.#value = value
    this.#hasTimeLimit = hasTimeLimit
  }

  /** Why `data` does not fit the keywords of this file, or null. */
  problemOf(schema: Subschema, data: unknown): string | null {
    if (schema.values !== undefined && !schema.values.has(this.#key(data))) return this.#notListed(schema.values)
    if (schema.outside !== undefined) {
      const draft = draftAt(schema.outside)
      if (draft === undefined) throw new SchemaError(missingMessage(schema.outside))
      this.#key(data) // Takes steps in proportion to the size.
      const refusal = draftRefusal(data, draft)
      if (refusal !== null) return `must be a schema, but ${refusal}`
    }
    if (typeof data === 'number') return this.#numberProblem(schema, data)
    if (typeof data === 'string' && schema.pattern !== undefined && !this.matches(schema.pattern, data))
      return `must match the pattern ${quoted(schema.pattern)}`
    if (!Array.isArray(data)) return null
    if (data.length === 0) return emptyArrayProblem(schema)
    return schema.uniqueItems ? this.#repetition(data) : null
  }

  matches(pattern: string, text: string): boolean {
    let program = this.#programs.get(pattern)
    if (program === undefined) {
      if (pattern.length > PATTERN_LENGTH_MAX)
        throw new SchemaError(
          `values cannot be checked against a pattern of more than ${PATTERN_LENGTH_MAX} characters`
        )
      const linear = linearProgram(pattern)
      this.#patternWork += linear === null ? Infinity : compilingCost(pattern, linear)
      this.#checkPatternWork()
      program = linear ?? backtrackingProgram(pattern) ?? undefined
      if (program === undefined) throw new SchemaError(`the pattern ${quoted(pattern)} is not a regular expression`)
      this.#programs.set(pattern, program)
    }
    this.#patternWork += (text.length + 1) * (program.programSize?.() ?? 0)
    this.#checkPatternWork()
    return program.test(text)
  }

  #checkPatternWork(): void {
    if (this.#patternWork > PATTERN_WORK_MAX && !this.#hasTimeLimit) throw new NeedsTimeLimit()
  }

  #key(data: unknown): string {
    const key = this.#value.key(data)
    this.steps.take(4 + (typeof data === 'string' ? key.length / 20 : key.length))
    return key
  }

  #notListed(values: NonNullable<Subschema['values']>): string {
    const shown: string[] = []
    for (const value of values.values()) {
      if (shown.push(printJson(value)) > VALUES_SHOWN) break
      this.steps.take(2 + (shown.at(-1) as string).length)
    }
    if (shown.length > VALUES_SHOWN) this.steps.take((shown.splice(-1, 1, '...')[0] as string).length)
    return `must be ${values.size === 1 ? '' : 'one of '}${shortened(shown.join(', '))}`
  }

  #numberProblem({ bounds, multipleOf }: Subschema, data: number): string | null {
    for (const [bound, refused, isExclusive, sign] of bounds ? NUMBER_BOUNDS : []) {
      const limit = bounds?.get(bound)
      if (limit === undefined) continue
      const order = this.#compare(data, limit)
      if (order === refused || (isExclusive && order === 0)) return `must be ${sign} ${shortened(limit.text)}`
    }
    if (multipleOf === undefined) return null
    const decimal = this.#value.decimal(data)
    this.steps.take(8 + 4 * (decimal.digits.length + multipleOf.digits.length))
    return isMultiple(decimal, multipleOf) ? null : `must be a multiple of ${shortened(multipleOf.text)}`
  }

  #compare(data: number, limit: Decimal): number {
    this.steps.take(1 + limit.text.length / 20)
    if (this.#value.isPlain(data) && fitsDouble(limit)) return Math.sign(data - Number(limit.text))
    this.steps.take(5)
    return compareDecimals(this.#value.decimal(data), limit)
  }

  #repetition(items: readonly unknown[]): string | null {
    const seen = new Map<unknown, number>()
    this.steps.take(2 * items.length)
    for (const [index, item] of items.entries()) {
      const key = typeof item === 'number' ? item : this.#key(item)
      const first = seen.get(key)
      if (first !== undefined) return `must have unique items, but [${first}] and [${index}] are equal`
      seen.set(key, index)
    }
    return null
  }
}

/** For `contains`, ajv gives an empty array the verdict of the array that it has checked before. */
function emptyArrayProblem({ contains, bounds }: Subschema): string | null {
  if (contains === undefined) return null
  const least = bounds?.get('minContains')?.text ?? '1'
  return Number(least) > 0 ? `must contain at least ${shortened(least)} valid item(s)` : null
}
