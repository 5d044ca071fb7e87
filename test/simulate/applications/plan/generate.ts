// Draws the plan of a seed. Each plan uses only some of the kinds of steps, faults and calls, so that rare ones meet.
import { Dice } from '../../../../clients/simulate/world/random.ts'
import { CALLS, type CallName } from '../process/calls.ts'
import { drawOptions, TABLES, WRONG_VALUES } from './options.ts'
import {
  type CallStep,
  CUTS,
  type Cut,
  LATE_TOPIC,
  ORIGINS,
  OUTAGES,
  type Plan,
  type Slot,
  type Step,
  TOPICS
} from './plan.ts'
import { drawServices, withoutOptions } from './services.ts'
import { EXPIRY_CHECK_MS, expiriesOf, SHORT_SETTINGS, timeoutsOf } from './times.ts'

/** No further step is drawn after this much waiting. */
const PLAN_MS = 300_000
const LONGEST_WAIT_MS = 200_000
const MOST_EVENTS = 24
const SLOTS = 3

const setsNoOption = (seed: number): boolean => seed % 4 === 1

export function generate(seed: number): Plan {
  const dice = new Dice(`applications ${seed}`)
  const some = <T>(all: readonly T[]): T[] => {
    const chosen = all.filter(() => dice.isOneIn(2))
    return chosen.length > 0 ? chosen : [dice.pick(all)]
  }
  const settings: Record<string, string | number | boolean> = Object.fromEntries(some(Object.entries(SHORT_SETTINGS)))
  // Without these, the brokers behave as Apache Kafka does.
  if (dice.isOneIn(2)) settings['moldau.kafkajs.workarounds.enable'] = false
  if (dice.isOneIn(2)) settings['moldau.deleted.topics.retention.ms'] = 0
  if (dice.isOneIn(4)) settings['auto.create.topics.enable'] = true
  const expiries = expiriesOf({ settings })
  const drawn = drawServices(dice, () => near(dice, [...expiries, ...timeoutsOf([{}])]))
  const services = setsNoOption(seed) ? withoutOptions(drawn) : drawn
  const steps = new Script(dice, services, expiries, some)
    .draw()
    .map(step => (step.do === 'call' && step.options && setsNoOption(seed) ? { ...step, options: {} } : step))
  const cluster = { brokers: dice.isOneIn(6) ? 3 : 1, partitions: dice.pick([1, 2, 2, 4]), settings }
  return { seed, ...cluster, isBeforeKip890: dice.isOneIn(4), services, steps }
}

/** A duration just below or above one of the limits. Some timeouts begin only when another has ended. */
function near(dice: Dice, limits: readonly number[]): number {
  const limitMs = dice.pick(limits.filter(each => each > 0 && each < LONGEST_WAIT_MS))
  return Math.round(dice.pick([0.9 * limitMs, 1.05 * limitMs + EXPIRY_CHECK_MS, limitMs + 15_000]))
}

class Script {
  readonly #dice: Dice
  readonly #services: Plan['services']
  readonly #expiries: readonly number[]
  readonly #timeouts: readonly number[]
  readonly #events: readonly (() => Step[])[]
  readonly #started: Slot[] = []

