// One process of a service, from its start to its exit.

import { ignore } from '../../../../clients/cluster/waiting.ts'
import type * as Client from '../../../../clients/kafkajs/types.ts'
import { BROKER_PORT } from '../../../../clients/simulate/world/layout.ts'
import type { CallStep, Origin, Service, Work } from '../plan/plan.ts'
import { ENDING_MS, type Part, retriesMsOf, timesOf } from '../plan/times.ts'
import { LOGIN_PORT, type Site } from '../site.ts'
import type { Supervisor } from '../supervisor.ts'
import { CALLS } from './calls.ts'
import { Command } from './command.ts'
import { Machine } from './machine.ts'
import { optionsOf } from './option-values.ts'
import { Reader } from './reader.ts'
import { Worker } from './worker.ts'
import { Writer } from './writer.ts'

const SLOW_ONE_IN = 20
/** After `disconnect()` has resolved, sockets finish closing. */
const EXIT_MS = 3000
const WARN = 2

export class Instance {
  readonly supervisor: Supervisor
  readonly site: Site
  readonly service: Service
  readonly slot: number
  readonly slotName: string
  readonly machine: Machine
  readonly times: ReturnType<typeof timesOf>
  readonly startedMs: number
  library!: typeof Client
  kafka!: Client.KafkaWithReplay
  writer: Writer | undefined
  reader: Reader | undefined
  worker: Worker | undefined
  command: Command | undefined
  isStopping = false
  stoppedMs = 0
  /** True if another process has had the same slot at the same time, and so the same ids. */
  hasRival = false
  /** Aborted at the start of a graceful shutdown. */
  readonly stopping = new AbortController()
  #admin: Client.ExtendedAdmin | undefined
  readonly #openCalls = new Set<Promise<unknown>>()

  constructor(supervisor: Supervisor, slot: number, number: number) {
    this.supervisor = supervisor
    this.site = supervisor.site
    this.service = supervisor.service
    this.slot = slot
    this.slotName = `${supervisor.name}-${slot}`
    this.times = timesOf(this.service)
    this.startedMs = this.site.nowMs
    const machine = new Machine(this.site, this.slotName, number, this.service.distanceMs)
    const { mistake, client } = this.service
    machine.needsToken = client?.sasl !== undefined
    machine.silenceMs = this.times.silenceMs
    machine.hasLog = mistake?.option !== 'logLevel' && mistake?.option !== 'logCreator'
    machine.hasMistake = mistake !== undefined
    const isWrongListener =
      mistake?.option === 'ssl' ? mistake.value === true : mistake?.option === 'sasl' && machine.needsToken
    machine.cannotConnect = isWrongListener && !client?.socketFactory
    this.machine = machine
  }

  get seeds(): string[] {
    return this.site.world.nodes.map(({ host }) => `${host}:${this.machine.needsToken ? LOGIN_PORT : BROKER_PORT}`)
  }

  get admin(): Client.ExtendedAdmin {
    if (this.#admin === undefined) this.machine.clientCount++
    this.#admin ??= this.kafka.admin(optionsOf(this, 'admin', this.service.admin)) as Client.ExtendedAdmin
    return this.#admin
  }

  /** The stated time of a request with its retries. */
  retriesMs(part: Part, startedMs: number): number {
    const { requestMs, connectionMs } = this.times
    const usualMs = retriesMsOf(this.service, part)
    if (!this.machine.wasSilentSince(startedMs)) return usualMs
    const isPatient = this.service.client?.enforceRequestTimeout === false || usualMs > 60_000
    return isPatient ? Number.POSITIVE_INFINITY : usualMs + 14 * (requestMs + connectionMs)
  }

  start(): void {
    const { command } = this.service
    if (command) {
      this.command = new Command(this, command)
      this.command.start()
    } else {
      this.library = this.machine.load('moldau/kafkajs') as typeof Client
      this.#start().catch(error => this.exit(`its start has failed: ${error}`))
    }
  }

  async #start(): Promise<void> {
    const { service, machine } = this
    const logCreator = () => (entry: Client.LogEntry) => entry.level <= WARN && machine.log(entry.log)
    const options = optionsOf(this, 'client', service.client, { brokers: this.seeds, logCreator })
    await machine.call('a constructor', {}, () => {
      this.kafka = new this.library.Kafka(options)
      if (service.producer) this.writer = new Writer(this)
      if (service.consumer) this.reader = new Reader(this, service.consumer)
      if (service.worker) this.worker = new Worker(this, service.worker)
    })
    if (service.producer) await this.writer!.start(service.producer)
    if (this.worker) this.worker.start()
    await this.reader?.start()
    if (!this.reader) await this.perform('start')
  }

  /** Makes the calls that wait for this occasion. */
  async perform(origin: Origin): Promise<void> {
    for (const step of this.supervisor.takeCalls(this.slot, origin)) await this.makeCall(step)
  }

  /** Awaited directly, because the client finds a handler that awaits `stop()` through the chain of promises. */
  async makeCall(step: CallStep): Promise<void> {
    const { needs, make } = CALLS[step.call]
    const part = {
      producer: this.writer,
      consumer: this.reader,
      worker: this.worker,
      admin: this.kafka,
      replay: this.kafka
    }
    if (this.isStopping || this.machine.isDead || part[needs] === undefined) return
    await make(this, step)
  }

  /** A graceful shutdown waits for such work. Its failure was judged by `machine.call`. */
  inBackground(work: Promise<unknown>): void {
    const settled = work.then(ignore, ignore).finally(() => this.#openCalls.delete(settled))
    this.#openCalls.add(settled)
  }

  /** Plays the application's part of a handler or callback. */
  async work(moment: 'handler' | 'callback', work: Work = {}, onThrow: () => void = ignore): Promise<void> {
    const { usualMs = 0, slowMs, throwsOneIn } = work
    const { machine } = this
    const { random } = machine.host
    if (machine.isDead) await machine.wait(0)
    if (this.site.isEnding) return
    const ownMs = slowMs !== undefined && random.isOneIn(SLOW_ONE_IN) ? slowMs : usualMs
    const ms = Math.max(ownMs, this.site.aim.reach(this.slotName, moment))
    if (ms > 0) await machine.wait(ms)
    if (throwsOneIn === undefined || !random.isOneIn(throwsOneIn)) return
    onThrow()
    throw new Error('the database is busy')
  }

  /** As on SIGTERM. */
  async stop(): Promise<void> {
    const { machine, site } = this
    if (this.isStopping || machine.isDead) return
    this.isStopping = true
    this.stoppedMs = site.nowMs
    await machine.wait(0)
    site.trace(`${machine.name} stops`)
    this.stopping.abort()
    await Promise.all([this.reader?.shutDown(), this.worker?.shutDown(), this.command?.shutDown()])
    await this.writer?.disconnect()
    while (this.#openCalls.size > 0) await Promise.all(this.#openCalls)
    if (this.#admin)
      await machine
        .call('admin.disconnect', { limitMs: () => ENDING_MS }, () => this.#admin!.disconnect())
        .catch(ignore)
    await machine.wait(EXIT_MS)
    const left = machine.isCalmSince(site.nowMs - EXIT_MS) ? machine.leftovers() : []
    if (left.length > 0) site.fail('nothing-left', `${machine.name} still has ${left.join(' and ')}`)
    this.exit('it has stopped')
  }

  /** As with `process.exit()` or SIGKILL. */
  exit(reason: string): void {
    if (this.machine.isDead) return
    this.site.trace(`${this.machine.name} exits: ${reason}`)
    this.machine.host.process.end()
    this.reader?.exited()
    this.supervisor.exited(this)
  }
}
