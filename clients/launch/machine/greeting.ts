// Prints the first broker's startup message when all brokers of the machine are ready, with a line for each broker.
import { resolve } from 'node:path'
import { shownHost } from '../../../broker/startup/greeting.ts'
import type { PlannedBroker } from './layout.ts'

export class Greeting {
  readonly #brokers: readonly string[]
  readonly #seen = new Set<string>()
  #isPrinted = false

  constructor(layout: readonly PlannedBroker[]) {
    this.#brokers = layout.map(
      ({ nodeId, listener: { host, port }, directories }) =>
        `  broker  ${String(nodeId).padEnd(5)} ${shownHost(host)}:${port}  ${directories.map(each => resolve(each)).join(', ')}`
    )
  }

  /** Collects a line of the startup message. Repeated lines are ignored, because a restarted broker prints the message
   *  again. */
  add(line: string): void {
    if (this.#isPrinted && !this.#seen.has(line) && line.startsWith(' ')) process.stdout.write(`${line}\n`)
    this.#seen.add(line)
  }

  print(readyLines: readonly string[]): void {
    const hint = "          'moldau cluster balance' spreads existing partitions over these brokers"
    const lines = [...this.#seen].flatMap(line => (line.startsWith('  data ') ? [...this.#brokers, hint] : [line]))
    process.stdout.write(`${[...lines, ...readyLines].join('\n')}\n`)
    this.#isPrinted = true
  }
}
