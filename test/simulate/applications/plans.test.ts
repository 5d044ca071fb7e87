// The generator reaches the whole interface of the client, and a failing plan shrinks.
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'tap'
import { Kafka } from '../../../clients/kafkajs/kafka.ts'
import type * as Client from '../../../clients/kafkajs/types.ts'
import type { Job } from '../../../clients/queue/job.ts'
import { queue } from '../../../clients/queue/queue.ts'
import { generate } from './plan/generate.ts'
import { TABLES, type Table } from './plan/options.ts'
import { CUTS, MOMENTS, type Options, ORIGINS, OUTAGES, type Plan } from './plan/plan.ts'
import { shrinkPlan } from './plan/shrink.ts'
import { CALLS } from './process/calls.ts'

const PLANS = Array.from({ length: 1500 }, (_, index) => generate(index + 1))
const STEPS = PLANS.flatMap(plan => plan.steps)
const CALL_STEPS = STEPS.filter(step => step.do === 'call')

const NO_REQUEST = "it is kafkajs's own, and reaches no broker"
const EXCUSED: Readonly<Record<string, string>> = {
  'kafka.logger': NO_REQUEST,
  'producer.logger': NO_REQUEST,
  'producer.isIdempotent': NO_REQUEST,
  'consumer.logger': NO_REQUEST,
  'admin.logger': NO_REQUEST,
  'admin.on': NO_REQUEST,
  'transaction.send': 'Writer.send() calls it',
  'transaction.sendBatch': 'Writer.send() calls it',
  'replay.next': 'a loop calls it',
  'replay.return': 'a loop calls it when it is left',
  'replay.throw': 'the type of an iterator has it, and a replay does not'
}

type MethodsOf<T> = {
  [Name in keyof T & string as NonNullable<T[Name]> extends CallableFunction ? Name : never]: () => void
}

/** Stand-ins for the objects that only a broker can cause. They do not compile if a method is missing. */
const RESULTS: {
  transaction: MethodsOf<Client.Transaction>
  payload: MethodsOf<Client.EachBatchPayload & Client.EachMessagePayload>
  replay: MethodsOf<Client.Replay>
  job: MethodsOf<Job>
} = {
  transaction: { send() {}, sendBatch() {}, sendOffsets() {}, commit() {}, abort() {}, isActive() {} },
  payload: {
    resolveOffset() {},
    heartbeat() {},
    pause() {},
    commitOffsetsIfNecessary() {},
    uncommittedOffsets() {},
    isRunning() {},
    isStale() {}
  },
  replay: { next() {}, return() {}, throw() {} },
  job: { accept() {}, release() {}, reject() {} }
}

function methodsOf(object: object | null): string[] {
  if (object === null || object === Object.prototype) return []
  const own = Object.entries(Object.getOwnPropertyDescriptors(object))
  const names = own.filter(([name, { value }]) => typeof value === 'function' && name !== 'constructor')
  return [...names.map(([name]) => name), ...methodsOf(Object.getPrototypeOf(object))]
}

test('each public method is called by a step or by the simulated process, or is excused', async t => {
  const folder = new URL('process/', import.meta.url)
  const files = readdirSync(folder).filter(name => name.endsWith('.ts'))
  const source = files.map(name => readFileSync(new URL(name, folder), 'utf8')).join()
  const kafka = new Kafka({ brokers: ['localhost:9'] })
  const objects = {
    ...RESULTS,
    kafka,
    producer: kafka.producer(),
    consumer: kafka.consumer({ groupId: 'billing' }),
    admin: kafka.admin(),
    queue: queue('jobs', { group: 'mailer' })
  }
  const methods = Object.entries(objects).flatMap(([name, object]) => methodsOf(object).map(each => `${name}.${each}`))
  const isCalled = (name: string) => name in CALLS || new RegExp(`\\b${name}\\b`).test(source) || name in EXCUSED
  t.ok(methods.length > 50)
  t.strictSame(
    methods.filter(name => !isCalled(name)),
    []
  )
})

test('the first seeds draw each call, origin, fault and moment', async t => {
  const drawn = new Set<unknown>(STEPS.flatMap(step => Object.values(step)))
  t.strictSame(
    [...Object.keys(CALLS), ...ORIGINS, ...OUTAGES, ...CUTS, ...MOMENTS, 'bandwidth'].filter(each => !drawn.has(each)),
    []
  )
})

test('the first seeds draw each value of each option that is not excused', async t => {
  const services = PLANS.flatMap(plan => Object.values(plan.services))
  const ofCalls = (call: string) => CALL_STEPS.filter(step => step.call === call).map(step => step.options)
  const drawn: Record<keyof typeof TABLES, (Options | undefined)[]> = {
    client: services.map(each => each.client),
    admin: services.map(each => each.admin),
    producer: services.map(each => each.producer?.options),
    send: services.map(each => each.producer?.send),
    message: [],
    consumer: services.map(each => each.consumer?.options),
    run: services.map(each => each.consumer?.run),
    worker: services.map(each => each.worker?.options),
    replay: ofCalls('kafka.replay'),
    add: ofCalls('queue.addAll')
  }
  const missingIn = (table: Table, all: readonly (Options | undefined)[], path: string): string[] =>
    Object.entries(table).flatMap(([name, choice]) => {
      const values = all.map(each => each?.[name])
      if (typeof choice === 'string') return []
      if (!Array.isArray(choice)) return missingIn(choice as Table, values as Options[], `${path}.${name}`)
      return choice.filter(value => !values.includes(value)).map(value => `${path}.${name}: ${value}`)
    })
  t.strictSame(
    Object.entries(TABLES).flatMap(([name, table]) => missingIn(table, drawn[name as keyof typeof TABLES], name)),
    []
  )
})

test('a quarter of the applications have a producer and a consumer, and set no option', async t => {
  const hasOption = (part: object): boolean =>
    Object.entries(part).some(([name, value]) =>
      /^(options|client|admin|send|run|receipts|mistake|callbacks|commits|fromBeginning)$/.test(name)
        ? JSON.stringify(value) !== '{}'
        : typeof value === 'object' && value !== null && hasOption(value)
    )
  const plain = PLANS.filter(
    ({ services, steps }) => !hasOption(services) && !hasOption(steps.filter(step => step.do === 'call'))
  )
  t.ok(plain.filter(({ services }) => services.shop && services.billing).length >= PLANS.length / 4)
})

test('a failing plan shrinks to the steps and options that it needs', async t => {
  const fails = ({ steps, services }: Plan): boolean =>
    steps.some(step => step.do === 'recreate') && services.billing?.consumer?.options?.groupProtocol === 'consumer'
  const failing = PLANS.find(fails)!
  const { steps, services, settings, brokers, partitions } = await shrinkPlan(failing, async plan => fails(plan))
  const consumer = { options: { groupProtocol: 'consumer' }, topics: failing.services.billing!.consumer!.topics }
  t.strictSame(
    { steps: steps.map(step => step.do), services, settings, brokers, partitions },
    { steps: ['recreate'], services: { billing: { consumer } }, settings: {}, brokers: 1, partitions: 1 }
  )
})
