// Turns the options of a plan into those of the client, which include functions and getters.
import type * as KafkaJs from 'kafkajs'
import { DEAD_LETTERS, type Mistake, type Options } from '../plan/plan.ts'
import { KEEP_ALIVE_MS } from '../plan/times.ts'
import type { Instance } from './instance.ts'

export function optionsOf(
  instance: Instance,
  of: Mistake['of'] | 'admin',
  given: Options = {},
  own: Options = {}
): never {
  const { mistake, hasGetters } = instance.service
  const values = { ...own, ...resolved(instance, given) }
  if (mistake?.of === of) values[mistake.option] = mistake.value
  if (!hasGetters || of === 'worker') return values as never
  const getters = Object.entries(values).map(([name, value]) => [name, { get: () => value }])
  return Object.create(Object.defineProperties({}, Object.fromEntries(getters))) as never
}

function resolved(instance: Instance, options: Options): Record<string, unknown> {
  return Object.fromEntries(Object.entries(options).map(([name, value]) => [name, valueFor(instance, name, value)]))
}

function valueFor(instance: Instance, name: string, value: unknown): unknown {
  const { machine, library } = instance
  switch (name) {
    case 'retry':
      return resolved(instance, value as Options)
    case 'restartOnFailure':
      return async () => (value === 'throws' ? Promise.reject(new Error('restartOnFailure has failed')) : false)
    case 'brokers':
      return async () => instance.seeds
    case 'sasl':
      return { mechanism: 'oauthbearer', oauthBearerProvider: () => machine.token() }
    case 'socketFactory':
      return ({ host, port, onConnect }: KafkaJs.ISocketFactoryArgs) =>
        machine.net.connect({ host, port }, onConnect).setKeepAlive(true, KEEP_ALIVE_MS)
    case 'createPartitioner':
      return library.Partitioners.LegacyPartitioner
    case 'partitionAssigners':
      return [library.PartitionAssigners.roundRobin]
    case 'transactionalId':
    case 'groupInstanceId':
      return instance.slotName
    case 'groupProtocol':
      return value === 'alternating' ? machine.host.random.pick(['classic', 'consumer']) : value
    case 'deadLetter':
      return { ...(value as Options), topic: DEAD_LETTERS }
    default:
      return value
  }
}

/** A copy of the arguments in which one value, chosen by `n`, is `wrong`. */
export function withWrongValue<T>(args: T[], n: number, wrong: unknown): T[] {
  const copy = structuredClone(args)
  const places: [Record<string, unknown>, string][] = []
  const visit = (holder: Record<string, unknown>): void => {
    for (const [name, value] of Object.entries(holder)) {
      places.push([holder, name])
      if (typeof value === 'object' && value !== null) visit(value as Record<string, unknown>)
    }
  }
  visit(copy as never)
  const [holder, name] = places[n % places.length] ?? [copy as never, '0']
  holder[name] = wrong
  return copy
}
