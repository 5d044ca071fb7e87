// The clients that `kafka()` returns to a test. They are those of `moldau/kafkajs`, and end with the broker.
import type { KafkaConfig, Mechanism } from 'kafkajs'
import type { Broker } from '../../../broker/broker.ts'
import type { Properties } from '../../../broker/config/security-properties.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { credentialsOf } from '../../../broker/security/client-network.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import { within } from '../../cluster/waiting.ts'
import { ABANDON_HANDLERS } from '../../kafkajs/hooks/test-kit.ts'
import type { KafkaWithReplay, ReplayOptions } from '../../kafkajs/types.ts'
import { checkOptions, type Rule } from './arguments.ts'
import { loadKafkajs } from './load-kafkajs.ts'

interface Connected {
  disconnect(): Promise<unknown>
  [ABANDON_HANDLERS]?(): void
}

const ANY: Rule = ['anything', () => true]
const RULES: Readonly<Record<keyof KafkaConfig, Rule>> = {
  clientId: ANY,
  brokers: ANY,
  ssl: ANY,
  sasl: ANY,
  connectionTimeout: ANY,
  authenticationTimeout: ANY,
  reauthenticationThreshold: ANY,
  requestTimeout: ANY,
  enforceRequestTimeout: ANY,
  retry: ANY,
  socketFactory: ANY,
  logLevel: ["a number of kafkajs's logLevel", value => typeof value === 'number'],
  logCreator: ANY
}
/** A handler that never returns, or a dead broker, must not keep stop() waiting. */
const DISCONNECT_MS = 2000

export class KafkaClients {
  readonly #brokers: readonly Broker[]
  readonly #made: Connected[] = []

  constructor(brokers: readonly Broker[]) {
    this.#brokers = brokers
  }

  create(config: Partial<KafkaConfig> = {}): KafkaWithReplay {
    checkOptions('kafka', config, RULES)
    const { Kafka, logLevel } = loadKafkajs()
    const given = Object.fromEntries(Object.entries(config).filter(([, value]) => value !== undefined))
    const defaults = { clientId: 'test', logLevel: logLevel.NOTHING }
    const kafka = new Kafka({ ...defaults, ...this.#connection('sasl' in given || 'ssl' in given), ...given })
    const { producer, consumer, admin, replay } = Kafka.prototype
    const kept = <T extends Connected>(client: T): T => {
      this.#made.push(client)
      return client
    }
    kafka.producer = options => kept(producer.call(kafka, options))
    kafka.consumer = options => kept(consumer.call(kafka, options))
    kafka.admin = options => kept(admin.call(kafka, options))
    const keptReplay = (options: ReplayOptions) => {
      const records = replay.call(kafka, options)
      kept({ disconnect: () => records.return() })
      return records
    }
    return Object.assign(kafka, { replay: keptReplay }) as KafkaWithReplay
  }

  /** A consumer that outlives its broker would try to connect for ever, and keep the test's process alive. */
  async disconnect(): Promise<void> {
    if (this.#made.length === 0) return
    const made = this.#made.splice(0)
    const ends = made.map(client => ({ client, end: Promise.allSettled([client.disconnect()]) }))
    await within(DISCONNECT_MS, Promise.all(ends.map(each => each.end)))
    // A consumer of `moldau/kafkajs` would wait a minute for its handler, with timers that keep the process alive.
    const own = ends.filter(({ client }) => ABANDON_HANDLERS in client)
    for (const { client } of own) client[ABANDON_HANDLERS]!()
    await within(DISCONNECT_MS, Promise.all(own.map(each => each.end)))
  }

  /** The brokers' login is valid on the listener that they use among each other. A test with a login of its own gets the
   *  listener of `bootstrap`. */
  #connection(hasOwnLogin: boolean): Pick<KafkaConfig, 'brokers' | 'ssl' | 'sasl'> {
    const { listeners, services } = this.#brokers[0]!
    const name = hasOwnLogin ? listeners[0]!.name : services.config.interBrokerListener
    const addresses = this.#brokers.flatMap(each => each.listeners.filter(listener => listener.name === name))
    const tls = services.security.tlsOf(name)?.current
    const properties = services.security.interBrokerProperties()
    const needsLogin = !hasOwnLogin && properties.get('security.protocol')?.startsWith('SASL_')
    return {
      brokers: addresses.map(({ host, port }) => `${host || 'localhost'}:${port}`),
      ...(tls && {
        ssl: { secureContext: tls.context, ...(!tls.checksHost && { checkServerIdentity: () => undefined }) }
      }),
      ...(needsLogin && { sasl: loginWith(properties) })
    }
  }
}

/** Lets kafkajs log in with the broker's own SASL client, which knows every mechanism and setting. */
function loginWith(properties: Properties): Mechanism {
  const { mechanism, client } = credentialsOf(properties, new NodeFiles(), systemClock)
  return {
    mechanism,
    authenticationProvider: ({ saslAuthenticate }) => ({
      authenticate: () =>
        client(async message => {
          // kafkajs passes both messages with their length in front.
          const length = Buffer.alloc(4)
          length.writeInt32BE(message.length)
          const request = { encode: () => Buffer.concat([length, message]) }
          const response = { decode: (bytes: Buffer) => bytes.subarray(4), parse: (bytes: Buffer) => bytes }
          return (await saslAuthenticate({ request, response })) as Buffer
        })
    })
  }
}
