// Runs a plan: its steps, and then an end in which the faults pass, all work must finish, and every process stops.
import { TICK_MS } from './checks/group.ts'
import type { Broken, PromiseName } from './checks/promises.ts'
import { Operator } from './operator.ts'
import { type AwaitStep, type Plan, type Step, TOPICS } from './plan/plan.ts'
import { expiriesOf } from './plan/times.ts'
import { RECOVERY_MS, type RunOptions, Site } from './site.ts'
import { Supervisor } from './supervisor.ts'

export interface Result {
  readonly broken: Broken | null
  readonly simulatedMs: number
  /** Equal for two runs of one plan. */
  readonly traceHash: string
}

/** More than the slowest handler and the longest pause of a job together. */
const FINISH_MS = 900_000
const POLL_MS = 2000
/** An ordinary run has less than a tenth of these events. */
const MOST_EVENTS = 3_000_000

export async function runPlan(plan: Plan, options: RunOptions = {}): Promise<Result> {
  const site = new Site(plan, options)
  const { world } = site
  const onThrown = (error: unknown): void => site.fail('no-crash', String((error as Error | undefined)?.stack ?? error))
  process.on('unhandledRejection', onThrown)
  try {
    await world.start()
    let isOver = false
    new Run(site).play().then(() => (isOver = true), onThrown)
    await world.waitFor(() => isOver || site.broken !== null, Number.MAX_SAFE_INTEGER / 1000)
  } catch (error) {
    onThrown(error)
  } finally {
    world.end()
    process.off('unhandledRejection', onThrown)
  }
  return { broken: site.broken, simulatedMs: world.nowMs, traceHash: world.traceHash }
}

class Run {
  readonly #site: Site
  readonly #supervisors: Supervisor[] = []
  readonly #operator: Operator
  readonly #hasLimits: boolean
  #faults: Promise<unknown> = Promise.resolve()

  constructor(site: Site) {
    this.#site = site
    this.#hasLimits = site.plan.quotas !== undefined || site.plan.steps.some(step => step.do === 'bandwidth')
    for (const [name, service] of Object.entries(site.plan.services))
      this.#supervisors.push(new Supervisor(site, name, service, this.#supervisors))
    this.#operator = new Operator(site, this.#supervisors)
  }

  async play(): Promise<void> {
    const site = this.#site
    await this.#operator.createTopics()
    this.#tick()
    for (const step of site.plan.steps) {
      site.trace(`STEP ${JSON.stringify(step)}`)
      await this.#perform(step)
    }
    await this.#faults
    site.trace('END')
    await this.#finishWork()
    await this.#operator.verifyLogs()
    await this.#stopAll()
  }

