// Apache Kafka's rule for `consumer_byte_rate`, applied to the frames of one connection. moldau shortens a response to what
// the quota allows. Kafka limits it only to a whole window's bytes, and answers a fetch that would exceed the quota with no
// records and a pause (KafkaApis.scala, handleFetchRequest).
import { SampledRate } from '../../../../broker/quotas/rates.ts'
import { Frames, withSize } from '../../../../clients/cluster/frames.ts'
import {
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
  parseRequestHeader
} from '../../../../protocol/frame.ts'
import { fetch } from '../../../../protocol/messages/fetch.ts'

const WINDOW = { samples: 11, sampleMs: 1000 }

/** What one broker has measured for one client. */
export class FetchRate {
  readonly windowBytes: number
  readonly #bytesPerSecond: number
  readonly #nowMs: () => number
  readonly #rate = new SampledRate(WINDOW)

  constructor(bytesPerSecond: number, nowMs: () => number) {
    this.windowBytes = bytesPerSecond * (WINDOW.samples - 1)
    this.#bytesPerSecond = bytesPerSecond
    this.#nowMs = nowMs
  }

  /** Returns the pause. The bytes count only if that is 0. */
  charge(bytes: number): number {
    this.#rate.add(bytes, this.#nowMs())
    const pauseMs = this.#rate.throttleMs(this.#bytesPerSecond, this.#nowMs())
    if (pauseMs > 0) this.#rate.add(-bytes, this.#nowMs())
    return pauseMs
  }
}

export class KafkaQuota {
  readonly #rate: FetchRate
  readonly #mute: (ms: number) => void
  readonly #requests = new Frames()
  readonly #responses = new Frames()
  /** By correlation id. */
  readonly #fetches = new Map<number, { version: number; isIncremental: boolean }>()

  constructor(rate: FetchRate, mute: (ms: number) => void) {
    this.#rate = rate
    this.#mute = mute
  }

  /** Returns what the broker gets. */
  toBroker(chunk: Buffer): Buffer {
    return Buffer.concat(this.#requests.push(chunk).flatMap(frame => this.#request(frame)))
  }

  /** Returns what the client gets. */
  toClient(chunk: Buffer): Buffer {
    return Buffer.concat(this.#responses.push(chunk).flatMap(frame => this.#response(frame)))
  }

  #request(frame: Buffer): Buffer[] {
    if (frame.readInt16BE(0) !== fetch.key) return [withSize(frame)]
    const { apiVersion: version, correlationId, clientId, position } = parseRequestHeader(frame)
    const request = decodeRequest(fetch, version, frame, position)
    const maxBytes = Math.min(request.maxBytes, this.#rate.windowBytes)
    const minBytes = Math.min(request.minBytes, maxBytes)
    this.#fetches.set(correlationId, { version, isIncremental: request.sessionEpoch > 0 })
    return encodeRequest(fetch, version, correlationId, clientId, { ...request, maxBytes, minBytes })
  }

  #response(frame: Buffer): Buffer[] {
    const correlationId = frame.readInt32BE(0)
    const asked = this.#fetches.get(correlationId)
    if (asked === undefined) return [withSize(frame)]
    this.#fetches.delete(correlationId)
    const { body } = decodeResponse(fetch, asked.version, frame)
    // The broker's session counts a withheld response as sent, and would repeat only its records.
    const hasRecords = body.responses.some(({ partitions }) => partitions.some(each => each.records?.length))
    const throttleTimeMs = hasRecords ? this.#rate.charge(frame.length) : 0
    if (throttleTimeMs === 0) return [withSize(frame)]
    this.#mute(throttleTimeMs)
    const sessionId = asked.isIncremental ? body.sessionId : 0
    return encodeResponse(fetch, asked.version, correlationId, { throttleTimeMs, sessionId, responses: [] })
  }
}
