// What a parsed filter consists of, and the error for a filter that cannot be parsed. The console's page uses the parser
// too, so this file and those that the parser imports use nothing of Node.js.
import { MoldauError } from '../../../../protocol/failure.ts'

export type Field = { readonly typed: string } & (
  | { readonly root: 'key' | 'value'; readonly path: readonly string[] }
  | { readonly root: 'header'; readonly name: string }
  | { readonly root: 'any' | 'partition' | 'offset' | 'timestamp' | 'reason' }
)

export interface Operand {
  /** Without quotes and escapes. */
  readonly text: string
  /** The parts of the text between the `*` that stand for any text. */
  readonly parts: readonly string[]
  readonly isQuoted: boolean
  /** The index of its first character in the filter. */
  readonly at: number
}

export type Order = '<' | '<=' | '>' | '>='

export type Test =
  | { readonly operator: 'exists' | 'has content' }
  | { readonly operator: '=' | '==' | Order | 'contains' | 'like' | 'ilike'; readonly operand: Operand }
  | { readonly operator: '~'; readonly operand: Operand; readonly ignoresCase: boolean }

export type Condition = { readonly kind: 'condition'; readonly field: Field } & Test

export type Expression =
  | Condition
  | { readonly kind: 'and' | 'or'; readonly parts: readonly Expression[] }
  | { readonly kind: 'not'; readonly part: Expression }

const SHOWN_BEFORE = 50
const SHOWN_AFTER = 20

export class FilterRefusal extends MoldauError {
  readonly filter: string
  readonly reason: string
  /** The index in `filter` at which the mistake begins. */
  readonly at: number

  constructor(filter: string, at: number, reason: string) {
    super('ERR_USAGE', `${reason} (at position ${positionOf(filter, at)})`)
    this.filter = filter
    this.reason = reason
    this.at = at
  }

  /** Counts characters, from 1. */
  get position(): number {
    return positionOf(this.filter, this.at)
  }

  /** The filter before the mistake and from the mistake on, short enough for one line. */
  get excerpt(): readonly [before: string, from: string] {
    const before = [...this.filter.slice(0, this.at)]
    const from = [...this.filter.slice(this.at)]
    return [
      oneLine(`${before.length > SHOWN_BEFORE ? '…' : ''}${before.slice(-SHOWN_BEFORE).join('')}`),
      oneLine(`${from.slice(0, SHOWN_AFTER).join('')}${from.length > SHOWN_AFTER ? '…' : ''}`)
    ]
  }
}

const positionOf = (filter: string, at: number): number => [...filter.slice(0, at)].length + 1

const oneLine = (text: string): string => text.replace(/\p{Cc}/gu, ' ')

/** A text of a filter or a record for a message: short, in quotes, and without control characters. */
export function cited(text: string): string {
  return `'${oneLine(text.length > 60 ? `${text.slice(0, 60)}…` : text)}'`
}

/** Writes a text as an operand, in which `*` stands for any text. */
export function quoted(text: string): string {
  return `"${text.replace(/["\\]/g, '\\$&')}"`
}
