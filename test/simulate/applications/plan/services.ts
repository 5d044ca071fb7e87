// Draws the services of a plan: their options, and how their handlers behave.
import type { Dice } from '../../../../clients/simulate/world/random.ts'
import { drawOptions, TABLES, WRONG_VALUES } from './options.ts'
import { type Consuming, type Mistake, type Options, type Producing, type Service, TOPICS, type Work } from './plan.ts'

const NEVER = 10_000

type Draw = (table: keyof typeof TABLES) => Options

/** `longMs` draws a duration near a timeout or an expiry. */
export function drawServices(dice: Dice, longMs: () => number): Record<string, Service> {
  const oneIn = dice.pick([NEVER, 10, 10, 4, 4])
  const options: Draw = name => drawOptions(TABLES[name], dice, oneIn)
  const work = (): Work => ({
    usualMs: dice.pick([0, 0, 5, 300]),
    ...(dice.isOneIn(5) ? { slowMs: longMs() } : {}),
    ...(dice.isOneIn(5) ? { throwsOneIn: dice.pick([3, 30]) } : {})
  })
  const service = (partsWith: (client: Options) => Service): Service => {
    const client: Options = { ...options('client'), ...(dice.isOneIn(5) ? { sasl: 'token' } : {}) }
    const parts = partsWith(client)
    return {
      client,
      admin: drawOptions(TABLES.admin, dice, Math.min(oneIn, 6)),
      ...(oneIn < NEVER && dice.isOneIn(4) ? { hasGetters: true } : {}),
      ...(dice.isOneIn(12) ? { mistake: mistakeIn(parts, dice) } : {}),
      ...parts
    }
  }
  const services: Record<string, Service> = {}
  for (const name of ['shop', 'importer'].slice(0, dice.pick([0, 1, 1, 2])))
    services[name] = service(client => ({ producer: producing(dice, client, options, longMs) }))
  for (const name of ['billing', 'audit'].slice(0, dice.pick([1, 1, 2])))
    services[name] = service(client => ({ consumer: consuming(dice, client, options, work) }))
  if (dice.isOneIn(4)) {
    const addsEveryMs = dice.pick([1000, 10_000, longMs()])
    const worker = { options: options('worker'), hasLoop: dice.isOneIn(2), handler: work(), addsEveryMs }
    services.mailer = service(() => ({ worker }))
  }
  return services
}

/** The application that most users write: it has a producer, and gives no option to any call. */
export function withoutOptions(services: Record<string, Service>): Record<string, Service> {
  const shop: Service = { producer: { topic: TOPICS[0], everyMs: 2000, burst: 8 } }
  const plain = ({ producer, consumer, worker }: Service): Service => ({
    ...(producer && { producer: without(producer, 'options', 'send', 'isCareless') }),
    ...(consumer && {
      consumer: without(consumer, 'options', 'run', 'fromBeginning', 'commits', 'receipts', 'callbacks')
    }),
    ...(worker && { worker: without(worker, 'options') })
  })
  return Object.fromEntries(Object.entries({ shop, ...services }).map(([name, each]) => [name, plain(each)]))
}

/** kafkajs refuses an idempotent producer without retries, so a plan gives it some. */
function idempotent(producer: Options, client: Options): Options {
  const retry = producer.retry as Options | undefined
  const hasNone = [retry, client.retry as Options | undefined].some(each => each?.retries === 0)
  return { ...producer, idempotent: true, ...(hasNone ? { retry: { ...retry, retries: 5 } } : {}) }
}

function producing(dice: Dice, client: Options, draw: Draw, longMs: () => number): Producing {
  const kind = dice.pick([{}, { idempotent: true }, { transactionalId: 'slot' }])
  const options: Options = { ...draw('producer'), ...kind }
  const isTransactional = options.transactionalId !== undefined
  const isIdempotent = isTransactional || options.idempotent === true
  const burst = dice.of('burst').pick([1, 1, 4, 8])
  return {
    options: isIdempotent ? idempotent(options, client) : options,
    send: isIdempotent ? without(draw('send'), 'acks') : draw('send'),
    topic: dice.isOneIn(3) ? dice.pick(TOPICS) : TOPICS[0],
    everyMs: dice.pick([500, 2000, 10_000, longMs(), longMs()]),
    size: dice.pick([1, 1, 4]),
    [isTransactional ? 'isCareless' : 'neverWaits']: dice.isOneIn(3),
    ...(burst > 1 && { burst, ...(isTransactional && { isCareless: true }) })
  }
}

function consuming(dice: Dice, client: Options, draw: Draw, work: () => Work): Consuming {
  const commits = dice.isOneIn(3) ? undefined : dice.pick(['manually', 'never', 'transaction', 'later'] as const)
  const isTransactional = commits === 'transaction' || commits === 'later'
  let options: Options = {
    ...draw('consumer'),
    ...(dice.isOneIn(3) ? { groupProtocol: 'consumer' } : {}),
    ...(dice.isOneIn(4) ? { groupInstanceId: 'slot' } : {})
  }
  if ((options.groupProtocol ?? 'classic') !== 'classic') options = without(options, 'partitionAssigners')
  return {
    options: isTransactional ? without(options, 'deadLetter', 'readUncommitted') : options,
    // A producer has one transaction at a time.
    run: isTransactional ? without(draw('run'), 'partitionsConsumedConcurrently') : draw('run'),
    topics: TOPICS.slice(0, dice.pick([1, 1, 2, 2, 3])),
    hasPattern: options.followNewTopics === undefined && dice.isOneIn(5),
    fromBeginning: dice.isOneIn(3),
    hasBatches: commits === 'transaction' || dice.isOneIn(3),
    ...(commits ? { commits } : {}),
    ...(isTransactional ? { receipts: idempotent(draw('producer'), client) } : {}),
    handler: work(),
    ...(dice.isOneIn(3) ? { callbacks: work() } : {})
  }
}

function mistakeIn({ producer, consumer }: Service, dice: Dice): Mistake {
  if (dice.isOneIn(3))
    return {
      of: 'client',
      ...dice.pick([
        { option: 'ssl', value: true },
        { option: 'sasl', value: undefined }
      ])
    }
  const own = producer ? (['client', 'producer'] as const) : (['client', 'consumer', 'run'] as const)
  const of = producer || consumer ? dice.pick(own) : 'worker'
  return { of, option: dice.pick(Object.keys(TABLES[of])), value: dice.pick(WRONG_VALUES) }
}

function without<T extends object>(fields: T, ...names: (keyof T)[]): T {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => !names.includes(name as keyof T))) as T
}
