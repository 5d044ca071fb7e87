// The log of the nodes of `moldau dev`. All of it goes to a file, and to standard error if that is redirected. A
// terminal, where the user types commands, gets only what needs attention.
import { appendFileSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { readableLine } from '../../../broker/runtime/logger.ts'

interface Output {
  readonly isTTY?: boolean
  write(text: string): unknown
}

export class BrokerLog {
  readonly path: string
  readonly #file: number
  readonly #output: Output
  /** The lines that wait for the greeting. */
  #held: string[] | null = []

  constructor(directory: string, output: Output) {
    this.path = join(directory, 'brokers.log')
    this.#file = openSync(this.path, 'w', 0o600)
    this.#output = output
  }

  add(nodeId: number, line: string): void {
    const { text, needsAttention } = parse(line)
    const named = `node ${nodeId} | ${text}`
    try {
      appendFileSync(this.#file, named)
    } catch {
      // The brokers continue on a full disk, and report it themselves.
    }
    if (this.#output.isTTY && !needsAttention) return
    if (this.#held === null) this.#output.write(named)
    else this.#held.push(named)
  }

  /** Called after the greeting, or when there will be none. */
  release(): void {
    for (const each of this.#held ?? []) this.#output.write(each)
    this.#held = null
  }
}

/** Most warnings are the expected result of a typed command. A line that is not JSON comes from Node.js or a crash. */
function parse(line: string): { text: string; needsAttention: boolean } {
  try {
    const { level, msg } = JSON.parse(line)
    const needsAttention = ['error', 'fatal'].includes(level) || ['settings', 'no-http'].includes(msg)
    return { text: readableLine(line), needsAttention }
  } catch {
    return { text: `${line}\n`, needsAttention: true }
  }
}
