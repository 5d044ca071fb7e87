// Draws the services of a plan: their options, and how their handlers behave.
import type { Dice } from '../../../../clients/simulate/world/random.ts'
import { drawOptions, TABLES, WRONG_VALUES } from './options.ts'
import { type Consuming, type Mistake, type Options, type Producing, type Service, TOPICS, type Work } from './plan.ts'

const NEVER = 10_000

type Draw = (table: keyof typeof TABLES) => Options

/** `longMs` draws a duration near a timeout or an expiry. In a brief plan, no producer is idle for long. */
export function drawServices(dice: Dice, longMs: () => number, isBrief: boolean): Record<string, Service> {
  const pauseMs = (): number => dice.pick(isBrief ? [500, 1000] : [1000, 3000, 10_000, longMs(), longMs()])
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
      ...distanceOf(dice),
      ...(oneIn < NEVER && dice.isOneIn(4) ? { hasGetters: true } : {}),
      ...(dice.isOneIn(12) ? { mistake: mistakeIn(parts, dice) } : {}),
      ...parts
    }
  }
  const counts = drawCounts(dice, isBrief)
  const services: Record<string, Service> = {}
  for (const name of ['shop', 'importer'].slice(0, counts.producers))
    services[name] = service(client => ({ producer: producing(dice, client, options, pauseMs()) }))
  for (const name of ['billing', 'audit'].slice(0, counts.consumers))
    services[name] = service(client => ({ consumer: consuming(dice, client, options, work) }))
  if (counts.workers) {
    const adding = { addsEveryMs: Math.max(1000, pauseMs()), ...(dice.isOneIn(2) && { largeOneIn: 3 }) }
    const worker = { options: options('worker'), hasLoop: dice.isOneIn(2), handler: work(), ...adding }
    services.mailer = service(() => ({ worker }))
  }
  if (counts.commands) {
    const kind = dice.pick([{}, { follows: true }, { follows: true }, { follows: true, hasGroup: true }])
    services.terminal = { command: { topic: dice.pick([TOPICS[0], ...TOPICS]), ...kind }, ...distanceOf(dice) }
  }
  return services
}

/** Most brief plans have one or two services, so that each gets many of the aimed steps. */
function drawCounts(
  dice: Dice,
  isBrief: boolean
): Partial<Record<'workers' | 'commands', number>> & Record<'producers' | 'consumers', number> {
  const none = { producers: 0, consumers: 0 }
  if (isBrief && !dice.isOneIn(8)) {
    const alone = [{ producers: 1 }, { consumers: 1 }]
    return {
      ...none,
      ...dice.pick([...alone, ...alone, ...alone, { workers: 1 }, { commands: 1 }, { commands: 1, producers: 1 }])
    }
  }
  return {
    producers: dice.pick([0, 1, 1, 2]),
    consumers: dice.pick([1, 1, 2]),
    workers: dice.pick([0, 0, 0, 1]),
    commands: dice.pick([0, 0, 0, 1])
  }
}

function distanceOf(dice: Dice): Pick<Service, 'distanceMs'> {
  return dice.isOneIn(3) ? { distanceMs: dice.pick([5, 40]) } : {}
}

/** The application that most users write: it has a producer and a consumer, and gives no option to any call. */
export function withoutOptions(services: Record<string, Service>): Record<string, Service> {
  const shop: Service = { producer: { topic: TOPICS[0], everyMs: 2000, burst: 8, largeOneIn: 3 } }
  const billing: Service = { consumer: { topics: [TOPICS[0]] } }
  const plain = ({ producer, consumer, worker, command, distanceMs }: Service): Service => ({
    ...(command && { command }),
    ...(distanceMs && { distanceMs }),
    ...(producer && { producer: without(producer, 'options', 'send', 'isCareless') }),
    ...(consumer && {
      consumer: without(consumer, 'options', 'run', 'fromBeginning', 'commits', 'receipts', 'callbacks')
    }),
    ...(worker && { worker: without(worker, 'options') })
  })
  return Object.fromEntries(Object.entries({ shop, billing, ...services }).map(([name, each]) => [name, plain(each)]))
}

/** kafkajs refuses an idempotent producer without retries, so a plan gives it some. */
function idempotent(producer: Options, client: Options): Options {
  const retry = producer.retry as Options | undefined
  const hasNone = [retry, client.retry as Options | undefined].some(each => each?.retries === 0)
  return { ...producer, idempotent: true, ...(hasNone ? { retry: { ...retry, retries: 5 } } : {}) }
}

function producing(dice: Dice, client: Options, draw: Draw, everyMs: number): Producing {
  const kind = dice.pick([{}, { idempotent: true }, { transactionalId: 'slot' }])
  const options: Options = { ...draw('producer'), ...kind }
  const isTransactional = options.transactionalId !== undefined
  const isIdempotent = isTransactional || options.idempotent === true
  const burst = dice.pick([1, 1, 4, 8, 12])
  return {
    options: isIdempotent ? idempotent(options, client) : options,
    send: isIdempotent ? without(draw('send'), 'acks') : draw('send'),
    topic: dice.isOneIn(3) ? dice.pick(TOPICS) : TOPICS[0],
    everyMs,
    size: dice.pick([1, 1, 4]),
    [isTransactional ? 'isCareless' : 'neverWaits']: dice.isOneIn(3),
    ...(!dice.isOneIn(3) && { largeOneIn: dice.pick([1, 3, 20]) }),
    ...(dice.isOneIn(6) && { tooLargeOneIn: 20 }),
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
  // No fetch could reach `minBytes`. As with Apache Kafka, each would wait, and the consumer would never catch up.
  if (Number(options.minBytes) > 1024 && Number(options.maxBytesPerPartition) <= 1024)
    options = without(options, 'maxBytesPerPartition')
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
  const mistake: Mistake = { of, option: dice.pick(Object.keys(TABLES[of])), value: dice.pick(WRONG_VALUES) }
  // Any text is a valid group id. The service would read in that group, and send its offsets to the planned one.
  return mistake.option === 'groupId' && typeof mistake.value === 'string' ? { ...mistake, value: '' } : mistake
}

function without<T extends object>(fields: T, ...names: (keyof T)[]): T {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => !names.includes(name as keyof T))) as T
}
