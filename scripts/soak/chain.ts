// The exactly-once chain of the soak with real processes. A kafkajs program reads the soak's topic and writes to a
// second topic in transactions. Two librdkafka programs copy the second topic to a third topic. This file runs the
// programs and restarts them after errors. Sometimes it kills a program, or suspends a program until its successor is
// running.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import type { NodeLayout } from '../../clients/launch/processes/layout.ts'
import type { Dice } from '../../clients/simulate/world/random.ts'
import { TOPIC } from './load.ts'

/** Debian's packages are installed for this interpreter, which may not be the first python3 in PATH. */
const PYTHON = '/usr/bin/python3'
const RESTART_MS = 500
const ZOMBIE_MS = 10_000

interface Stage {
  readonly client: string
  readonly command: readonly [string, string]
  readonly input: string
  readonly output: string
  readonly instances: number
}

const KAFKAJS: Stage = {
  client: 'kafkajs',
  command: [process.execPath, fileURLToPath(new URL('./chain-kafkajs.ts', import.meta.url))],
  input: TOPIC,
  output: 'chain-kafkajs',
  // Only one instance runs at a time. kafkajs sends no group generation with its offsets, so its instances can fence
  // each other only by sharing a transactional id.
  instances: 1
}
const LIBRDKAFKA: Stage = {
  client: 'librdkafka',
  command: [PYTHON, fileURLToPath(new URL('chain-librdkafka.py', import.meta.url))],
  input: KAFKAJS.output,
  output: 'chain-librdkafka',
  instances: 2
}

export class Chain {
  /** A message that names the client library that is left out of the chain. Null if both libraries run. */
  readonly omission: string | null
  readonly #stages: readonly Stage[]
  readonly #bootstrap: string
  readonly #logDirectory: string
  /** The newest process of each transactional id. */
  readonly #newest = new Map<string, { readonly stage: Stage; readonly child: ChildProcess }>()
  readonly #children = new Set<ChildProcess>()
  readonly #counts = new Map<string, number>()
  #isStopped = false

  constructor(layout: readonly NodeLayout[], logDirectory: string) {
    const hasLibrdkafka = spawnSync(PYTHON, ['-c', 'import confluent_kafka']).status === 0
    this.omission = hasLibrdkafka ? null : 'librdkafka is NOT TESTED: the chain needs python3-confluent-kafka for it'
    this.#stages = hasLibrdkafka ? [KAFKAJS, LIBRDKAFKA] : [KAFKAJS]
    this.#bootstrap = layout.map(({ host, port }) => `${host}:${port}`).join(',')
    this.#logDirectory = logDirectory
  }

  get outputs(): string[] {
    return this.#stages.map(({ output }) => output)
  }

  /** The numbers of transactions and processes so far. */
  get activity(): string {
    const events = ['committed', 'aborted', 'starts', 'kills', 'zombies']
    const of = (client: string): string[] => events.map(each => `${this.#counts.get(`${client} ${each}`) ?? 0} ${each}`)
    return this.#stages.map(({ client }) => `${client} ${of(client).join(', ')}`).join('; ')
  }

  start(): void {
    // Kills the programs on exit, because a suspended program would not notice that this process has ended.
    process.once('exit', () => this.stop())
    for (const stage of this.#stages) {
      for (let index = 0; index < stage.instances; index++) this.#start(stage, `${stage.client}-${index}`)
    }
  }

  /** Kills one program, or suspends it and starts a replacement. */
  disturb(random: Dice): void {
    const [id, { stage, child }] = random.pick([...this.#newest])
    const isKill = random.isOneIn(2)
    if (!child.kill(isKill ? 'SIGKILL' : 'SIGSTOP')) return
    this.#count(stage, isKill ? 'kills' : 'zombies')
    if (isKill) return
    this.#start(stage, id)
    setTimeout(() => child.kill('SIGCONT'), random.between(1000, ZOMBIE_MS))
    // Kills the old process later, because without input it would never learn that it is fenced.
    setTimeout(() => child.kill('SIGKILL'), 2 * ZOMBIE_MS)
  }

  stop(): void {
    this.#isStopped = true
    for (const child of this.#children) child.kill('SIGKILL')
  }

  #start(stage: Stage, id: string): void {
    if (this.#isStopped) return
    const [program, script] = stage.command
    const child = spawn(program, [script, this.#bootstrap, stage.input, stage.output, id])
    this.#newest.set(id, { stage, child })
    this.#children.add(child)
    this.#count(stage, 'starts')
    createInterface(child.stdout).on('line', line => this.#count(stage, line))
    createInterface(child.stderr).on('line', line => {
      appendFileSync(join(this.#logDirectory, `${id}.log`), `${new Date().toISOString()} ${child.pid} ${line}\n`)
    })
    child.once('exit', () => {
      this.#children.delete(child)
      if (this.#newest.get(id)?.child === child) setTimeout(() => this.#start(stage, id), RESTART_MS)
    })
  }

  #count({ client }: Stage, event: string): void {
    const key = `${client} ${event}`
    this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1)
  }
}
