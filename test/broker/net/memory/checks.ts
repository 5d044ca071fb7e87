// Whatever other clients do, a well-behaved client is answered within a second, and memory stays bounded.
import type { MemoryBudget } from '../../../../broker/net/memory/budget.ts'
import { demand } from '../../../../clients/simulate/world/violation.ts'

export const ANSWER_MS = 1000
const MIB = 1024 * 1024
/** Responses that cannot be made smaller may exceed their limit by 32 MiB and one response. */
const OVER_BYTES = 40 * MIB

export function checkAnswered(what: string, waitedMs: number): void {
  demand(waitedMs <= ANSWER_MS, 'answered-soon', () => `${what} had no response after ${Math.round(waitedMs)} ms`)
}

/** `isSettled`: the broker has had time to see who reads. Before that, it allows twice as much. */
export function checkMemory(memory: MemoryBudget, isSettled = false): void {
  for (const { name, usedBytes, limitBytes } of memory.accounts) {
    const mostBytes = name === 'large-requests' ? 1.1 * limitBytes : (isSettled ? 1 : 2) * (limitBytes + OVER_BYTES)
    demand(
      usedBytes <= mostBytes,
      'bounded-memory',
      () => `${name} take ${usedBytes} bytes; the limit is ${limitBytes}`
    )
  }
}
