// Draws the plan of a seed. Each plan uses only some of the kinds of steps, faults and calls, so that rare ones meet.
import { isDeepStrictEqual } from 'node:util'
import { Dice } from '../../../../clients/simulate/world/random.ts'
import { CALLS, type CallName } from '../process/calls.ts'
import { RECORD_BYTES, roomOf } from '../process/values.ts'
import { type Cause, drawTarget } from './aimed.ts'
import { drawOptions, TABLES, WRONG_VALUES } from './options.ts'
import {
  type CallStep,
  CUTS,
  type Cut,
  LATE_TOPIC,
  type Moment,
  ORIGINS,
  OUTAGES,
  type Outage,
  type Plan,
  type Slot,
  type Step,
  TOPICS,
  UNREPLICATED_TOPIC
} from './plan.ts'
import { drawServices, withoutOptions } from './services.ts'
import { EXPIRY_CHECK_MS, expiriesOf, SHORT_SETTINGS, timeoutsOf, timesOf } from './times.ts'

/** A long plan has the time for timeouts and expiries. A brief one has many aimed steps, and costs less. No further step is
 *  drawn after `planMs` of waiting. */
const LONG = { isBrief: false, planMs: 240_000, mostEvents: 24, pausesMs: [100, 2000, 8000, 25_000] }
const BRIEF = { isBrief: true, planMs: 150_000, mostEvents: 20, pausesMs: [100, 500, 1500] }
const LONGEST_WAIT_MS = 200_000
const SLOTS = 3
/** In bytes per second. Each carries the largest record in less than 20 s, and a quota's window holds two of them. A small
 *  limit for records brings the same situations with fewer bytes. */
const SMALL = { maxMessageBytes: 20_000, bandwidths: [5000, 20_000, 300_000], quotas: [10_000, 50_000] }
const FULL = { bandwidths: [60_000, 300_000, 5_000_000], quotas: [300_000, 1_000_000] }
const MOST_BACKLOG_BYTES = 4_000_000
/** The calls that change what an open request or a running handler means. A seek has several kinds of target. */
const AIMED_CALLS: readonly CallName[] = [
  'producer.send',
  'consumer.seek',
  'consumer.seek',
  'consumer.pause',
  'consumer.commitOffsets',
  'consumer.stop',
  'consumer.disconnect',
  'queue.addAll'
]

type Some = <T>(all: readonly T[]) => T[]
type Event = () => Step[]
type Change = 'add-partition' | 'recreate' | 'delete-records'

const setsNoOption = (seed: number): boolean => seed % 4 === 1

export function generate(seed: number): Plan {
  const dice = new Dice(`applications ${seed}`)
  const some: Some = all => {
    const chosen = all.filter(() => dice.isOneIn(2))
    return chosen.length > 0 ? chosen : [dice.pick(all)]
  }
  const form = dice.isOneIn(6) ? LONG : BRIEF
  const settings: Record<string, string | number | boolean> = form.isBrief
    ? {}
    : Object.fromEntries(some(Object.entries(SHORT_SETTINGS)))
  // Without these, the brokers behave as Apache Kafka does.
  if (dice.isOneIn(2)) settings['moldau.kafkajs.workarounds.enable'] = false
  if (dice.isOneIn(2)) settings['moldau.deleted.topics.retention.ms'] = 0
  if (dice.isOneIn(4)) settings['auto.create.topics.enable'] = true
  const limits = [...expiriesOf({ settings }), ...timeoutsOf([{}])]
  const drawn = drawServices(dice, () => near(dice, limits), form.isBrief)
  const services = setsNoOption(seed) ? withoutOptions(drawn) : drawn
  const setting = { seed, ...drawCluster(dice, services), settings, services }
  const steps = new Script(dice, setting, form, some)
    .draw()
    .map(step => (step.do === 'call' && step.options && setsNoOption(seed) ? { ...step, options: {} } : step))
  return { ...setting, steps }
}

