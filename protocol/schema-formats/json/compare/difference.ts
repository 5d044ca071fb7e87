// What the parts of a comparison share.
import type { Subschema } from '../model.ts'
import type { Steps } from '../steps.ts'
import type { Term, Terms } from './terms.ts'

/** Something that the writer's schema allows and the reader's refuses. */
export interface Difference {
  readonly kind: string
  /** The steps from the compared subschemas to the field. */
  readonly path: string
  /** The keyword that differs, or the name that a sentence needs. */
  readonly subject?: string
  /** The keyword's value on each side. */
  readonly inWriter?: string | undefined
  readonly inReader?: string | undefined
  /** In a keyword that Confluent's registry does not compare. */
  readonly isStricter?: true
}

export type Differences = readonly Difference[]

export interface Comparer {
  readonly isLenient: boolean
  readonly steps: Steps
  readonly terms: Terms
  /** An absent schema allows everything. */
  compare(writer: Subschema | undefined, reader: Subschema | undefined): Differences
  compareTerms(writer: Term, reader: Term): Differences
  /** Undefined if RE2 cannot express the pattern. */
  matches(pattern: string, name: string): boolean | undefined
}

export const NONE: Differences = []

export function changed(kind: string, subject: string, inWriter?: string, inReader?: string): Difference {
  return { kind, path: '', subject, inWriter, inReader }
}

export function below(step: string, found: Differences): Differences {
  return found.length === 0 ? NONE : found.map(each => ({ ...each, path: step + each.path }))
}

export const stricter = (found: Differences): Differences => found.map(each => ({ ...each, isStricter: true }))

/** `inner` with a difference before it that sums it up. Nothing if `inner` is empty. */
export function summed(kind: string, subject: string, inner: Differences): Differences {
  return inner.length === 0 ? NONE : [{ kind, path: '', subject }, ...inner]
}
