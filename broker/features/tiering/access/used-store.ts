// A broker's use of the store at one place: whether it is the cluster's, and whether it works. The store is checked at the
// start, when a request is slow, after a failure until it works again, and otherwise as rarely as it is swept, because
// requests cost money.
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import type { TimestampMs } from '../../../../protocol/types.ts'
import { Limiter } from '../../../../storage/files/limiter.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { BrokerConfig } from '../../../config/config.ts'
import type { Clock, Timer } from '../../../runtime/clock.ts'
import type { Logger } from '../../../runtime/logger.ts'
import { ownerOf } from './claims.ts'
import { NotOwner, Ownership, type OwnershipParts } from './ownership.ts'
import { type RequestCounts, WatchedStore } from './watched-store.ts'

export interface StoreFailure {
  readonly message: string
  readonly sinceMs: TimestampMs
  /** The store answers, but is not this cluster's. */
  readonly isRefusal: boolean
}

export interface UsedStoreParts extends OwnershipParts {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly logger: Logger
  readonly counts: RequestCounts
  probe(store: ObjectStore): Promise<void>
}

const CHECK_AGAIN_MS = 5000
/** A request that takes longer may only be large, so it leads to a check. */
const SLOW_REQUEST_MS = 5000
/** A check that takes longer counts as failed until it ends, because the time limit of requests is long. */
const SLOW_CHECK_MS = 10_000

export class UsedStore {
  readonly place: string
  readonly store: WatchedStore
  failure: StoreFailure | null = null
  /** Whether a check has ever passed. */
  hasWorked = false
  readonly #o: UsedStoreParts
  readonly #ownership: Ownership
  readonly #marking = new Limiter(1)
  /** The claim that the last listing has confirmed. */
  #confirmed: string | null = null
  #seenClaim: string | null
  #confirming: Promise<void> | null = null
  #nextConfirmation: Promise<void> | null = null
  #checking: Promise<void> | null = null
  #checkBeganMs = 0
  #checkedMs = -Infinity
  #timer: Timer | null = null
  #hasEnded = false

  constructor(parts: UsedStoreParts, url: string, place: string, open: () => Promise<ObjectStore>) {
    this.#o = parts
    this.place = place
    this.#seenClaim = ownerOf(parts.metadata.image).claim
    this.store = new WatchedStore(url, open, {
      counts: parts.counts,
      onRequest: () => {
        const timer = parts.clock.after(SLOW_REQUEST_MS, () => void this.check(SLOW_REQUEST_MS))
        return () => timer.cancel()
      },
      onFailure: error => this.#noteFailure(error),
      onMissing: () => this.#explainMissing()
    })
    this.#ownership = new Ownership(parts, this.store, place)
  }

  get isConfirmed(): boolean {
    return this.#confirmed !== null && this.#confirmed === ownerOf(this.#o.metadata.image).claim
  }

  get trouble(): StoreFailure | null {
    const { clock } = this.#o
    const waitedMs = this.#checking === null ? 0 : Math.round(clock.monotonicMs() - this.#checkBeganMs)
    if (this.failure !== null || waitedMs < SLOW_CHECK_MS) return this.failure
    const message = `${this.place}: a check has not ended within ${SLOW_CHECK_MS} ms`
    return { message, sinceMs: clock.nowMs() - waitedMs, isRefusal: false }
  }

  /** Callers share a listing, but never one that began before their call. */
  confirm(): Promise<void> {
    if (this.#confirming === null) {
      this.#confirming = this.#confirm().finally(() => (this.#confirming = null))
      return this.#confirming
    }
    const again = (): Promise<void> => {
      this.#nextConfirmation = null
      return this.#confirming ?? this.confirm()
    }
    this.#nextConfirmation ??= this.#confirming.then(again, again)
    return this.#nextConfirmation
  }

  async takeOver(): Promise<void> {
    await this.#ownership.takeOver()
    await this.confirm()
    void this.check()
  }

  markProgress(): Promise<void> {
    return this.#marking.run(async () => {
      await this.confirm()
      await this.#ownership.markProgress()
    })
  }

  async claimAgain(acceptsLosses: boolean): Promise<boolean> {
    try {
      await this.confirm()
      return false
    } catch (error) {
      if (!(error instanceof NotOwner) || ownerOf(this.#o.metadata.image).claim === null) throw error
      if (error.standing === 'foreign' || error.standing === 'unclaimed') throw error
    }
    await this.#ownership.claimAgain(acceptsLosses)
    await this.confirm()
    void this.check()
    return true
  }

  /** Sets `failure`, unless the last check is younger than `ageMs`. Never rejects. */
  check(ageMs = 0): Promise<void> {
    if (this.#o.clock.monotonicMs() - this.#checkedMs >= ageMs)
      this.#checking ??= this.#check().finally(() => (this.#checking = null))
    return this.#checking ?? Promise.resolve()
  }

  /** Called when the metadata has changed. Another broker may have claimed this place, or a different one. */
  followClaim(): void {
    const { claim } = ownerOf(this.#o.metadata.image)
    if (claim === this.#seenClaim) return
    this.#seenClaim = claim
    void this.check()
  }

  end(why: MoldauError): void {
    this.#hasEnded = true
    this.#timer?.cancel()
    this.store.end(why)
  }

  async #confirm(): Promise<void> {
    try {
      await this.#ownership.confirm()
      this.#confirmed = ownerOf(this.#o.metadata.image).claim
    } catch (error) {
      if (error instanceof NotOwner) {
        this.#confirmed = null
        this.#noteFailure(error)
      }
      throw error
    }
  }

  async #check(): Promise<void> {
    const { clock, logger } = this.#o
    this.#checkBeganMs = clock.monotonicMs()
    try {
      await this.confirm()
      await this.#o.probe(this.store)
      if (this.failure !== null || !this.hasWorked) logger.info({ store: this.place }, 'store-usable')
      this.failure = null
      this.hasWorked = true
    } catch (err) {
      if (!isFailure(err)) logger.error({ err }, 'store-unusable')
      this.#noteFailure(isFailure(err) ? err : new MoldauError('ERR_REMOTE_STORE', String(err)))
    }
    this.#checkedMs = clock.monotonicMs()
    this.#schedule()
  }

  #noteFailure(error: MoldauError): void {
    if (this.#hasEnded) return
    const { failure: before } = this
    const isRefusal = error instanceof NotOwner
    this.failure = { message: error.message, sinceMs: before?.sinceMs ?? this.#o.clock.nowMs(), isRefusal }
    if (before === null || (isRefusal && !before.isRefusal))
      this.#o.logger.warn({ why: error.message }, 'store-unusable')
    if (before === null) this.#schedule()
  }

  #schedule(): void {
    const { clock, config } = this.#o
    this.#timer?.cancel()
    if (this.#hasEnded) return
    const roundMs = config.get('remote.log.manager.task.interval.ms')
    const failedMs = this.failure?.isRefusal ? roundMs : Math.min(roundMs, CHECK_AGAIN_MS)
    const waitMs = this.failure === null ? config.get('moldau.remote.sweep.interval.ms') : failedMs
    this.#timer = clock.after(waitMs, () => void this.check())
  }

  /** An object is not lost because this broker looks for it in the wrong store. */
  async #explainMissing(): Promise<void> {
    const owner = ownerOf(this.#o.metadata.image)
    if (owner.claim === null || this.isConfirmed) return
    const claims = await this.#ownership.claims()
    if (claims.length === 0) throw this.#ownership.unclaimed(owner)
  }
}
