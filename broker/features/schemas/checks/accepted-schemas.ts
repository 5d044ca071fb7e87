// The schemas that each topic is known to accept. A refusal is never remembered, because the schema may be registered
// on another node at any moment.

import { charactersOf } from '../../../../protocol/schema-formats/base/format.ts'
import type { Side } from '../../../../protocol/schema-formats/base/wire.ts'
import type { SchemaChecks } from '../../../../storage/log/segments/config.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { TypedSource } from '../registry/parser.ts'
import type { Answer, Wanted } from './look-up.ts'
import { Undecided } from './verdicts.ts'

export interface Accepted {
  /** Names the source in the thread's cache. */
  readonly number: number
  /** Null unless the topic checks payloads. */
  readonly source: TypedSource | null
}

export interface CheckedTopic {
  readonly name: string
  readonly checks: SchemaChecks
}

/** Further look-ups wait, so that a flood of unknown ids leaves the registry to its other clients. */
export const LOOK_UPS_MAX = 8
export const LOOK_UP_MS = 5000
/** After a look-up has run out of time, others fail at once for so long, so that waiting batches do not add up. */
const PAUSE_MS = 500
/** Characters of sources, and ENTRY_WEIGHT for each schema. */
const WEIGHT_MAX = 16 * 1024 * 1024
const ENTRY_WEIGHT = 200

type Known = Readonly<Record<Side, Map<number | string, Accepted>>> & { readonly checks: SchemaChecks }

export class AcceptedSchemas {
  readonly #lookUp: (wanted: Wanted) => Promise<Answer>
  readonly #clock: Clock
  #topics = new Map<string, Known>()
  #weight = 0
  #lastNumber = 0
  #running = 0
  readonly #queue = new Set<() => void>()
  #pausedUntilMs = Number.NEGATIVE_INFINITY

  constructor(lookUp: (wanted: Wanted) => Promise<Answer>, clock: Clock) {
    this.#lookUp = lookUp
    this.#clock = clock
  }

  get({ name, checks }: CheckedTopic, side: Side, schemaId: number | string): Accepted | undefined {
    const known = this.#topics.get(name)
    return known !== undefined && isSame(known.checks, checks) ? known[side].get(schemaId) : undefined
  }

  forget(): void {
    this.#topics = new Map()
    this.#weight = 0
  }

  /** A string says why the topic refuses the schema. Rejects with Undecided. */
  find(topic: CheckedTopic, side: Side, schemaId: number | string): Promise<Accepted | string> {
    const clock = this.#clock
    const late = (): Undecided => new Undecided(`the registry has not responded within ${LOOK_UP_MS} ms`)
    if (clock.monotonicMs() < this.#pausedUntilMs) return Promise.reject(late())
    return new Promise((resolve, reject) => {
      const timer = clock.after(LOOK_UP_MS, () => {
        this.#queue.delete(begin)
        this.#pausedUntilMs = clock.monotonicMs() + PAUSE_MS
        reject(late())
      })
      const begin = (): void => {
        this.#running++
        void this.#ask(topic, side, schemaId)
          .then(resolve, reject)
          .finally(() => {
            timer.cancel()
            this.#running--
            this.#beginNext()
          })
      }
      this.#queue.add(begin)
      this.#beginNext()
    })
  }

  #beginNext(): void {
    const [first] = this.#queue
    if (first === undefined || this.#running >= LOOK_UPS_MAX) return
    this.#queue.delete(first)
    first()
  }

  async #ask(topic: CheckedTopic, side: Side, schemaId: number | string): Promise<Accepted | string> {
    const meanwhile = this.get(topic, side, schemaId)
    if (meanwhile !== undefined) return meanwhile
    const { name, checks } = topic
    const before = this.#topics
    const answer = await this.#lookUp({
      topic: name,
      side,
      schemaId,
      strategy: checks[side]!,
      needsSource: checks.payloads
    })
    this.#pausedUntilMs = Number.NEGATIVE_INFINITY
    if ('problem' in answer) return answer.problem
    const accepted = this.get(topic, side, schemaId) ?? { number: ++this.#lastNumber, source: answer.source }
    // A deletion during the look-up may have outdated the answer, which then holds only for the batch that waits.
    if (before === this.#topics) this.#keep(topic, side, schemaId, accepted)
    return accepted
  }

  #keep({ name, checks }: CheckedTopic, side: Side, schemaId: number | string, accepted: Accepted): void {
    if (this.#weight > WEIGHT_MAX) this.forget()
    this.#weight += ENTRY_WEIGHT + (accepted.source === null ? 0 : charactersOf(accepted.source))
    const old = this.#topics.get(name)
    const known = old !== undefined && isSame(old.checks, checks) ? old : { checks, key: new Map(), value: new Map() }
    known[side].set(schemaId, accepted)
    this.#topics.set(name, known)
  }
}

function isSame(a: SchemaChecks, b: SchemaChecks): boolean {
  return a === b || (a.key === b.key && a.value === b.value && a.payloads === b.payloads)
}