function drawCluster(dice: Dice, services: Plan['services']): Omit<Plan, 'seed' | 'settings' | 'services' | 'steps'> {
  const isSmall = !dice.isOneIn(4)
  const rate = (): number => dice.pick((isSmall ? SMALL : FULL).quotas)
  const quotas = dice.pick([{ produce: rate() }, { fetch: rate() }, { fetch: rate(), hasKafkasRule: true }])
  const brokers = dice.isOneIn(services.terminal?.command?.topic === UNREPLICATED_TOPIC ? 2 : 8) ? 3 : 1
  return {
    brokers,
    partitions: dice.pick([1, 2, 2, 4]),
    isBeforeKip890: dice.isOneIn(4),
    ...(brokers > 1 && !dice.isOneIn(3) && { hasSingleReplicas: true }),
    ...(isSmall && { maxMessageBytes: SMALL.maxMessageBytes }),
    ...(dice.isOneIn(5) && { quotas })
  }
}

/** A duration just below or above one of the limits. Some timeouts begin only when another has ended. */
function near(dice: Dice, limits: readonly number[]): number {
  const limitMs = dice.pick(limits.filter(each => each > 0 && each < LONGEST_WAIT_MS))
  return Math.round(dice.pick([0.9 * limitMs, 1.05 * limitMs + EXPIRY_CHECK_MS, limitMs + 15_000]))
}

class Script {
  readonly #dice: Dice
  readonly #plan: Omit<Plan, 'steps'>
  readonly #services: Plan['services']
  readonly #form: typeof LONG
  readonly #expiries: readonly number[]
  readonly #timeouts: readonly number[]
  readonly #outages: readonly Outage[]
  readonly #cuts: readonly Cut[]
  readonly #changes: readonly Change[]
  readonly #events: readonly Event[]
  readonly #started: Slot[] = []

