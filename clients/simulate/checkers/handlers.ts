// Checks the handlers of a group of moldau/kafkajs: a partition has one at a time, and each record gets one.
import { RECONNECT_MS } from '../../../broker/groups/classic/join.ts'
import { demand } from '../world/violation.ts'
import type { Logs } from './application.ts'

export interface MemberProcess {
  readonly name: string
  readonly life: AbortController
  /** When its last join or heartbeat succeeded. */
  confirmedMs: number
}

export const recordName = (partition: string, offset: number | string): string => `offset ${offset} of ${partition}`

export class RunningHandlers {
  readonly #isPlanned: boolean
  readonly #running = new Set<{ readonly member: MemberProcess; readonly partition: string }>()

  constructor(isPlanned: boolean) {
    this.#isPlanned = isPlanned
  }

  /** Returns the function to call when the handler has returned. */
  begin(member: MemberProcess, partition: string, nowMs: number): () => void {
    const mayBeRemoved = (each: MemberProcess) => !this.#isPlanned && nowMs - each.confirmedMs >= RECONNECT_MS
    for (const other of this.#running) {
      if (other.partition !== partition || other.member.life.signal.aborted) continue
      const isExcused = other.member !== member && [member, other.member].some(mayBeRemoved)
      demand(isExcused, 'one-handler', () => `${member.name} handles ${partition} while ${other.member.name} does`)
    }
    const handler = { member, partition }
    this.#running.add(handler)
    return () => this.#running.delete(handler)
  }
}

/** Names a record that is not among the `handled` ones, or returns null. */
export function unhandledIn(logs: Logs, handled: Iterable<string>, groupId: string): string | null {
  const known = new Set(handled)
  const records = [...logs].flatMap(([partition, log]) => [...log.keys()].map(each => recordName(partition, each)))
  const missing = records.find(each => !known.has(each))
  return missing === undefined ? null : `${groupId} has not handled ${missing}`
}
