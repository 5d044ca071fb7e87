// A process that runs the real `moldau consume`, with pipes for its output and its notes.
import { EventEmitter } from 'node:events'
import { Command as Parser } from 'commander'
import { ignore } from '../../../../clients/cluster/waiting.ts'
import type * as Consume from '../../../../clients/commands/records/consume.ts'
import { Printed } from '../checks/printed.ts'
import type { Reading } from '../plan/plan.ts'
import type { Instance } from './instance.ts'
import { nameOf } from './values.ts'

/** The manual's defaults. */
const RETRIES_MS = 60_000
const TRANSACTION_WAIT_MS = 75_000
/** Between two exports. */
const PAUSE_MS = 10_000
const NEWLINE = 10

export class Command {
  readonly printed: Printed
  isRunning = true
  readonly #instance: Instance
  readonly #part: Reading
  readonly #process = new EventEmitter()
  #ended: Promise<void> = Promise.resolve()
  #printedMs = 0

  constructor(instance: Instance, part: Reading) {
    const { machine } = instance
    this.#instance = instance
    this.#part = part
    this.printed = new Printed(machine, part)
    machine.onFetch = () => this.printed.fetches()
    // It reports waiting once for each reason, and at most fails.
    machine.hasLog = false
    // A member of a group has a second client.
    machine.clientCount += 2
    Object.assign(this.#process, {
      stdout: pipe(bytes => this.#read(bytes)),
      stderr: pipe(bytes => this.#note(String(bytes).trim())),
      uptime: () => machine.host.clock.monotonicMs() / 1000,
      exit: (code: number) => instance.exit(`it has called process.exit(${code})`)
    })
  }

  /** True until an export has ended, and while a following command owes records. */
  get isReading(): boolean {
    return this.isRunning && !(this.#part.follows && this.printed.isDone)
  }

  start(): void {
    const instance = this.#instance
    const { machine, site } = instance
    const { follows } = this.#part
    const expectation = {
      mayFail: (error: Error) => instance.isStopping || this.#isExplained(error),
      // A command that reaches no broker at its start fails at once.
      retriesMs: () => (!this.printed.hasFetched ? 0 : follows ? Number.POSITIVE_INFINITY : RETRIES_MS),
      progressMs: () => (follows && !instance.isStopping ? site.nowMs : Math.max(this.#printedMs, instance.stoppedMs))
    }
    this.#ended = machine.call('consume', expectation, () => this.#run()).catch(ignore)
    void this.#ended.then(() => machine.wait(PAUSE_MS)).then(() => instance.stop())
  }

  async #run(): Promise<void> {
    const instance = this.#instance
    const { machine, site } = instance
    const { topic, follows, hasGroup } = this.#part
    const range = follows ? ['--from', 'start'] : ['--exit']
    const group = hasGroup ? ['--group', machine.name] : []
    const parser = new Parser().exitOverride()
    const { define } = machine.load('consume', { process: this.#process }) as typeof Consume
    define(parser)
    const words = [topic, '--bootstrap', instance.seeds.join(), '--format', '%p %o %v', ...range, ...group]
    try {
      await parser.parseAsync(words, { from: 'user' })
    } finally {
      this.isRunning = false
    }
    if (machine.isDead || instance.isStopping) return
    if (follows) site.fail('consume-whole', `${machine.name} has stopped following with the exit code 0`)
    else this.printed.exported()
  }

  /** The failures that the manual lists for a healthy cluster. */
  #isExplained(error: Error): boolean {
    const { site, startedMs } = this.#instance
    const { follows } = this.#part
    const mayHaveWaited = site.nowMs - startedMs >= TRANSACTION_WAIT_MS && error.message.includes('open transaction')
    const lacksRecords = this.printed.hasReportedDeletion && Reflect.get(error, 'code') === 'ERR_OUT_OF_RANGE'
    return error.name === 'MoldauError' && (!this.printed.isSameTopic || (!follows && (mayHaveWaited || lacksRecords)))
  }

  #read(bytes: Buffer): void {
    if (this.#instance.machine.isDead) return
    for (let at = 0; at < bytes.length;) {
      const end = bytes.indexOf(NEWLINE, at)
      const [partition, offset, value] = nameOf(bytes.subarray(at, end)).split(' ')
      this.printed.add(Number(partition), Number(offset), value!)
      this.#printedMs = this.#instance.site.nowMs
      at = end + 1
    }
  }

  #note(message: string): void {
    this.#instance.machine.log({ message })
    this.printed.hasReportedDeletion ||= message.includes('have been deleted')
  }

  async shutDown(): Promise<void> {
    if (this.isRunning) this.#process.emit('SIGINT')
    await this.#ended
  }
}

function pipe(take: (bytes: Buffer) => void): object {
  const write = (data: Buffer | string, done: () => void = ignore): boolean => {
    take(typeof data === 'string' ? Buffer.from(data) : data)
    queueMicrotask(done)
    return true
  }
  return Object.assign(new EventEmitter(), { write })
}