  #tick(): void {
    const site = this.#site
    site.processCount = this.#supervisors.reduce((sum, each) => sum + each.living.size, 0)
    if (this.#hasLimits) site.measureLogs()
    for (const each of [...this.#supervisors, this.#operator.supervisor]) each.tick()
    if (site.world.agenda.count > MOST_EVENTS) site.fail('attempts-bounded', `the run has over ${MOST_EVENTS} events`)
    site.after(TICK_MS, () => this.#tick())
  }

  async #perform(step: Step): Promise<void> {
    const site = this.#site
    switch (step.do) {
      case 'wait':
        return await site.wait(step.ms)
      case 'outage':
        return this.#addFault(site.interrupt(step.kind, step.node, step.ms))
      case 'cut': {
        const chosen = this.#supervisors.filter(each => (step.service ?? each.name) === each.name)
        for (const each of chosen.flatMap(({ living }) => [...living]))
          if ((step.slot ?? each.slot) === each.slot) each.machine.interrupt(step.kind, step.ms)
        return this.#addFault(site.wait(step.ms))
      }
      case 'await':
        return await site.aim.await(step)
      case 'bandwidth':
        return this.#supervisors.find(each => each.name === step.service)?.setBandwidth(step)
      case 'send':
        return this.#operator.send(step.topic, step.count, step.bytes)
      case 'add-partition':
      case 'delete-records':
      case 'recreate':
        return await this.#operator.change(step.do, step.topic)
      default:
        return this.#performInSlot(step)
    }
  }

  #performInSlot(step: Exclude<Extract<Step, { slot: number }>, AwaitStep>): void {
    const site = this.#site
    const { slot } = step
    const supervisor = this.#supervisors.find(each => each.name === step.service)
    if (supervisor === undefined) return
    const startIfFree = (): void => {
      if (supervisor.instanceIn(slot) === undefined) supervisor.start(slot)
    }
    if (step.do === 'call') supervisor.addCall(step)
    else if (step.do === 'start') startIfFree()
    else if (step.do === 'kill') supervisor.release(slot)?.exit('it was killed')
    else if (step.do === 'stop') void supervisor.release(slot)?.stop()
    else if (step.do === 'deploy') {
      const old = supervisor.release(slot)
      site.after(-step.ms, startIfFree)
      site.after(step.ms, () => void old?.stop())
      this.#addFault(site.wait(Math.abs(step.ms)))
    }
  }

  #addFault(ended: Promise<unknown>): void {
    this.#faults = Promise.all([this.#faults, ended])
  }

  /** Each service gets a process and a last record in each partition. */
  async #finishWork(): Promise<void> {
    const site = this.#site
    site.isEnding = true
    for (const each of this.#supervisors) if (!each.hasSlots) each.start(0)
    await site.wait(RECOVERY_MS + POLL_MS)
    for (const topic of TOPICS) this.#operator.send(topic, 1)
    await site.wait(POLL_MS)
    for (const { group, jobs, name, living } of this.#supervisors) {
      await this.#expect('work-resumes', () =>
        group?.isDone === false ? `${name} has not finished its work` : undefined
      )
      await this.#expect('nothing-skipped', () => group?.unwritten())
      await this.#expect('jobs-done', () => jobs?.complaint())
      // Exports are started again and again, so there may never be a moment without one.
      const commands = [...living].map(each => each.command)
      const isReading = (): boolean => commands.some(each => each?.isReading)
      await this.#expect('consume-whole', () => (isReading() ? `${name} has not printed all records` : undefined))
    }
  }

  async #stopAll(): Promise<void> {
    const site = this.#site
    const all = [...this.#supervisors, this.#operator.supervisor]
    for (const supervisor of all) supervisor.stopAll()
    const living = () => all.flatMap(each => [...each.living].map(({ machine }) => machine.name))
    await this.#expect('calls-settle', () => (living().length > 0 ? `${living()} has not stopped` : undefined))
    const { settings, steps } = site.plan
    // A soft-deleted topic keeps the offsets of its groups.
    if (site.keepsDeletedTopics && steps.some(step => step.do === 'recreate')) return
    if (!settings['offsets.retention.minutes'] || !settings['transactional.id.expiration.ms']) return
    await site.wait(Math.min(...expiriesOf(site.plan)))
    await this.#expect('nothing-left', async () => (await site.leftovers()).map(each => `the brokers keep ${each}`)[0])
  }

  async #expect(promise: PromiseName, complain: () => string | undefined | Promise<string | undefined>): Promise<void> {
    const site = this.#site
    let lastMs = site.nowMs + FINISH_MS
    for (let complaint = await complain(); complaint !== undefined; complaint = await complain()) {
      if (site.nowMs > lastMs) site.fail(promise, complaint)
      await site.wait(POLL_MS)
      const machines = this.#supervisors.flatMap(each => [...each.living].map(instance => instance.machine))
      // A slow link gets up to ten times as long: 6 MB need 20 minutes at 5 KB/s.
      if (machines.some(each => each.transfer.isExcused)) lastMs += 0.9 * POLL_MS
    }
  }
}
