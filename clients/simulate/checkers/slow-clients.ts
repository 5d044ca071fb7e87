// Whatever other clients do, a well-behaved client is answered within a second, and memory stays bounded.
import type { MemoryBudget } from '../../../broker/memory/budget.ts'
import { demand } from './violation.ts'

export const ANSWER_MS = 1000
/** Responses that cannot be made smaller exceed their limit until their peers have been closed. */
const OVER_FACTOR = 2
const OVER_BYTES = 80 * 1024 * 1024

export function checkAnswered(what: string, waitedMs: number): void {
  demand(waitedMs <= ANSWER_MS, 'answered-soon', () => `${what} had no response after ${Math.round(waitedMs)} ms`)
}

export function checkMemory(memory: MemoryBudget): void {
  for (const { name, usedBytes, limitBytes } of memory.accounts) {
    const mostBytes = name === 'large-requests' ? 1.1 * limitBytes : OVER_FACTOR * limitBytes + OVER_BYTES
    demand(
      usedBytes <= mostBytes,
      'bounded-memory',
      () => `${name} take ${usedBytes} bytes; the limit is ${limitBytes}`
    )
  }
}
