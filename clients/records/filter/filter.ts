// The filters of `consume`, `replay` and the console: which records match, and what to tell the user about the result.
import type { LogRecord } from '../../../protocol/records/records.ts'
import type { Decodings } from '../../schemas/decoder.ts'
import { type Compile, type Context, comparisonOf } from './comparisons.ts'
import { RecordFields } from './fields.ts'
import { ConditionWatch, type Note } from './notes.ts'
import { parseExpression } from './parser.ts'
import {
  hasAlternatives,
  isClearlyPlain,
  isImplausible,
  type PlainForm,
  plainFormOf,
  readingsOf
} from './plain-form.ts'
import { type Expression, FilterRefusal } from './syntax.ts'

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

interface Reading {
  readonly matches: Matches
  readonly watches: readonly ConditionWatch[]
}

const compileNative: Compile = (expression, ignoresCase) => new RegExp(expression, ignoresCase ? 'isu' : 'su')

/** Accepts the records that match all typed filters. It remembers what it has seen, so each search needs its own. */
export class Filter {
  readonly #parts: readonly TypedFilter[]
  #hasMatches = false
  /** About the first key or value that a condition has needed, and that names a schema but was not decoded. */
  #undecoded: Note | null = null
  /** Whether a record was compared with a filter. */
  hasRead = false

  /** Throws a FilterRefusal for a filter that is neither an expression nor in the plain form. */
  constructor(typed: readonly string[], { compile = compileNative, nowMs = Date.now() }: FilterOptions = {}) {
    this.#parts = typed.map(each => new TypedFilter({ typed: each, compile, nowMs }))
  }

  get isEmpty(): boolean {
    return this.#parts.length === 0
  }

  matches(record: LogRecord, partition: number, decodings: Decodings = () => null): boolean {
    if (this.isEmpty) return true
    const fields = new RecordFields(record, partition, side => {
      const decoding = decodings(side)
      if (decoding?.problem !== undefined && this.#undecoded === null) {
        const text = `the ${side} at ${partition}@${record.offset} was compared as it is stored: ${decoding.problem}`
        this.#undecoded = { kind: 'mismatch', field: `${side} with a schema`, text }
      }
      return decoding
    })
    this.hasRead = true
    let isMatch = true
    // Every part sees every record, because the notes are about all records that were read.
    for (const part of this.#parts) isMatch = part.matches(fields) && isMatch
    this.#hasMatches ||= isMatch
    return isMatch
  }

  /** What the user should know about the records that were read so far. */
  notes(): readonly Note[] {
    const notes = this.#parts.flatMap(
      part => part.plainMatch ?? part.watches.flatMap(each => each.note(this.#hasMatches) ?? [])
    )
    if (this.#undecoded !== null) notes.unshift(this.#undecoded)
    return [...new Map(notes.map(each => [`${each.kind} ${each.field}`, each])).values()]
  }

  /** A filter such as `key=salt or pepper` is a wrong expression, but right in the plain form. Only a record can show that
   *  the plain form was meant. Until one does, this is the refusal, which a search that ends must throw. */
  get pendingRefusal(): FilterRefusal | null {
    return this.#parts.find(each => each.refusal !== null)?.refusal ?? null
  }

  /** For a search without an end, which cannot wait for all records: throws the pending refusal if the plain form is
   *  hardly meant. */
  refuseImplausible(): void {
    for (const { refusal, isImplausible } of this.#parts) if (refusal !== null && isImplausible) throw refusal
  }
}

class TypedFilter {
  refusal: FilterRefusal | null = null
  watches: readonly ConditionWatch[]
  readonly isImplausible: boolean
  /** Set once a record has matched only the plain reading of a filter such as `key~a|b and offset>5`. */
  plainMatch: Note | null = null
  readonly #noteOfPlainMatch: Note | null
  readonly #expression: Reading | null
  readonly #plain: Reading | null
  /** The mistake is in the name of the field, as in `value.first name=Ann`. A record with this field settles it. */
  readonly #isAboutName: boolean = false

  constructor(context: Context) {
    const form = plainFormOf(context.typed)
    const parsed = parseExpression(context.typed)
    const used = form === null || parsed instanceof FilterRefusal ? 'both' : readingsOf(form, parsed)
    const expression = parsed instanceof FilterRefusal ? parsed : readingOf(parsed, context)
    const plain = form === null || used === 'expression' ? null : readingOf(form, context)
    this.#plain = plain instanceof FilterRefusal ? null : plain
    this.isImplausible = form !== null && isImplausible(form)
    if (expression instanceof FilterRefusal) {
      if (form === null || this.#plain === null) throw expression
      if (!isClearlyPlain(form)) this.refusal = withAdvice(expression, form)
      this.#isAboutName = expression.at < form.field.typed.length
    }
    const isPlainOnly = expression instanceof FilterRefusal || (used === 'plain' && this.#plain !== null)
    this.#expression = isPlainOnly ? null : expression
    const isAmbiguous = form !== null && hasAlternatives(form) && 'kind' in parsed && parsed.kind !== 'condition'
    this.#noteOfPlainMatch = isAmbiguous ? noteOfAlternatives(form) : null
    this.watches = (this.#expression ?? this.#plain)!.watches
  }

  matches(fields: RecordFields): boolean {
    for (const watch of this.watches) watch.see(fields)
    if (this.#isAboutName && this.watches[0]?.isPresent) this.refusal = null
    if (this.#expression?.matches(fields)) return true
    if (!this.#plain?.matches(fields)) return false
    this.refusal = null
    this.watches = []
    this.plainMatch = this.#noteOfPlainMatch
    return true
  }
}

function noteOfAlternatives({ field }: PlainForm): Note {
  const advice = `to combine it with other conditions, put its alternatives in brackets: ${field.typed}~(a|b)`
  const text = `some records match only because everything after ~ is read as one regular expression; ${advice}`
  return { kind: 'mismatch', field: field.typed, text }
}

function withAdvice(refusal: FilterRefusal, form: PlainForm): FilterRefusal {
  const { filter, at, reason } = refusal
  const isInText = at > form.operand.at && !isImplausible(form) && !refusal.isExplained
  return isInText
    ? new FilterRefusal(filter, at, `${reason}; a text with 'and', 'or' or brackets needs quotes`)
    : refusal
}

function readingOf(expression: Expression, context: Context): Reading | FilterRefusal {
  const watches: ConditionWatch[] = []
  const matchesOf = (each: Expression): Matches => {
    if (each.kind === 'condition') {
      const compare = comparisonOf(each, context)
      watches.push(new ConditionWatch(each, compare))
      return fields => fields.contentsOf(each.field).some(compare)
    }
    if (each.kind === 'not') {
      const part = matchesOf(each.part)
      return fields => !part(fields)
    }
    const parts = each.parts.map(matchesOf)
    return each.kind === 'and'
      ? fields => parts.every(part => part(fields))
      : fields => parts.some(part => part(fields))
  }
  try {
    return { matches: matchesOf(expression), watches }
  } catch (error) {
    if (error instanceof FilterRefusal) return error
    throw error
  }
}
