// The latest writes of one caller. A request that is repeated because its response was lost writes no second record.
import { hash } from 'node:crypto'
import type { ProducerIdAndEpoch } from '../../../cluster/produce/producer-id.ts'

const WRITES_MAX = 1000

interface Request {
  readonly params: unknown
  readonly body: { readonly writeId?: string }
}

export class Writes {
  /** A broker remembers each producer id for a day, so the next write takes the id of a finished one. */
  readonly idleProducerIds: ProducerIdAndEpoch[] = []
  readonly #outcomes = new Map<string, Promise<void>>()

  /** Equal requests with a `writeId` share one outcome. A write that has failed is forgotten, and can be tried again. */
  once({ params, body }: Request, write: () => Promise<void>): Promise<void> {
    if (body.writeId === undefined) return write()
    const key = hash('sha256', JSON.stringify([params, body]), 'base64')
    const known = this.#outcomes.get(key)
    if (known !== undefined) return known
    const outcome = write()
    this.#outcomes.set(key, outcome)
    if (this.#outcomes.size > WRITES_MAX) this.#outcomes.delete(this.#outcomes.keys().next().value as string)
    outcome.catch(() => this.#outcomes.delete(key))
    return outcome
  }
}
