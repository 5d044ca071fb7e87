// The filters of `consume`, `replay` and the console: which records match, and what to tell the user about the result.
import type { LogRecord } from '../../../../protocol/records/records.ts'
import { type Decodings, outageError } from '../../schemas/decoder.ts'
import { type Compile, type Context, comparisonOf } from './comparisons.ts'
import { RecordFields } from './fields.ts'
import { ConditionWatch, type Note } from './notes.ts'
import { parseExpression } from './parser.ts'
import { type Expression, FilterRefusal } from './syntax.ts'
import { splitZone } from './zones.ts'

export const FILTERS_HELP = `A FILTER is one or more conditions, with and, or, not and brackets:
  key=customer-1            the key has this text; * stands for any text
  value.total>=100          a field of JSON or a schema; also = != < <= >
  value.items.sku=A-1       the sku of any item; value.items[0].sku of the first
  value.status in (paid, "on hold")
  header:source exists      also: is null, contains, like, between
  any=*paid*                the key, the value or any header
  timestamp>now-2h          also partition and offset; times as 2026-12-18T09:00
  value~"total":\\d{4,}      a regular expression
Put the filter in quotes for the shell: --filter 'value.total>=100 and key!=test'`

export interface FilterOptions {
  readonly compile?: Compile
  /** What `now` stands for. */
  readonly nowMs?: number
}

type Matches = (fields: RecordFields) => boolean

const compileNative: Compile = (expression, ignoresCase) => new RegExp(expression, ignoresCase ? 'isu' : 'su')

/** Accepts the records that match all typed filters. It remembers what it has seen, so each search needs its own. */
export class Filter {
  readonly #parts: readonly Matches[]
  readonly #watches: ConditionWatch[] = []
  #hasMatches = false
  /** About the first key or value that a condition has needed, and that names a schema but was not decoded. */
  #undecoded: Note | null = null
  /** Whether a record was compared with a filter. */
  hasRead = false

  /** Throws a FilterRefusal for a filter with a mistake. */
  constructor(typed: readonly string[], { compile = compileNative, nowMs = Date.now() }: FilterOptions = {}) {
    this.#parts = typed.map(each => {
      const { conditions, zone } = splitZone(each)
      const expression = parseExpression(conditions)
      if (expression instanceof FilterRefusal) throw expression
      return this.#compile(expression, { typed: conditions, compile, nowMs, zone })
    })
  }

  get isEmpty(): boolean {
    return this.#parts.length === 0
  }

  matches(record: LogRecord, partition: number, decodings: Decodings = () => null): boolean {
    if (this.isEmpty) return true
    const fields = new RecordFields(record, partition, side => {
      const decoding = decodings(side)
      if (decoding?.isOutage) throw outageError(decoding.problem)
      if (decoding?.problem !== undefined && this.#undecoded === null) {
        const text = `the ${side} at ${partition}@${record.offset} was compared as it is stored: ${decoding.problem}`
        this.#undecoded = { kind: 'mismatch', field: `${side} with a schema`, text }
      }
      return decoding
    })
    this.hasRead = true
    // Every condition sees every record, because the notes are about all records that were read.
    for (const watch of this.#watches) watch.see(fields)
    const isMatch = this.#parts.every(part => part(fields))
    this.#hasMatches ||= isMatch
    return isMatch
  }

  /** What the user should know about the records that were read so far. */
  notes(): readonly Note[] {
    const notes = this.#watches.flatMap(each => each.note(this.#hasMatches) ?? [])
    if (this.#undecoded !== null) notes.unshift(this.#undecoded)
    return [...new Map(notes.map(each => [`${each.kind} ${each.field}`, each])).values()]
  }

  #compile(expression: Expression, context: Context): Matches {
    if (expression.kind === 'condition') {
      const compare = comparisonOf(expression, context)
      this.#watches.push(new ConditionWatch(expression, compare))
      return fields => fields.contentsOf(expression.field).some(compare)
    }
    if (expression.kind === 'not') {
      const part = this.#compile(expression.part, context)
      return fields => !part(fields)
    }
    const parts = expression.parts.map(each => this.#compile(each, context))
    return expression.kind === 'and'
      ? fields => parts.every(part => part(fields))
      : fields => parts.some(part => part(fields))
  }
}
