// The processes of one service, which it starts, replaces and restarts, and the checks that outlive a process.
import { GroupHistory } from './checks/group.ts'
import { Handlers } from './checks/handlers.ts'
import { Jobs } from './checks/jobs.ts'
import { StatusCheck } from './checks/status.ts'
import type { CallStep, Origin, Service } from './plan/plan.ts'
import { Instance } from './process/instance.ts'
import type { Bandwidth } from './process/machine.ts'
import type { Site } from './site.ts'

const RESTART_MS = 4000

export class Supervisor {
  readonly site: Site
  readonly name: string
  readonly service: Service
  /** Those of all services. */
  readonly all: readonly Supervisor[]
  readonly group: GroupHistory | undefined
  readonly handlers: Handlers | undefined
  readonly jobs: Jobs | undefined
  /** Includes the processes that are being replaced. */
  readonly living = new Set<Instance>()
  readonly #status: StatusCheck | undefined
  readonly #started: Instance[] = []
  /** The slots that should have a process. */
  readonly #current = new Map<number, Instance>()
  #waitingCalls: CallStep[] = []
  #bandwidth: Bandwidth = {}

  constructor(site: Site, name: string, service: Service, all: readonly Supervisor[]) {
    this.site = site
    this.name = name
    this.service = service
    this.all = all
    if (service.worker) this.jobs = new Jobs(site, name, service.worker)
    if (service.consumer === undefined) return
    this.group = new GroupHistory(site, name, service)
    this.handlers = new Handlers(this.group, service.consumer.options?.groupInstanceId !== undefined)
    if (!service.mistake) this.#status = new StatusCheck(site, this.group, service.consumer)
  }

  /** True until a second process has been started. */
  get hasOneProcess(): boolean {
    return this.#started.length === 1
  }

  get hasSlots(): boolean {
    return this.#current.size > 0
  }

  instanceIn(slot: number): Instance | undefined {
    return this.#current.get(slot)
  }

  /** The other processes that have had its slot. */
  rivalsOf(instance: Instance): Instance[] {
    return this.#started.filter(each => each !== instance && each.slot === instance.slot)
  }

  /** The slot's former process keeps running, but is no longer restarted. */
  start(slot: number): void {
    const instance = new Instance(this, slot, this.#started.length)
    const rivals = this.rivalsOf(instance)
    // The last requests of a process that was cut off can arrive after its end.
    const isShared = rivals.some(each => !each.machine.isDead || each.machine.cut !== null)
    for (const each of isShared ? [instance, ...rivals] : []) each.hasRival = true
    this.#started.push(instance)
    this.#current.set(slot, instance)
    this.living.add(instance)
    this.site.trace(`${instance.machine.name} starts`)
    instance.machine.setBandwidth(this.#bandwidth)
    instance.start()
  }

  setBandwidth(bandwidth: Bandwidth): void {
    this.#bandwidth = bandwidth
    for (const { machine } of this.living) machine.setBandwidth(bandwidth)
  }

  /** Returns the process, which the caller ends. */
  release(slot: number): Instance | undefined {
    const instance = this.#current.get(slot)
    this.#current.delete(slot)
    return instance
  }

  stopAll(): void {
    this.#current.clear()
    for (const each of this.living) void each.stop()
  }

  exited(instance: Instance): void {
    this.living.delete(instance)
    if (this.service.mistake) return
    this.site.after(RESTART_MS, () => {
      if (this.#current.get(instance.slot) === instance) this.start(instance.slot)
    })
  }

  addCall(step: CallStep): void {
    const { site } = this
    if (site.isEnding) return
    if (step.everyMs !== undefined) site.after(step.everyMs, () => this.addCall(step))
    if (!this.#waitingCalls.includes(step)) this.#waitingCalls.push(step)
    if ((step.from ?? 'timer') !== 'timer') return
    const instance = this.#current.get(step.slot)
    instance?.machine.host.clock.after(0, () => void instance.perform('timer'))
  }

  takeCalls(slot: number, origin: Origin): CallStep[] {
    if (this.#waitingCalls.length === 0 || this.site.isEnding) return []
    const due = this.#waitingCalls.filter(each => each.slot === slot && (each.from ?? 'timer') === origin)
    this.#waitingCalls = this.#waitingCalls.filter(each => !due.includes(each))
    return due
  }

  tick(): void {
    for (const { machine, reader, command, isStopping } of this.living) {
      machine.check(reader?.isRunning === true)
      if (command?.isRunning && !isStopping) command.printed.tick()
    }
    this.group?.tick()
    this.#status?.tick()
  }
}