  constructor(dice: Dice, plan: Omit<Plan, 'steps'>, form: typeof LONG, some: Some) {
    const expiries = expiriesOf(plan)
    this.#dice = dice
    this.#plan = plan
    this.#services = plan.services
    this.#form = form
    this.#timeouts = timeoutsOf(Object.values(plan.services))
    this.#expiries = expiries.length > 0 ? expiries : this.#timeouts
    this.#outages = some(plan.hasSingleReplicas ? OUTAGES.filter(each => each.endsWith('one')) : OUTAGES)
    this.#cuts = some(CUTS)
    const names = Object.keys(CALLS) as CallName[]
    const subjects = [...new Set(names.map(name => CALLS[name].needs))]
    const calls = subjects.map(needs => some(names.filter(name => CALLS[name].needs === needs)))
    this.#changes = some(['add-partition', 'recreate', 'delete-records'] as const)
    const unaimed = some<Event>([
      () => [{ do: 'wait', ms: form.isBrief ? this.#duration() : near(dice, this.#expiries) }],
      () => [this.#start()],
      () => this.#restart(),
      () => [{ do: 'deploy', ...this.#slot(), ms: dice.pick([-4000, -1, 1, 8000, this.#duration()]) }],
      () => this.#outage(),
      () => this.#during({ do: 'cut', kind: dice.pick(this.#cuts), ms: this.#duration() }),
      () => this.#cut(this.#slot()),
      () => this.#replace(dice.pick(this.#cuts)),
      () => [this.#send()],
      () => this.#slowDown(this.#slot()),
      ...this.#changes.map(kind => () => this.#change(kind)),
      ...calls.map(chosen => () => this.#call(dice.pick(chosen)))
    ])
    const aimed: Event = () => this.#aim()
    const share = form.isBrief ? 3 * unaimed.length : Math.ceil(unaimed.length / 3)
    this.#events = [...unaimed, ...Array.from({ length: share }, () => aimed)]
  }

  draw(): Step[] {
    const dice = this.#dice
    const { planMs, mostEvents, pausesMs } = this.#form
    const { fetch } = this.#plan.quotas ?? {}
    const steps: Step[] = dice.isOneIn(2) ? [this.#send()] : []
    for (const [service, { producer, command }] of Object.entries(this.#services)) {
      const count = producer || command ? 1 : dice.pick([1, 1, 2, SLOTS])
      for (let slot = 0; slot < count; slot++) steps.push(this.#start({ service, slot }))
    }
    if (fetch !== undefined) steps.push({ do: 'wait', ms: 2000 }, this.#backlog(TOPICS[0], fetch))
    const waitedMs = () => steps.reduce((sum, step) => sum + (step.do === 'wait' ? step.ms : 0), 0)
    for (let events = 0; events < mostEvents && waitedMs() < planMs; events++)
      steps.push({ do: 'wait', ms: dice.pick(pausesMs) }, ...dice.pick(this.#events)())
    // The producers are still sending after the last fault.
    return [...steps, { do: 'wait', ms: 4000 }]
  }

  #duration(): number {
    const dice = this.#dice
    if (!this.#form.isBrief && dice.isOneIn(4)) return dice.pick([200, 3000, 15_000])
    if (!this.#form.isBrief) return near(dice, [...this.#timeouts, ...this.#expiries])
    return dice.isOneIn(12) ? near(dice, this.#timeouts) : dice.pick([1, 200, 200, 1000, 3000])
  }

  /** What happens at an awaited moment. Its first step takes effect at once. */
  #strike(slot: Slot, moment: Moment): Step[] {
    const dice = this.#dice
    const cut: Event = () => this.#cut(slot)
    const members: Event = () => this.#changeMembers(slot)
    const call: Event = () => this.#callOwn(slot)
    const rare: Event = () =>
      dice.isOneIn(2) ? this.#outage() : this.#change(dice.pick(this.#changes), this.#topicOf(slot))
    const long: Event = () => this.#cutUntilDeadline(slot)
    if (moment === 'handler' || moment === 'callback') return dice.pick([members, members, members, call, cut, rare])()
    if (this.#services[slot.service]!.consumer) return dice.pick([call, call, call, cut, cut, long, members, rare])()
    return dice.pick([cut, cut, cut, long, long, call, members, rare, rare])()
  }

  #aim(): Step[] {
    const dice = this.#dice
    const service = dice.pick(Object.keys(this.#services))
    const slot = dice.pick(this.#started.filter(each => each.service === service))
    const { cause, step } = drawTarget(dice, slot, this.#services[service]!)
    const records: Step = this.#services[service]!.worker
      ? { do: 'call', ...slot, call: 'queue.addAll', n: dice.below(8) }
      : { do: 'send', topic: this.#topicOf(slot), count: dice.pick([1, 1, 3]) }
    const causes: Record<Cause, Step[]> = {
      time: [],
      start: [
        { do: 'deploy', ...slot, ms: -1 },
        { do: 'wait', ms: 1 }
      ],
      // A client that has just had records behaves differently from an idle one.
      records: dice.isOneIn(3) ? [records] : [records, { do: 'wait', ms: 300 }, records]
    }
    return [...causes[cause], step, ...this.#strike(slot, step.moment)]
  }

  #outage(): Step[] {
    const dice = this.#dice
    return this.#during({
      do: 'outage',
      kind: dice.pick(this.#outages),
      node: dice.between(1, 3),
      ms: this.#duration()
    })
  }

  #cut(slot: Slot, ms = this.#duration(), kinds = this.#cuts): Step[] {
    return this.#during({ do: 'cut', kind: this.#dice.pick(kinds), ...slot, ms })
  }

  /** The process gives up, or nearly, without knowing what has become of its request. */
  #cutUntilDeadline(slot: Slot): Step[] {
    const service = this.#services[slot.service]!
    const { deliveryMs, sessionMs, silenceMs } = timesOf(service)
    const limitMs = service.producer ? deliveryMs : this.#dice.pick([sessionMs, silenceMs])
    return this.#cut(slot, near(this.#dice, [Math.min(limitMs, LONGEST_WAIT_MS / 2)]), ['silent', 'one-way', 'refused'])
  }

  /** The process in the slot ends, or another one joins or leaves. */
  #changeMembers(slot: Slot): Step[] {
    const dice = this.#dice
    const other = { service: slot.service, slot: (slot.slot + dice.between(1, SLOTS - 1)) % SLOTS }
    return dice.pick<Event>([
      () => this.#restart(slot),
      () => [{ do: 'deploy', ...slot, ms: dice.pick([-1, 1, 1000, 8000]) }],
      () => (this.#started.some(each => isDeepStrictEqual(each, other)) ? this.#restart(other) : [this.#start(other)])
    ])()
  }

  /** A call of the client whose moment it is. */
  #callOwn(slot: Slot): Step[] {
    const service = this.#services[slot.service]!
    const own = AIMED_CALLS.filter(name => Reflect.get(service, CALLS[name].needs))
    return own.length === 0 ? [] : this.#call(this.#dice.pick(own), slot)
  }

  /** The link gets a bandwidth, and a backlog to carry. Later it may change again. */
  #slowDown(slot: Slot): Step[] {
    const dice = this.#dice
    const { service } = slot
    const { producer, worker } = this.#services[service]!
    const rate = (): number => dice.pick((this.#plan.maxMessageBytes ? SMALL : FULL).bandwidths)
    const limited = (each: number): Step => ({
      do: 'bandwidth',
      service,
      ...(!producer && { down: each }),
      ...((producer || worker || dice.isOneIn(3)) && { up: each })
    })
    const first = rate()
    const second = rate()
    const backlog = producer || worker ? [] : [this.#backlog(this.#topicOf(slot), Math.min(first, second))]
    const later = dice.pick([[], [limited(second)], [{ do: 'bandwidth', service } as const]])
    return [limited(first), ...backlog, ...this.#meanwhile(this.#duration()), ...later]
  }

  /** Records that take seconds or a minute at this rate. */
  #backlog(topic: string, bytesPerSecond: number): Step {
    const dice = this.#dice
    const totalBytes = Math.min(bytesPerSecond * dice.pick([5, 20, 60]), MOST_BACKLOG_BYTES) / this.#plan.partitions
    const bytes = Math.min(Math.ceil(totalBytes / dice.pick([2, 20])), roomOf(this.#plan) - RECORD_BYTES)
    return { do: 'send', topic, count: Math.ceil(totalBytes / bytes), bytes }
  }

  #topicOf({ service }: Slot): string {
    const { producer, consumer, command } = this.#services[service]!
    return producer?.topic ?? command?.topic ?? this.#dice.pick(consumer?.topics ?? TOPICS)
  }

  #slot(): Slot {
    return this.#dice.pick(this.#started)
  }

  #start(given?: Slot): Step {
    const slot = given ?? { service: this.#dice.pick(Object.keys(this.#services)), slot: this.#dice.below(SLOTS) }
    this.#started.push(slot)
    return { do: 'start', ...slot }
  }

  #restart(slot = this.#slot()): Step[] {
    const ms = !this.#form.isBrief && this.#dice.isOneIn(2) ? this.#dice.between(1000, 8000) : this.#duration()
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
    const hasEvent = dice.isOneIn(this.#form.isBrief ? 4 : 2)
    const inner = [...(hasEvent ? dice.pick(this.#events)() : []), ...(dice.isOneIn(2) ? [this.#send()] : [])]
    return [{ do: 'wait', ms: firstMs }, ...inner, { do: 'wait', ms: ms - firstMs }]
  }

  #topic(): string {
    return this.#dice.isOneIn(2) ? TOPICS[0] : this.#dice.pick(TOPICS)
  }

  #send(topic = this.#topic()): Step {
    return { do: 'send', topic, count: this.#dice.pick([1, 5, 30, this.#form.isBrief ? 5 : 200]) }
  }

  #change(kind: Change, given = this.#topic()): Step[] {
    const topic = kind === 'recreate' && this.#dice.isOneIn(5) ? LATE_TOPIC : given
    return [{ do: kind, topic }, this.#send(topic)]
  }

  /** With `aimed`, the call is made in that slot at once. */
  #call(call: CallName, aimed?: Slot): Step[] {
    const dice = this.#dice
    const { needs, table, takesWrong, isUndone } = CALLS[call]
    const slots = this.#started.filter(
      ({ service }) => needs === 'admin' || needs === 'replay' || this.#services[service]![needs]
    )
    if (slots.length === 0) return []
    const step: CallStep = {
      do: 'call',
      ...(aimed ?? dice.pick(slots)),
      call,
      from: aimed || dice.isOneIn(2) ? 'timer' : dice.pick(ORIGINS),
      n: dice.below(60),
      ...(isUndone ? { ms: this.#duration() } : {}),
      ...(!isUndone && dice.isOneIn(3) ? { everyMs: dice.pick([7000, 30_000]) } : {}),
      ...(table ? { options: drawOptions(TABLES[table], dice, 5) } : {}),
      ...(takesWrong && !aimed && dice.isOneIn(4) ? { wrong: dice.pick(WRONG_VALUES) } : {})
    }
    const { service, slot } = step
    const deploy: Step[] = step.from === 'start' ? [{ do: 'deploy', service, slot, ms: -1 }] : []
    return [step, ...deploy, ...(step.ms === undefined ? [] : this.#meanwhile(step.ms))]
  }
}
