// Dates the requests of kafkajs, and stamps them for the broker that they are forwarded to. A stamp has times of that
// broker's own clock, so it also reveals a delay in a frozen forwarder, in the network or in the receiver's socket.
import { forwardStamp, type Stamp } from '../../../../protocol/cluster/kafkajs-messages.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import { CHECKS_STAMPS, hasMark } from '../../../../replication/metadata/programs.ts'
import { type Role, whileLeader } from '../../../coordination/while-leader.ts'
import type { Connection } from '../../../net/connection.ts'
import { PATIENCE_MS } from './order-rules.ts'
import { OtherBrokers } from './other-brokers.ts'
import { Outages } from './outages.ts'
import type { Surroundings } from './surroundings.ts'

/** Takes `sentMs` on this broker's clock. Returns undefined for a receiver that checks no stamps. */
export type Stamper = (request: Pick<Stamp, 'sentMs' | 'patienceMs' | 'isAcknowledged'>) => Stamp | undefined

/** A reading of another broker's clock. */
interface Reading {
  readonly stamper: Stamper
  readonly atMs: number
  /** A new process has another clock. */
  readonly brokerEpoch: number
}

/** For this long, a reading serves further requests. */
const READING_VALID_MS = 10_000
/** How far two clocks may drift apart in that time. NTP changes the rate of a clock by at most 0.05 %. */
const DRIFT_MS = 20
/** A reading that has taken longer would make every later request seem that much older. */
const READING_DURATION_MAX_MS = 500
/** The client of an older request may have left without this broker having noticed. */
const FRESH_MS = 100

export class Stamps {
  readonly #broker: Surroundings
  /** On a client's own link, a reading would wait behind the responses to its writes. */
  readonly #others: OtherBrokers
  readonly #outages = new Outages()
  readonly #readings = new Map<BrokerId, Promise<Stamper | null>>()
  readonly #recent = new Map<BrokerId, Reading>()
  #isolatedSinceMs: number | null = null

  constructor(broker: Surroundings) {
    this.#broker = broker
    this.#others = new OtherBrokers(broker, PATIENCE_MS)
    broker.stalls.onStall((fromMs, untilMs) => this.#outages.add(fromMs, untilMs))
    broker.health.onIsolation(() => this.#isolationChanged())
  }

  /** The earliest time at which the client may have sent a request that is being handled. */
  sentMs(connection: Connection, arrivedMs = connection.receivedMs): number {
    this.#broker.stalls.check()
    const sentMs = this.#outages.sentMs(connection, arrivedMs, this.#broker.clock.monotonicMs())
    return Math.min(sentMs, this.#isolatedSinceMs ?? arrivedMs)
  }

  /** Saves the round trip of `stamperFor` for a request that has just arrived. Null if that is not possible. */
  recentStamperFor(brokerId: BrokerId, sentMs: number): Stamper | null {
    const { clock, metadata } = this.#broker
    const reading = this.#recent.get(brokerId)
    const nowMs = clock.monotonicMs()
    if (reading === undefined || nowMs - reading.atMs > READING_VALID_MS || nowMs - sentMs > FRESH_MS) return null
    return metadata.image.brokers.get(brokerId)?.brokerEpoch === reading.brokerEpoch ? reading.stamper : null
  }

  /** Reads the receiver's clock. The caller must check afterwards that its client still waits. Null without a response. */
  stamperFor(role: Role): Promise<Stamper | null> {
    const { leader } = role
    const reading = this.#readings.get(leader) ?? this.#read(leader).finally(() => this.#readings.delete(leader))
    this.#readings.set(leader, reading)
    return whileLeader(this.#broker, role, reading)
  }

  close(): void {
    this.#others.close()
  }

  async #read(brokerId: BrokerId): Promise<Stamper | null> {
    const { clock, metadata, nodeId } = this.#broker
    const receiver = metadata.image.brokers.get(brokerId)
    if (receiver === undefined) return null
    if (!hasMark(receiver, CHECKS_STAMPS)) return () => undefined
    const askedMs = clock.monotonicMs()
    const reading =
      brokerId === nodeId ? { clockMs: clock.monotonicMs() } : await this.#others.askOne(brokerId, forwardStamp, {})
    if (reading === null) return null
    // The reading is older than its arrival, so converted times are too early, and never too late.
    const atMs = clock.monotonicMs()
    const aheadMs = reading.clockMs - atMs
    if (atMs - askedMs <= READING_DURATION_MAX_MS) {
      // A client has not left before it sends.
      const stamper: Stamper = ({ sentMs, patienceMs, isAcknowledged }) => {
        const convertedMs = sentMs + aheadMs - DRIFT_MS
        return { brokerId: nodeId, sentMs: convertedMs, checkedMs: convertedMs, patienceMs, isAcknowledged }
      }
      this.#recent.set(brokerId, { stamper, atMs, brokerEpoch: receiver.brokerEpoch })
    }
    return request => ({ ...request, brokerId: nodeId, checkedMs: reading.clockMs, sentMs: request.sentMs + aheadMs })
  }

  /** The clients may have been cut off together with the other brokers, since the first ping that got no answer. */
  #isolationChanged(): void {
    const { clock, health } = this.#broker
    const nowMs = clock.monotonicMs()
    this.#isolatedSinceMs ??= nowMs - Math.max(0, ...health.links.map(link => link.waitMs))
    if (health.isIsolated) return
    this.#outages.add(this.#isolatedSinceMs, nowMs)
    this.#isolatedSinceMs = null
  }
}
