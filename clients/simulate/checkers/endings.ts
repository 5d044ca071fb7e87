// The final checks, after all faults are healed. Every acknowledged batch was read back once, at its offset. No refused
// batch is in a log. The batches of an idempotent producer are in the order in which the producer sent them.

import { demand } from '../world/violation.ts'
import type { History, Send } from './replicas/history.ts'

/** `readTo` contains the offset up to which each partition was read at the end of the run. Every batch that was read
 *  there was compared with the committed batches. */
export function checkEndings(history: History, readTo: ReadonlyMap<string, number>): void {
  const lastAt = new Map<string, number>()
  for (const send of history.sends) {
    checkSend(send, readTo)
    const at = send.found[0]
    if (send.producerId < 0 || at === undefined) continue
    const key = `${send.partition} ${send.writer}`
    const before = lastAt.get(key) ?? -1
    demand(
      at > before,
      'sequences',
      () => `${send.partition}: ${send.writer} sent the batch at ${at} after the one at ${before}`
    )
    lastAt.set(key, at)
  }
}

function checkSend(send: Send, readTo: ReadonlyMap<string, number>): void {
  const name = (): string => `${send.partition}: ${send.count} records of ${send.writer}, sent at ${send.sentMs} ms,`
  if (send.ackedAt >= 0) {
    const times = send.found.filter(at => at === send.ackedAt).length
    demand(times === 1, 'acked-is-readable', () => `${name()} acknowledged at ${send.ackedAt}, are at [${send.found}]`)
    const to = readTo.get(send.partition) ?? 0
    demand(
      to >= send.ackedAt + send.count,
      'acked-is-readable',
      () => `${name()} acknowledged at ${send.ackedAt}; the last reader stopped at ${to}`
    )
  }
  demand(
    send.possible > 0 || send.found.length === 0,
    'refused-is-absent',
    () => `${name()} refused, are at [${send.found}]`
  )
}
