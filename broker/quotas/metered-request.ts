// Charges one request to the quotas of its client: the bytes of a Produce request, the records of a Fetch response, and
// the time on the event loop. If a quota is exceeded, the connection is muted, and the response carries the throttle
// time.
import { fetch } from '../../protocol/messages/fetch.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { shareFetch } from '../../protocol/messages/share-fetch.ts'
import type { Api, RequestOf, ResponseDraft } from '../../protocol/schema.ts'
import type { RequestContext } from '../net/request-context.ts'
import type { Clock } from '../runtime/clock.ts'
import type { MutedConnection } from './mutes.ts'
import type { Quotas, RateQuota } from './quotas.ts'

/** request_percentage is measured in percent of a second. */
const PERCENT_PER_MS = 0.1

export interface MeteredContext extends RequestContext {
  /**
   * Set for a Fetch request whose client has a consumer_byte_rate. If this function returns true, the response must
   * contain no records.
   */
  isOverQuota?: () => boolean
  /** Set for a Produce request. */
  meter?: Pick<MeteredRequest, 'resume'>
}

export class MeteredRequest {
  readonly #quotas: Quotas
  readonly #clock: Clock
  readonly #api: Api
  readonly #context: MeteredContext
  readonly #connection: MutedConnection
  /** Since when the event loop has been working on this request; null while the request waits. */
  #workingSinceMs: number | null = null
  #isTimed = true
  /** True if the records of a Fetch response were left out. */
  #isWithheld = false
  /** The quotas that have throttled this request. Each quota is counted once, although time is charged in several
   *  parts. */
  readonly #exceeded: RateQuota[] = []

  constructor(
    { quotas, clock }: { readonly quotas: Quotas; readonly clock: Clock },
    api: Api,
    context: RequestContext,
    connection: MutedConnection
  ) {
    this.#quotas = quotas
    this.#clock = clock
    this.#api = api
    this.#context = context
    this.#connection = connection
  }

  /** Called when the request is decoded. The decoding began at `sinceMs`. */
  arrived(request: object, bytes: number, sinceMs: number): void {
    this.#workingSinceMs = sinceMs
    if (this.#api.key !== produce.key) return
    this.#context.meter = this
    // As in Kafka, a request with acks=0 counts only against the byte rate quota, not against request_percentage.
    this.#isTimed = (request as RequestOf<typeof produce>).acks !== 0
    this.#charge('producer_byte_rate', bytes)
  }

  /** Called when the work on a fetch begins. Returns the request, limited to the bytes that the quota still
   *  allows. The first batch is returned whatever its size, so a consumer with a small quota makes progress too. */
  beginFetch(request: RequestOf<Api>): RequestOf<Api> {
    this.#workingSinceMs = this.#clock.monotonicMs()
    const allowed = this.#quotas.remaining('consumer_byte_rate', this.#context)
    if (allowed === null) return request
    // Other connections may use up the quota while this fetch waits, so the handler asks just before it responds.
    this.#context.isOverQuota = () => {
      this.#isWithheld = this.#charge('consumer_byte_rate', 0) > 0
      return this.#isWithheld
    }
    const { maxBytes, minBytes } = request as RequestOf<typeof fetch>
    const limit = Math.max(1, Math.floor(allowed))
    return { ...request, maxBytes: Math.min(maxBytes, limit), minBytes: Math.min(minBytes, limit) }
  }

  /** Runs a part of the request's work that was postponed, and charges its time. */
  resume<T>(work: () => T): T {
    if (this.#workingSinceMs !== null) return work()
    this.#workingSinceMs = this.#clock.monotonicMs()
    try {
      return work()
    } finally {
      this.chargeTime()
    }
  }

  /** Called when the event loop stops working on the request, because the request waits or is done. */
  chargeTime(): void {
    const sinceMs = this.#workingSinceMs
    this.#workingSinceMs = null
    if (sinceMs === null || !this.#isTimed) return
    this.#charge('request_percentage', (this.#clock.monotonicMs() - sinceMs) * PERCENT_PER_MS)
  }

  /** Returns the response with its throttle time. The next call of `chargeTime` charges the time for encoding the
   *  response. */
  withThrottleTime(body: { readonly throttleTimeMs?: number }): object {
    const { mutes } = this.#quotas
    this.chargeTime()
    this.#workingSinceMs = this.#clock.monotonicMs()
    const hasRecords = this.#api.key === fetch.key || this.#api.key === shareFetch.key
    if (hasRecords) this.#charge('consumer_byte_rate', recordBytesOf(body))
    // A throttle time that is already in the response comes from the controller. The controller cannot mute the
    // client's connection, so this broker mutes the connection.
    mutes.mute(this.#connection, this.#context, body.throttleTimeMs ?? 0)
    // If the records were withheld, the throttle time must be at least 1 ms: the Java consumer accepts a response
    // without its partitions only if the response is throttled.
    const throttleTimeMs = Math.max(mutes.remainingMs(this.#connection), this.#isWithheld ? 1 : 0)
    return throttleTimeMs === 0 ? body : { ...body, throttleTimeMs }
  }

  #charge(quota: RateQuota, amount: number): number {
    const throttleMs = this.#quotas.charge(quota, this.#context, amount)
    if (throttleMs === 0) return 0
    this.#quotas.mutes.mute(this.#connection, this.#context, throttleMs)
    if (!this.#exceeded.includes(quota)) {
      this.#exceeded.push(quota)
      this.#quotas.counts.add(quota, throttleMs, this.#context)
    }
    return throttleMs
  }
}

export function recordBytesOf({ responses = [] }: ResponseDraft<typeof fetch>): number {
  let bytes = 0
  for (const { partitions = [] } of responses) {
    for (const { records } of partitions) {
      if (records instanceof Uint8Array) bytes += records.length
      else for (const piece of records ?? []) bytes += piece.length
    }
  }
  return bytes
}
