// Finds the options that only `moldau/kafkajs` has, so that a test which uses one gets that client.
import type { Consumer, ConsumerSubscribeTopics } from 'kafkajs'
import { ignore } from '../../cluster/waiting.ts'
import type { ConsumerOptions, ProducerOptions } from '../../kafkajs/options.ts'

/** The type requires an entry for each option. */
const OWN_OPTIONS: Readonly<Record<keyof (ProducerOptions & ConsumerOptions), true>> = {
  commitInitialOffsets: true,
  deadLetter: true,
  deliveryTimeout: true,
  followNewTopics: true,
  groupInstanceId: true,
  groupProtocol: true,
  handlerTimeout: true,
  maxBatchRecords: true,
  maxBufferedBytes: true,
  onPartitionsAssigned: true,
  onPartitionsRevoked: true
}

export function hasOwnOption(options: object | undefined): boolean {
  return Object.keys(OWN_OPTIONS).some(name => Reflect.get(options ?? {}, name) !== undefined)
}

type Method = (...args: unknown[]) => unknown

/** These calls must not overtake run(), which an application need not await. */
const AFTER_RUN = ['run', 'seek', 'pause', 'resume', 'commitOffsets', 'stop', 'disconnect'] as const

/** `run()` accepts some of these options too. The stock consumer then hands its subscriptions and listeners to one from
 *  `createOwn`. The methods stay the same functions, because a test may have put spies on them. */
export function replaceAtRun(consumer: Consumer, createOwn: () => Consumer): Consumer {
  const stock = { ...consumer }
  const subscriptions: ConsumerSubscribeTopics[] = []
  const listeners = new Set<{ addTo(target: Consumer): () => void; remove(): void }>()

  async function handOver(own: Consumer): Promise<void> {
    for (const each of listeners) each.remove()
    try {
      await stock.disconnect()
      await own.connect()
      for (const each of subscriptions) await own.subscribe(each)
    } finally {
      for (const each of listeners) each.remove = each.addTo(own)
      current = own
    }
  }

  let current: Consumer = {
    ...stock,
    async subscribe(subscription) {
      await stock.subscribe(subscription)
      subscriptions.push(subscription as ConsumerSubscribeTopics)
    },
    on(...args: unknown[]) {
      const addTo = (target: Consumer) => (target.on as Method)(...args) as () => void
      const listener = { addTo, remove: addTo(stock) }
      listeners.add(listener)
      return () => {
        listeners.delete(listener)
        listener.remove()
      }
    },
    async run(config) {
      if (!hasOwnOption(config)) return await stock.run(config)
      const own = createOwn()
      const handedOver = handOver(own)
      current = { ...own }
      for (const name of AFTER_RUN) {
        const call: Method = (...args) => (own[name] as Method)(...args)
        Reflect.set(current, name, (...args: unknown[]) => handedOver.catch(ignore).then(() => call(...args)))
      }
      Object.assign(consumer, { ...own, ...consumer })
      await handedOver
      await own.run(config)
    }
  }
  for (const [name, value] of Object.entries(stock)) {
    if (typeof value === 'function')
      Reflect.set(consumer, name, (...args: unknown[]) => Reflect.get(current, name)(...args))
  }
  return consumer
}
