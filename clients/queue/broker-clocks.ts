// The time by which jobs are due. A broker in this process has a clock that tests can advance, and announces it here.
// The map is global, because each entry of the package has its own copy of this module.
import type { QueueOptions } from './options.ts'

const KEY = Symbol.for('moldau.broker-clocks')
const holder = globalThis as { [KEY]?: Map<string, () => number> }

/** `addresses` are the broker's, as HOST:PORT. Returns a function that withdraws the clock. */
export function announceClock(addresses: readonly string[], nowMs: () => number): () => void {
  holder[KEY] ??= new Map()
  for (const each of addresses) holder[KEY].set(each, nowMs)
  return () => {
    for (const each of addresses) holder[KEY]!.delete(each)
  }
}

export function brokerNowMs({ brokers, bootstrap = Array.isArray(brokers) ? brokers : [] }: QueueOptions): number {
  const [address = ''] = [bootstrap].flat().join().split(',')
  return holder[KEY]?.get(address)?.() ?? Date.now()
}
