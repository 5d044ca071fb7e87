// Whether the client of a Produce request still waits for its batches (partitions/client-appends.ts).
import { hasLeft } from '../../net/request-context.ts'
import type { Sender } from '../../partitions/client-appends.ts'
import type { Forwarding, ProduceChecks, ProduceRequest } from '../../partitions/produce-checks.ts'
import type { MeteredContext } from '../../quotas/metered-request.ts'
import type { Clock } from '../../runtime/clock.ts'

/** The minimum time that a request waits for acknowledgements, even if the client's timeout is shorter. In Kafka, the
 *  timeout only covers replication after the leader's write. In moldau the timeout also covers the leader's own sync,
 *  which may take this long. */
const LEAST_WAIT_MS = 1_000
/** No check begins after this share of the timeout. Under overload the oldest batch is always close to its timeout, so
 *  every check would otherwise end too late. */
const LATE_SHARE = 0.9

export class ProduceSender implements Sender {
  readonly request: ProduceRequest
  readonly context: MeteredContext
  readonly forwarding: Forwarding | null
  protected hasTimedOut = false
  readonly #clock: Clock
  #lateMs: number | null = null

  constructor(request: ProduceRequest, context: MeteredContext, clock: Clock, checks: ProduceChecks) {
    this.request = request
    this.context = context
    this.#clock = clock
    this.forwarding = checks.forwardingOf(request, context, this.timeoutMs)
  }

  get connectionId(): number {
    return this.context.connectionId
  }

  get arrivedMs(): number {
    return this.context.arrivedMs ?? this.#clock.monotonicMs()
  }

  /** Nobody repeats a batch with acks=0. */
  get mayBeDropped(): boolean {
    return this.request.acks !== 0 && !this.forwarding?.isLastAttempt
  }

  /** A program that sends and exits closes its connection at once, and does not send again. */
  get isGone(): boolean {
    return this.hasTimedOut || (hasLeft(this.context) && this.#clock.monotonicMs() - this.arrivedMs >= LEAST_WAIT_MS)
  }

  get isLate(): boolean {
    return this.#lateMs !== null && this.#clock.monotonicMs() >= this.#lateMs
  }

  metered<T>(work: () => T): T {
    return this.context.meter === undefined ? work() : this.context.meter.resume(work)
  }

  protected get timeoutMs(): number {
    return Math.max(this.request.timeoutMs, LEAST_WAIT_MS)
  }

  protected beginTimeout(): void {
    this.#lateMs = this.#clock.monotonicMs() + this.timeoutMs * LATE_SHARE
  }
}
