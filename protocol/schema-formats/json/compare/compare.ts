// Decides whether a reader's schema accepts all that a writer's schema accepts. This file follows the combinations and
// remembers pairs; the keywords are compared in plain.ts.
import { SchemaError } from '../../base/format.ts'
import type { Subschema } from '../model.ts'
import { compilingCost, linearProgram } from '../patterns.ts'
import { Steps } from '../steps.ts'
import { type Comparer, changed, type Difference, type Differences, NONE, stricter, summed } from './difference.ts'
import { comparePlain, typeText } from './plain.ts'
import { ANY, type Combined, isImpossible, isIntersection, isUnion, type Term, Terms } from './terms.ts'
import { compareUnions, compareWithUnion } from './unions.ts'

const COMPARISON_STEPS_MAX = 3_000_000
/** Of pairs inside each other, through `$ref`s too. */
const COMPARISON_DEPTH_MAX = 400
const DIFFERENCES_MAX = 20
const STEPS_PER_PAIR = 5
/** Instructions of a pattern, run on one character each. */
const INSTRUCTIONS_PER_STEP = 20

export function differences(writer: Subschema, reader: Subschema, isLenient: boolean): Differences {
  return new Comparison(isLenient).compare(writer, reader)
}

interface Pair {
  /** Undefined while the pair is being compared. */
  found: Differences | undefined
  /** The pair was met inside itself, and counted as compatible there. */
  isAssumed: boolean
}

class Comparison implements Comparer {
  readonly isLenient: boolean
  readonly steps = new Steps(COMPARISON_STEPS_MAX, 'comparing the schemas')
  readonly terms = new Terms(this.steps)
  readonly #pairs = new Map<Term, Map<Term, Pair>>()
  /** The pairs that were found compatible, in that order. */
  readonly #compatible: [Term, Term][] = []
  readonly #programs = new Map<string, ReturnType<typeof linearProgram>>()
  #depth = 0

  constructor(isLenient: boolean) {
    this.isLenient = isLenient
  }

  compare(writer: Subschema | undefined, reader: Subschema | undefined): Differences {
    return this.compareTerms(this.terms.of(writer), this.terms.of(reader))
  }

  compareTerms(writer: Term, reader: Term): Differences {
    this.steps.take(1)
    if (reader === ANY || isImpossible(writer)) return NONE
    const ofWriter = this.#pairs.get(writer) ?? new Map<Term, Pair>()
    const known = ofWriter.get(reader)
    if (known !== undefined) {
      known.isAssumed = true
      this.steps.take(known.found?.length ?? 0)
      return known.found ?? NONE
    }
    if (++this.#depth > COMPARISON_DEPTH_MAX)
      throw new SchemaError(`the schemas are nested more than ${COMPARISON_DEPTH_MAX} levels deep, with their $refs`)
    const pair: Pair = { found: undefined, isAssumed: false }
    this.#pairs.set(writer, ofWriter.set(reader, pair))
    const before = this.#compatible.length
    const found = this.#decide(writer, reader)
    pair.found = found.length > DIFFERENCES_MAX ? found.slice(0, DIFFERENCES_MAX) : found
    this.steps.take(STEPS_PER_PAIR + 2 * found.length)
    this.#depth--
    if (found.length === 0) this.#compatible.push([writer, reader])
    // The verdicts since `before` may rest on the wrong assumption.
    else if (pair.isAssumed) for (const [a, b] of this.#compatible.splice(before)) this.#pairs.get(a)?.delete(b)
    return pair.found
  }

  matches(pattern: string, name: string): boolean | undefined {
    let program = this.#programs.get(pattern)
    if (program === undefined) {
      program = linearProgram(pattern)
      this.#programs.set(pattern, program)
      this.steps.take(compilingCost(pattern, program) / 10)
    }
    this.steps.take(2 + (name.length * (program?.programSize() ?? 0)) / INSTRUCTIONS_PER_STEP)
    return program?.test(name)
  }

  #decide(writer: Term, reader: Term): Differences {
    if (isIntersection(reader)) return this.#withEachPart(writer, reader as Combined)
    if (isIntersection(writer)) return this.#withSomePart(writer as Combined, reader)
    if (reader.kind === 'plain') {
      if (writer.kind === 'plain') return comparePlain(writer, reader, this)
      if (!isUnion(writer)) return comparePlain(ANY, reader, this)
      return [changed('TYPE_CHANGED', 'type', typeText(writer, this), typeText(reader, this))]
    }
    if (isUnion(reader))
      return isUnion(writer) ? compareUnions(writer as Combined, reader, this) : compareWithUnion(writer, reader, this)
    const found = this.#withTest(writer, reader)
    return reader.kind === 'if' ? stricter(found) : found
  }

  /** The reader is a `not` or an `if`. */
  #withTest(writer: Term, reader: Combined): Differences {
    if (writer.kind !== reader.kind) return [{ kind: 'PRODUCT_TYPE_EXTENDED', path: '', subject: reader.kind }]
    const [test, passed, failed] = reader.parts
    const wider = this.compare(test, writer.parts[0])
    if (reader.kind === 'not') return wider.length > 0 ? [{ kind: 'NOT_TYPE_EXTENDED', path: '' }] : NONE
    if (wider.length > 0 || this.compare(writer.parts[0], test).length > 0)
      return [{ kind: 'CONDITION_CHANGED', path: '' }]
    return [...this.compare(writer.parts[1], passed), ...this.compare(writer.parts[2], failed)]
  }

  #withEachPart(writer: Term, reader: Combined): Differences {
    const own = isIntersection(writer) ? (writer as Combined).parts : []
    const found: Difference[] = []
    for (const [index, part] of reader.parts.entries()) {
      // Parts seldom move, and trying the same place first keeps long lists linear.
      const atSamePlace = own[index] && this.compare(own[index], part)
      if (atSamePlace?.length === 0) continue
      const ofWhole = this.compareTerms(writer, this.terms.of(part))
      if (ofWhole.length > 0) found.push(...(atSamePlace && own.length === reader.parts.length ? atSamePlace : ofWhole))
      if (found.length >= DIFFERENCES_MAX) break
    }
    if (reader.kind === 'keywords') return found
    const isLonger = reader.parts.length > own.length
    return summed(isLonger ? 'PRODUCT_TYPE_EXTENDED' : 'COMBINED_TYPE_SUBSCHEMAS_CHANGED', 'allOf', found)
  }

  /** The keywords beside a `oneOf` may be what keeps its branches apart. */
  #readsOneOfIn(writer: Combined, reader: Combined): boolean {
    const all = this.terms.conditionsOf([writer])
    return all.some(term => {
      if (term.kind !== 'oneOf') return false
      this.steps.take(all.length)
      const beside = all.filter(each => each !== term)
      return compareUnions(term, reader, this, beside).length === 0
    })
  }

  #withSomePart(writer: Combined, reader: Term): Differences {
    let closest: Differences | undefined
    for (const part of writer.parts) {
      const term = this.terms.of(part)
      const found = this.compareTerms(term, reader)
      if (found.length === 0) return NONE
      if (term.kind === reader.kind) closest ??= found
    }
    if (reader.kind === 'oneOf' && this.#readsOneOfIn(writer, reader)) return NONE
    if (isUnion(reader)) {
      const found = compareWithUnion(writer, reader as Combined, this)
      return found.length === 0 ? NONE : (closest ?? found)
    }
    return closest ?? this.compareTerms(this.terms.of(writer.parts[0]), reader)
  }
}
