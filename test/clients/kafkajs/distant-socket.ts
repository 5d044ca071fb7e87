// A socket behind a link with delay and limited bandwidth, on which a test can damage single Produce requests.
import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import type { ISocketFactory } from 'kafkajs'
import { Frames, withSize } from '../../../clients/cluster/frames.ts'
import { decodeRequest, parseRequestHeader } from '../../../protocol/frame.ts'
import { produce } from '../../../protocol/messages/produce.ts'

const LATE_MS = 400
const PIECE_BYTES = 64 * 1024

/**
 * - `cut-before`, `cut-after`: the connection breaks, and the broker gets only the earlier requests, or this one too.
 * - `late`: the connection breaks, and the broker gets this request after the client has begun its retries.
 * - `refused`, `unconfirmed`: only this request fails, before or after its records are stored.
 */
export type Damage = 'cut-before' | 'cut-after' | 'late' | 'refused' | 'unconfirmed'

export interface LinkOptions {
  readonly tripMs: number
  /** In each direction. */
  bytesPerMs?: number
  /** Decides about each Produce request. */
  damage?(): Damage | undefined
  pause(ms: number): Promise<void>
  nowMs(): number
}

export class DistantLink {
  /** The most Produce requests that were in flight on one connection. */
  mostInFlight = 0
  largestResponseBytes = 0
  readonly options: LinkOptions

  constructor(options: LinkOptions) {
    this.options = options
  }

  /** Returns a function that runs each step, in order, when its bytes have crossed the link. */
  #direction(): (bytes: number, step: () => unknown) => void {
    const { tripMs, pause, nowMs } = this.options
    let last: Promise<unknown> = Promise.resolve()
    let freeMs = 0
    return (bytes, step) => {
      freeMs = Math.max(freeMs, nowMs()) + bytes / (this.options.bytesPerMs ?? Number.POSITIVE_INFINITY)
      const dueMs = freeMs + tripMs / 2
      last = last.then(() => (dueMs > nowMs() ? pause(dueMs - nowMs()) : undefined)).then(step)
    }
  }

  around(factory: ISocketFactory): ISocketFactory {
    const { tripMs, damage, pause } = this.options
    return ({ onConnect, ...address }) => {
      const inner = factory({ ...address, onConnect: () => void pause(tripMs).then(onConnect) })
      const outer = new EventEmitter()
      const up = this.#direction()
      const down = this.#direction()
      const frames = new Frames()
      const open: { isProduce: boolean; hidden: Buffer | undefined }[] = []
      /** The number of open requests whose responses are on their way. */
      let arriving = 0
      let isCut = false
      let isClosed = false
      const close = (): void => {
        if (!isClosed) outer.emit('close')
        isClosed = true
      }
      const end = (): void => {
        isCut = true
        up(0, () => pause(LATE_MS).then(() => inner.destroy()))
      }
      const write = (given: Buffer): boolean => {
        if (isCut) return true
        const isProduce = given.readInt16BE(4) === produce.key
        const fate = isProduce ? damage?.() : undefined
        const topic = fate && topicOf(given)
        const bytes = fate === 'refused' ? withOtherTopic(given, topic!) : given
        open.push({ isProduce, hidden: fate === 'unconfirmed' ? topic : undefined })
        this.mostInFlight = Math.max(this.mostInFlight, open.filter(each => each.isProduce).length)
        if (fate === 'late') up(0, () => pause(LATE_MS))
        if (fate !== 'cut-before') up(bytes.length, () => inner.destroyed || inner.write(bytes))
        if (fate === 'cut-before' || fate === 'cut-after' || fate === 'late') {
          end()
          // Some of the earlier responses arrive before that.
          void pause(tripMs * 0.6).then(close)
        }
        return true
      }
      const receive = (frame: Buffer): void => {
        const { hidden } = open[arriving++]!
        const bytes = hidden ? withOtherTopic(frame, hidden) : frame
        for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
          const piece = bytes.subarray(at, at + PIECE_BYTES)
          down(piece.length, () => {
            if (at + PIECE_BYTES >= bytes.length && open.shift()) arriving--
            if (!isClosed) outer.emit('data', piece)
          })
        }
      }
      inner.on('data', (chunk: Buffer) => {
        for (const frame of frames.push(chunk)) {
          const copy = withSize(frame)
          this.largestResponseBytes = Math.max(this.largestResponseBytes, copy.length)
          receive(copy)
        }
      })
      inner.on('error', () => down(0, close)).on('close', () => down(0, close))
      return Object.assign(outer, { write, end, destroy: end }) as unknown as Socket
    }
  }
}

/** The name or the id of the first topic, as the request has it. */
function topicOf(request: Buffer): Buffer {
  const frame = request.subarray(4)
  const { apiVersion, position } = parseRequestHeader(frame)
  const { name, topicId } = decodeRequest(produce, apiVersion, frame, position).topicData[0]!
  return name ? Buffer.from(name) : Buffer.from(topicId, 'base64url')
}

/** The client then finds no result for its partitions, and retries. */
function withOtherTopic(bytes: Buffer, topic: Buffer): Buffer {
  const copy = Buffer.from(bytes)
  copy[copy.indexOf(topic)]! ^= 1
  return copy
}