  constructor(dice: Dice, services: Plan['services'], expiries: number[], some: <T>(all: readonly T[]) => T[]) {
    this.#dice = dice
    this.#services = services
    this.#timeouts = timeoutsOf(Object.values(services))
    this.#expiries = expiries.length > 0 ? expiries : this.#timeouts
    const outages = some(OUTAGES)
    const cuts = some(CUTS)
    const names = Object.keys(CALLS) as CallName[]
    const subjects = [...new Set(names.map(name => CALLS[name].needs))]
    const calls = subjects.map(needs => some(names.filter(name => CALLS[name].needs === needs)))
    this.#events = some([
      () => [{ do: 'wait', ms: near(dice, this.#expiries) }],
      () => [this.#start()],
      () => this.#restart(),
      () => [{ do: 'deploy', ...this.#slot(), ms: dice.pick([-4000, -1, 1, 8000, this.#duration()]) }],
      () => this.#during({ do: 'outage', kind: dice.pick(outages), node: dice.between(1, 3), ms: this.#duration() }),
      () => this.#during({ do: 'cut', kind: dice.pick(cuts), ms: this.#duration() }),
      () => this.#during({ do: 'cut', kind: dice.pick(cuts), ...this.#slot(), ms: this.#duration() }),
      () => this.#replace(dice.pick(cuts)),
      () => [this.#send()],
      () => this.#change('add-partition'),
      () => this.#change('recreate'),
      () => this.#change('delete-records'),
      ...calls.map(chosen => () => this.#call(dice.pick(chosen)))
    ] satisfies (() => Step[])[])
  }

  draw(): Step[] {
    const dice = this.#dice
    const steps: Step[] = dice.isOneIn(2) ? [this.#send()] : []
    for (const [service, { producer }] of Object.entries(this.#services)) {
      const count = producer ? 1 : dice.pick([1, 1, 2, SLOTS])
      for (let slot = 0; slot < count; slot++) steps.push(this.#start({ service, slot }))
    }
    const waitedMs = () => steps.reduce((sum, step) => sum + (step.do === 'wait' ? step.ms : 0), 0)
    for (let events = 0; events < MOST_EVENTS && waitedMs() < PLAN_MS; events++)
      steps.push({ do: 'wait', ms: dice.pick([100, 2000, 8000, 25_000]) }, ...dice.pick(this.#events)())
    return steps
  }

  #duration(): number {
    const dice = this.#dice
    return dice.isOneIn(4) ? dice.pick([200, 3000, 15_000]) : near(dice, [...this.#timeouts, ...this.#expiries])
  }

  #slot(): Slot {
    return this.#dice.pick(this.#started)
  }

  #start(given?: Slot): Step {
    const slot = given ?? { service: this.#dice.pick(Object.keys(this.#services)), slot: this.#dice.below(SLOTS) }
    this.#started.push(slot)
    return { do: 'start', ...slot }
  }

  #restart(): Step[] {
    const slot = this.#slot()
    const ms = this.#dice.isOneIn(2) ? this.#dice.between(1000, 8000) : this.#duration()
    const end: Step = { do: this.#dice.pick(['stop', 'stop', 'kill'] as const), ...slot }
    return [end, ...this.#meanwhile(ms), { do: 'start', ...slot }]
  }

  /** A platform replaces a process that it cannot reach, and can stop that process only after its return. */
  #replace(kind: Cut): Step[] {
    const slot = this.#slot()
    const ms = this.#duration()
    const noticedMs = this.#dice.below(ms)
    return [
      { do: 'cut', kind, ...slot, ms },
      { do: 'wait', ms: noticedMs },
      { do: 'deploy', ...slot, ms: ms - noticedMs + this.#dice.pick([1000, 20_000]) },
      ...this.#meanwhile(ms - noticedMs)
    ]
  }

  #during(fault: Step & { ms: number }): Step[] {
    return [fault, ...this.#meanwhile(fault.ms)]
  }

  /** Lets `ms` pass, often with another event and with new records in that time. */
  #meanwhile(ms: number): Step[] {
    const dice = this.#dice
    const firstMs = dice.below(ms)
    const inner = [...(dice.isOneIn(2) ? dice.pick(this.#events)() : []), ...(dice.isOneIn(2) ? [this.#send()] : [])]
    return [{ do: 'wait', ms: firstMs }, ...inner, { do: 'wait', ms: ms - firstMs }]
  }

  #topic(): string {
    return this.#dice.isOneIn(2) ? TOPICS[0] : this.#dice.pick(TOPICS)
  }

  #send(topic = this.#topic()): Step {
    return { do: 'send', topic, count: this.#dice.pick([1, 5, 30, 200]) }
  }

  #change(kind: 'add-partition' | 'recreate' | 'delete-records'): Step[] {
    const topic = kind === 'recreate' && this.#dice.isOneIn(5) ? LATE_TOPIC : this.#topic()
    return [{ do: kind, topic }, this.#send(topic)]
  }

  #call(call: CallName): Step[] {
    const dice = this.#dice
    const { needs, table, takesWrong, isUndone } = CALLS[call]
    const slots = this.#started.filter(
      ({ service }) => needs === 'admin' || needs === 'replay' || this.#services[service]![needs]
    )
    if (slots.length === 0) return []
    const step: CallStep = {
      do: 'call',
      ...dice.pick(slots),
      call,
      from: dice.isOneIn(2) ? 'timer' : dice.pick(ORIGINS),
      n: dice.below(60),
      ...(isUndone ? { ms: this.#duration() } : {}),
      ...(!isUndone && dice.isOneIn(3) ? { everyMs: dice.pick([7000, 30_000]) } : {}),
      ...(table ? { options: drawOptions(TABLES[table], dice, 5) } : {}),
      ...(takesWrong && dice.isOneIn(4) ? { wrong: dice.pick(WRONG_VALUES) } : {})
    }
    const { service, slot } = step
    const deploy: Step[] = step.from === 'start' ? [{ do: 'deploy', service, slot, ms: -1 }] : []
    return [step, ...deploy, ...(step.ms === undefined ? [] : this.#meanwhile(step.ms))]
  }
}
