// One deploy: a fourth member joins three, and then each of the four is replaced.
import { type ChildProcess, fork } from 'node:child_process'
import { join } from 'node:path'
import { pause } from '../../../clients/cluster/pause.ts'
import { ended } from '../subjects/launch.ts'
import { PARTITIONS } from './consumers.ts'
import { type Call, type Figures, figuresOf } from './figures.ts'
import type { Task } from './program.ts'

export interface Outcome extends Figures {
  readonly steadyMs: number
  readonly movedByJoin: number
}

const SLOW_HANDLER_MS = 15_000
const STEADY_MS = 3000
const POLL_MS = 500
const CHANGE_LIMIT_MS = 90_000

export class Deploy {
  readonly #task: Task
  readonly #members = new Set<ChildProcess>()
  readonly #calls = Array.from({ length: PARTITIONS }, (): Call[] => [])

  constructor(task: Task) {
    this.#task = task
  }

  async run(): Promise<Outcome> {
    const first = this.#start()
    this.#start()
    this.#start()
    const before = await this.#balanced()
    const fromMs = Date.now()
    await pause(STEADY_MS)
    const steadyMs = figuresOf(this.#calls, fromMs).stayingMs

    await this.#duringSlowHandler(first, () => this.#start())
    const after = await this.#balanced()
    const movedByJoin = after.filter((pid, partition) => pid !== before[partition]).length

    for (const old of [...this.#members]) {
      this.#start()
      await this.#balanced()
      await (old === first ? this.#duringSlowHandler(old, () => this.#stop(old)) : this.#stop(old))
      await this.#balanced()
    }
    return { ...figuresOf(this.#calls, fromMs), steadyMs, movedByJoin }
  }

  async end(): Promise<void> {
    await Promise.all([...this.#members].map(each => ended(each, 'SIGKILL')))
  }

  #start(): ChildProcess {
    // Stock kafkajs causes a warning about negative timeouts in each process.
    const member = fork(join(import.meta.dirname, 'program.ts'), [JSON.stringify(this.#task)], {
      execArgv: ['--no-warnings']
    })
    member.on('message', (call: Call) => this.#calls[call.partition]!.push(call))
    this.#members.add(member)
    return member
  }

  async #stop(member: ChildProcess): Promise<void> {
    const timer = setTimeout(() => member.kill('SIGKILL'), CHANGE_LIMIT_MS)
    await ended(member, 'SIGTERM')
    clearTimeout(timer)
    if (member.exitCode !== 0) throw new Error('a member did not stop gracefully')
    this.#members.delete(member)
  }

  async #duringSlowHandler(member: ChildProcess, change: () => unknown): Promise<void> {
    member.send(SLOW_HANDLER_MS)
    await Promise.all([pause(SLOW_HANDLER_MS), pause(POLL_MS).then(change)])
  }

  /** Waits until all partitions advance and are spread evenly. Returns the process id for each partition. */
  async #balanced(): Promise<number[]> {
    const sinceMs = Date.now()
    let previous: number[] = []
    while (Date.now() - sinceMs < CHANGE_LIMIT_MS) {
      await pause(POLL_MS)
      const latest = this.#calls.flatMap(calls => calls.slice(-1))
      const owners = latest.filter(each => each.startMs > sinceMs).map(each => each.pid)
      const counts = [...this.#members].map(({ pid }) => owners.filter(owner => owner === pid).length)
      const isEven = owners.length === PARTITIONS && Math.max(...counts) - Math.min(...counts) <= 1
      if (isEven && owners.join() === previous.join()) return owners
      previous = owners
    }
    throw new Error('the group did not become balanced')
  }
}
