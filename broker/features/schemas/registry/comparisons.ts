// The comparisons of a new schema with earlier versions. Their verdicts are remembered, so that a request goes on where
// it was when it is decided again, or repeated by its client.
import { charactersOf, SchemaError } from '../../../../protocol/schema-formats/base/format.ts'
import { incompatibilities } from './compatibility.ts'
import type { Level } from './config.ts'
import { invalidSchema } from './errors.ts'
import { digestOf, type Parser, type TypedSource } from './parser.ts'
import type { Version } from './records.ts'

const REMEMBERED_CHARACTERS_MAX = 8 * 1024 * 1024
const ENTRY_CHARACTERS = 200

export interface Question {
  readonly offered: TypedSource
  readonly level: Level
  readonly isLenient: boolean
}

export interface Pair extends Question {
  /** The same for pairs that have the same verdict. */
  readonly key: string
  readonly earlier: TypedSource
  readonly name: string
}

/** The reasons against the offered schema, or why the two cannot be compared. */
export type Verdict = readonly string[] | string

/** Thrown for pairs that may take long. The caller gets their verdicts up to the first refusal, and decides again. */
export class VerdictsMissing extends Error {
  readonly pairs: readonly Pair[]

  constructor(pairs: readonly Pair[]) {
    super('schemas are not compared yet')
    this.pairs = pairs
  }
}

export function verdictOn({ offered, earlier, name, level, isLenient }: Pair, parser: Parser): Verdict {
  try {
    const schema = parser.parseSource(offered, false)
    return incompatibilities(schema, { name, schema: parser.parseSource(earlier, false) }, level, isLenient)
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    return `The schema cannot be compared with ${name}: ${error.message}. The level NONE accepts it without a comparison`
  }
}

const weightOf = (verdict: Verdict): number => ENTRY_CHARACTERS + String(verdict).length

export class Comparisons {
  readonly #parser: Parser
  readonly #shortMax: number
  readonly #verdicts = new Map<string, Verdict>()
  readonly #digests = new WeakMap<Version, string>()
  #characters = 0

  /** Pairs with up to `shortMax` characters are compared at once. */
  constructor(parser: Parser, shortMax: number) {
    this.#parser = parser
    this.#shortMax = shortMax
  }

  /** The reasons of the first version that has any. Throws a RegistryError, or VerdictsMissing. */
  firstReasons(
    question: Question,
    versions: readonly Version[],
    sourceOf: (version: Version) => TypedSource
  ): readonly string[] {
    const asked = digestOf(JSON.stringify(question))
    const missing: Pair[] = []
    let verdict: Verdict = []
    for (const version of versions) {
      const earlier = sourceOf(version)
      const digest = this.#digests.get(version) ?? digestOf(JSON.stringify([version.version, earlier]))
      this.#digests.set(version, digest)
      const pair = { ...question, key: asked + digest, earlier, name: `version ${version.version}` }
      const found = this.known(pair) ?? this.#ifShort(pair)
      if (found === undefined) missing.push(pair)
      else verdict = found
      if (verdict.length > 0) break
    }
    if (missing.length > 0) throw new VerdictsMissing(missing)
    if (typeof verdict === 'string') throw invalidSchema(verdict)
    return verdict
  }

  known({ key }: Pair): Verdict | undefined {
    return this.#verdicts.get(key)
  }

  /** For a pair that is not known. */
  remember({ key }: Pair, verdict: Verdict): Verdict {
    this.#characters += weightOf(verdict)
    for (const [oldest, each] of this.#verdicts) {
      if (this.#characters <= REMEMBERED_CHARACTERS_MAX) break
      this.#verdicts.delete(oldest)
      this.#characters -= weightOf(each)
    }
    this.#verdicts.set(key, verdict)
    return verdict
  }

  #ifShort(pair: Pair): Verdict | undefined {
    const isShort = charactersOf(pair.offered) + charactersOf(pair.earlier) <= this.#shortMax
    return isShort ? this.remember(pair, verdictOn(pair, this.#parser)) : undefined
  }
}
