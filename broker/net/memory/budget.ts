// Divides the memory for requests and responses of all connections into accounts: received bytes that have no
// reservation yet, small requests, large requests (requests.ts), and responses (responses.ts). Small responses, and one
// small request for each connection, never wait for memory, because finishing them frees memory.
import assert from 'node:assert/strict'
import type { Clock } from '../../runtime/clock.ts'
import { type Holder, ProgressWatch } from './progress-watch.ts'
import { type Receiver, RequestAccount } from './requests.ts'
import { type PeerKind, ResponseAccount } from './responses.ts'

/** Frames up to this size need no reservation, since they arrive in one or two reads. */
export const SMALL_FRAME_BYTES = 64 * 1024

/** Requests and responses get at least this much memory, even if the settings leave less. */
const LEAST_BYTES = 16 * 1024 * 1024
/** Enough for a thousand connections that have each sent the beginning of a large request. */
const LEAST_BUFFERS_BYTES = 32 * 1024 * 1024
const UNFINISHED =
  'the peer did not finish a request while the unfinished requests of all connections took too much memory'

export interface BudgetOptions {
  readonly clock: Clock
  /** Limit for everything, including `cacheBytes`. */
  readonly limitBytes: number
  readonly cacheBytes: number
  readonly maxFrameBytes: number
}

export interface Account {
  readonly name: string
  readonly usedBytes: number
  readonly limitBytes: number
}

/** One connection, as a holder of each kind of memory. */
export interface Holders {
  readonly buffer: Holder
  readonly receiver: Receiver
  readonly sender: Holder
  /** The account of the sender's memory. */
  readonly answers: ResponseAccount
}

export class MemoryBudget {
  // Of the memory that is left after `cacheBytes`, half is for large requests, a quarter for responses to clients, an
  // eighth for small requests, and an eighth for responses to followers. Responses on the controller listener and
  // received bytes without a reservation are few in normal operation, so they have a limit but no reserved share.
  readonly connections = new Set<Holders>()
  readonly requests: RequestAccount
  readonly answers: Readonly<Record<PeerKind, ResponseAccount>>
  readonly #smallLimit: number
  readonly #buffersLimit: number
  readonly #buffers: ProgressWatch
  #smallBytes = 0
  #buffersBytes = 0

  constructor({ clock, limitBytes, cacheBytes, maxFrameBytes }: BudgetOptions) {
    const restBytes = Math.max(limitBytes - cacheBytes, LEAST_BYTES)
    const all = (): Holders[] => [...this.connections]
    const receivers = (): Receiver[] => all().map(each => each.receiver)
    this.requests = new RequestAccount({ clock, limitBytes: restBytes / 2, maxFrameBytes, receivers })
    const answersOf = (bytes: number): ResponseAccount => {
      const senders = (): Holder[] => all().flatMap(each => (each.answers === account ? each.sender : []))
      const account: ResponseAccount = new ResponseAccount(clock, bytes, senders)
      return account
    }
    this.answers = {
      consumer: answersOf(restBytes / 4),
      follower: answersOf(restBytes / 8),
      controller: answersOf(restBytes / 32)
    }
    this.#smallLimit = restBytes / 8
    this.#buffersLimit = Math.max(restBytes / 4, LEAST_BUFFERS_BYTES)
    const isShort = (): boolean => this.#buffersBytes > this.#buffersLimit
    this.#buffers = new ProgressWatch({
      clock,
      holders: () => all().map(each => each.buffer),
      isShort,
      onLook: slow => this.#buffers.close(slow, UNFINISHED, isShort)
    })
  }

  /** True if requests exceed their share of the memory. The broker then stops reading from each connection that has a
   *  request in progress. */
  get isTight(): boolean {
    return this.#smallBytes >= this.#smallLimit || this.requests.usedBytes > this.requests.limitBytes
  }

  /** True if a connection may be unable to handle what it reads. */
  get isShort(): boolean {
    return this.requests.waiting > 0 || this.answers.consumer.isShort
  }

  takeSmall(bytes: number): void {
    this.#smallBytes += bytes
  }

  giveSmall(bytes: number): void {
    this.#smallBytes -= bytes
    assert(this.#smallBytes >= 0)
  }

  /** Counts received bytes that have no reservation. `bytes` is negative if they have become fewer. */
  takeBuffered(bytes: number): void {
    this.#buffersBytes += bytes
    assert(this.#buffersBytes >= 0)
    if (this.#buffersBytes > this.#buffersLimit) this.#buffers.start()
  }

  // Values for /metrics.

  get accounts(): readonly Account[] {
    return [
      accountOf('large-requests', this.requests),
      { name: 'small-requests', usedBytes: this.#smallBytes, limitBytes: this.#smallLimit },
      { name: 'unfinished-requests', usedBytes: this.#buffersBytes, limitBytes: this.#buffersLimit },
      accountOf('answers', this.answers.consumer),
      accountOf('follower-answers', this.answers.follower),
      accountOf('controller-answers', this.answers.controller)
    ]
  }

  get waiting(): number {
    return this.requests.waiting + this.#ofAnswers(each => each.waiting)
  }

  get abandoned(): number {
    return this.requests.abandoned + this.#buffers.abandoned + this.#ofAnswers(each => each.abandoned)
  }

  #ofAnswers(figure: (answers: ResponseAccount) => number): number {
    return Object.values(this.answers).reduce((sum, each) => sum + figure(each), 0)
  }
}

function accountOf(name: string, { usedBytes, limitBytes }: Omit<Account, 'name'>): Account {
  return { name, usedBytes, limitBytes }
}
