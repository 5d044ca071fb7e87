// Runs programs/ExactlyOnceLoad.java, measures its silences, and compares the records of both topics with what the
// producer was told.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { appendFileSync } from 'node:fs'
import { launchJava } from '../../../../scripts/kafka/java-program.ts'
import { end, onLines } from '../../../../scripts/kafka/process.ts'
import { Silences } from '../../frame/silences.ts'
import { until } from '../../frame/suite.ts'

export const SOURCE = 'load-source'
export const COPY = 'load-copy'
export const SHARE_GROUP = 'load-workers'
export const PARTITIONS = 3
const RECORDS_IN_PARTITION = 2
const LIMIT_MS = 120_000

export interface LoadOptions {
  readonly jars: string[]
  /** The file of the clients' properties. */
  readonly properties: string
  readonly groupProtocol: 'classic' | 'consumer'
  readonly hasShareConsumer: boolean
}

function measured() {
  const notes = { onAck: (_partition: number): void => {} }
  return { notes, silences: new Silences(notes, PARTITIONS) }
}

export class Load {
  /** The failures after which the program began again with new clients. */
  readonly failures: string[] = []
  readonly #o: LoadOptions
  readonly #child: ChildProcess
  readonly #source = measured()
  readonly #copy = measured()
  /** For each transaction that the producer tried to commit: whether it was told of success. */
  readonly #commits = new Map<string, boolean>()
  /** For each record that the share consumer got: whether its acknowledgement was confirmed. */
  readonly #delivered = new Map<string, boolean>()
  readonly #deliveredAgain: string[] = []
  #deliveredMs = 0
  readonly #read = new Map<string, string[]>()
  readonly #ended = new Set<string>()

  constructor(o: LoadOptions) {
    this.#o = o
    const words = [o.properties, String(PARTITIONS), o.groupProtocol, ...(o.hasShareConsumer ? ['share'] : [])]
    const log = (text: string) => appendFileSync(`${o.properties}.out`, text)
    this.#child = launchJava('ExactlyOnceLoad', o.jars, words)
    this.#child.stderr?.on('data', log)
    this.#child.stdin?.on('error', () => {}) // The waits notice that the program has ended.
    onLines(this.#child, line => (line.startsWith('EVENT ') ? this.#note(line.trim().split(' ')) : log(`${line}\n`)))
  }

  #note([, what, first = '', ...rest]: string[]): void {
    const record = `${first}:${rest[0]}`
    if (what === 'acknowledged') (first === SOURCE ? this.#source : this.#copy).notes.onAck(Number(rest[0]))
    else if (what === 'committing' || what === 'committed') this.#commits.set(first, what === 'committed')
    else if (what === 'accepted') this.#delivered.set(record, true)
    else if (what === 'read') this.#read.set(first, rest)
    else if (what === 'ended') this.#ended.add(first)
    else if (what === 'failed') this.failures.push([first, ...rest].join(' '))
    else if (what === 'delivered') {
      this.#deliveredMs = performance.now()
      if (this.#delivered.get(record)) this.#deliveredAgain.push(record)
      else this.#delivered.set(record, false)
    }
  }

  /** Starts a new measurement of the silences. */
  begin(): void {
    for (const { silences } of [this.#source, this.#copy]) silences.begin()
  }

  get longestSilencesMs(): { readonly producer: number; readonly copy: number } {
    return { producer: this.#source.silences.longestMs, copy: this.#copy.silences.longestMs }
  }

  /** Resolves when all clients have made progress in several transactions. */
  async continues(): Promise<void> {
    for (let round = 0; round < 3; round++) {
      const sinceMs = performance.now()
      await this.#until('the producer goes on', () => this.#source.silences.haveEndedSince(sinceMs))
      await this.#until('the copy goes on', () => this.#copy.silences.haveEndedSince(sinceMs))
      if (this.#o.hasShareConsumer) await this.#until('the share consumer goes on', () => this.#deliveredMs > sinceMs)
    }
  }

  /** Checks all records that are committed by now. Resolves with the numbers of those in the source and in the copy. */
  async verify(): Promise<{ readonly source: number; readonly copy: number }> {
    this.#ended.delete('reader')
    this.#child.stdin?.write('read\n')
    await this.#until('both topics are read', () => this.#ended.has('reader'))
    const counts = { source: 0, copy: 0 }
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const [source = [], copy = []] = [SOURCE, COPY].map(topic => this.#read.get(`${topic}-${partition}`))
      expectBeginning(`${SOURCE}-${partition}`, source, this.#expected())
      expectBeginning(`${COPY}-${partition}`, copy, source)
      counts.source += source.length
      counts.copy += copy.length
    }
    assert.deepEqual(this.#deliveredAgain, [], 'the share consumer got records again that it had accepted')
    return counts
  }

  /** Ends the producer, and waits until both topics have exactly its committed records. Resolves with their number. */
  async finish(): Promise<number> {
    this.#child.stdin?.write('stop\n')
    await this.#until('the producer ends', () => this.#ended.has('producer'))
    await until('both topics have all committed records', LIMIT_MS, async () => {
      const { source, copy } = await this.verify()
      return (source === PARTITIONS * this.#expected().length && copy === source) || undefined
    })
    const records = Array.from({ length: PARTITIONS }, (_, p) => this.#expected().map(value => `${p}:${value}`)).flat()
    if (this.#o.hasShareConsumer) {
      await this.#until('the share consumer has all records', () => records.every(each => this.#delivered.has(each)))
    }
    return records.length
  }

  close(): void {
    end(this.#child)
  }

  /** The values of a partition. A transaction with an unknown result is expected in all partitions if one has it. */
  #expected(): string[] {
    const seen = new Set([...this.#read.values()].flat())
    return [...this.#commits].flatMap(([number, isConfirmed]) =>
      isConfirmed || seen.has(`${number}.0`)
        ? Array.from({ length: RECORDS_IN_PARTITION }, (_, index) => `${number}.${index}`)
        : []
    )
  }

  async #until(what: string, holds: () => boolean): Promise<void> {
    await until(what, LIMIT_MS, () => {
      assert.equal(this.#child.exitCode, null, `the load has ended: see ${this.#o.properties}.out`)
      return holds() || undefined
    }).catch(cause => assert.fail([cause.message, ...this.failures.slice(-3)].join('\n')))
  }
}

/** `found` must be the beginning of `expected`: a lost, a doubled and an aborted record each make a difference. */
function expectBeginning(partition: string, found: string[], expected: string[]): void {
  const at = found.findIndex((value, index) => value !== expected[index])
  const near = (values: string[]): string => values.slice(Math.max(0, at - 2), at + 4).join(' ')
  assert.ok(at < 0, `record ${at} of ${partition} is wrong: found ${near(found)}, expected ${near(expected)}`)
}
